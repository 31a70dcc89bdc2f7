#include "foundation/os/file.h"
#include "foundation/os/host/bell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/news.h"
#include "protocols/heartbeat/line.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <math.h>

#define MORE_THAN_A_QUEUE 2000

static char folder[PATH_ROOM];

static void a_ring_is_heard_only_by_its_directory(void)
{
    char other[PATH_ROOM];
    char alias[PATH_ROOM + 8];

    sample_folder(folder);
    sample_folder(other);
    (void)snprintf(alias, sizeof alias, "%s/.", folder);
    CU_ASSERT_FALSE(cairn_news_ring(folder));

    const int bell = cairn_news_bell(folder);
    CU_ASSERT_FALSE(cairn_news_ring(other));
    CU_ASSERT_FALSE(cairn_bell_clear(bell));
    for (int i = 0; i < MORE_THAN_A_QUEUE; i++) { /* a supervisor that is busy holds nobody up */
        CU_ASSERT_TRUE(cairn_news_ring(alias));
    }
    CU_ASSERT_TRUE(cairn_bell_clear(bell));
    sample_remove(other);
    sample_remove(folder);
}

static void a_waiter_polls_only_without_trust(void)
{
    cairn_look look = {0};

    cairn_news_set(1, INFINITY);
    CU_ASSERT_TRUE(cairn_news_is_due(&look, 0));
    CU_ASSERT_FALSE(cairn_news_is_due(&look, 0));
    cairn_news_set(2, INFINITY);
    CU_ASSERT_TRUE(cairn_news_is_due(&look, 0));
    CU_ASSERT_FALSE(cairn_news_is_due(&look, 0));
    cairn_news_set(2, 0);
    CU_ASSERT_TRUE(cairn_news_is_due(&look, 0));
}

static void the_line_joins_only_one_launch(void)
{
    beat_message sent = {.publication.history.now = cairn_monotonic() + 3600};
    beat_message taken = {0};

    sample_folder(folder);
    beat_line lines[] = {beat_line_open(folder, "a", 1, true), beat_line_open(folder, "a", 1, false),
                         beat_line_open(folder, "a", 0, false), beat_line_open(folder, "b", 1, false)};

    beat_line_publish(&lines[2], &sent);
    beat_line_publish(&lines[3], &sent);
    CU_ASSERT_FALSE(beat_line_take(&lines[0], &taken));
    for (sent.publication.round = 1; sent.publication.round <= 2; sent.publication.round++) {
        beat_line_publish(&lines[1], &sent);
    }
    CU_ASSERT_FALSE(beat_line_listen(&lines[1])); /* only a reply shows that a supervisor reads them */
    CU_ASSERT_TRUE(beat_line_take(&lines[0], &taken));
    CU_ASSERT_EQUAL(taken.publication.round, 2);

    cairn_news_set(7, 0);
    beat_line_reply(&lines[0]);
    cairn_news_set(0, 0);
    CU_ASSERT_TRUE(beat_line_listen(&lines[1]));
    CU_ASSERT_EQUAL(cairn_news_count(), 7);
    CU_ASSERT_TRUE(cairn_news_is_trusted());
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        cairn_close(&lines[i].bell);
    }
    sample_remove(folder);
}

UNIT_MAIN("news", {"a ring is heard only by its directory", a_ring_is_heard_only_by_its_directory},
          {"a waiter polls only without trust", a_waiter_polls_only_without_trust},
          {"the line joins only one launch", the_line_joins_only_one_launch})
