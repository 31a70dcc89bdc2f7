/* Who has a table next (src/extras/tables/replication/steward.h): each rule of each mode, from a
 * view and signs as one line of text.
 *
 * A view is written "EPOCH PRIMARY MEMBER ...", where a member is its id, ' for each disk that it lost,
 * and + while it is joining. A sign is a member, and in a lazy table @EPOCH:POSITION. */
#include "extras/tables/replication/steward.h"

#include "support/unit.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

typedef struct signs {
    tb_sign alive[8];
    uint32_t caught_up[8], wanted[8];
    tb_signs all;
} signs;

static tb_member read_member(const char **at)
{
    tb_member m = {.id = (uint32_t)strtoul(*at, (char **)at, 10), .generation = 1};

    for (; **at == '\''; ++*at) {
        m.generation++;
    }
    if (**at == '+') {
        m.joining = true;
        ++*at;
    }
    return m;
}

static tb_view read_view(const char *at)
{
    tb_view view = {.epoch = strtoull(at, (char **)&at, 10), .primary = TB_NOBODY};

    if (*++at == '-') {
        at++;
    } else if (*at != '\0') {
        view.primary = (uint32_t)strtoul(at, (char **)&at, 10);
    }
    while (*at == ' ') {
        at++;
        view.members[view.count++] = read_member(&at);
    }
    return view;
}

static void write_view(const tb_view *view, char *text, size_t bytes)
{
    size_t used = (size_t)snprintf(text, bytes, "%" PRIu64 " ", view->epoch);

    used += (size_t)(view->primary == TB_NOBODY ? snprintf(text + used, bytes - used, "-")
                                                : snprintf(text + used, bytes - used, "%" PRIu32, view->primary));
    for (uint32_t i = 0; i < view->count; i++) {
        const tb_member *m = &view->members[i];

        used += (size_t)snprintf(text + used, bytes - used, " %" PRIu32 "%.*s%s", m->id, (int)m->generation - 1, "''''",
                                 m->joining ? "+" : "");
    }
}

/* wanted and caught_up: digits. alive: signs. */
static const tb_signs *read_signs(signs *s, const char *wanted, const char *alive, const char *caught_up)
{
    memset(s, 0, sizeof *s);
    while (*alive != '\0') {
        tb_member m = read_member(&alive);
        tb_sign *sign = &s->alive[s->all.alive_count++];

        *sign = (tb_sign){.id = m.id, .generation = m.generation};
        if (*alive == '@') {
            sign->epoch = strtoull(alive + 1, (char **)&alive, 10);
            sign->position = strtoull(alive + 1, (char **)&alive, 10);
        }
        alive += *alive == ' ' ? 1 : 0;
    }
    for (; *wanted != '\0'; wanted++) {
        s->wanted[s->all.wanted_count++] = (uint32_t)(*wanted - '0');
    }
    for (; *caught_up != '\0'; caught_up++) {
        s->caught_up[s->all.caught_up_count++] = (uint32_t)(*caught_up - '0');
    }
    s->all.alive = s->alive;
    s->all.wanted = s->wanted;
    s->all.caught_up = s->caught_up;
    return &s->all;
}

/* expected NULL: the view stays. */
static void check(tb_mode mode, const char *view, const char *wanted, const char *alive, const char *caught_up,
                  const char *expected)
{
    signs room;
    tb_view now = read_view(view);
    tb_view next;
    char text[200] = "stays";

    if (tb_next_view(mode, &now, read_signs(&room, wanted, alive, caught_up), &next)) {
        write_view(&next, text, sizeof text);
    }
    if (strcmp(text, expected == NULL ? "stays" : expected) != 0) {
        printf("\n    mode %d, view %s, alive %s: %s, and not %s\n", (int)mode, view, alive, text,
               expected == NULL ? "stays" : expected);
        CU_FAIL("another view");
    }
    CU_ASSERT_TRUE(true); // NOLINT(misc-static-assert): counts the check
}

static void all_modes(const char *view, const char *wanted, const char *alive, const char *caught_up,
                      const char *expected)
{
    for (tb_mode mode = TB_PRIMARY_EAGER; mode <= TB_ANY_LAZY; mode++) {
        check(mode, view, wanted, alive, caught_up, expected);
    }
}

static void a_table_begins_with_all_that_live(void)
{
    check(TB_PRIMARY_EAGER, "0 -", "012", "2 0", "", "1 0 0 2");
    check(TB_PRIMARY_LAZY, "0 -", "12", "0 1' 2", "", "1 1 1' 2");
    check(TB_ANY_EAGER, "0 -", "012", "0 1 2", "", "1 - 0 1 2");
    check(TB_ANY_LAZY, "0 -", "012", "0 1 2", "", "1 - 0 1 2");
    all_modes("0 -", "012", "", "", NULL);
}

static void nothing_happens_when_nothing_changed(void)
{
    check(TB_PRIMARY_EAGER, "4 1 0 1 2", "012", "0 1 2", "", NULL);
    check(TB_PRIMARY_LAZY, "4 1 0 1 2", "012", "0 1 2", "", NULL);
    check(TB_ANY_EAGER, "4 - 0 1 2", "012", "0 1 2", "", NULL);
    check(TB_ANY_LAZY, "4 - 0 1 2", "012", "0 1 2", "", NULL);
    check(TB_PRIMARY_EAGER, "4 1 0+ 1 2", "012", "0 1 2", "", NULL);
}

static void who_is_dead_is_left_out(void)
{
    check(TB_PRIMARY_EAGER, "4 1 0 1 2", "012", "0 1", "", "5 1 0 1");
    check(TB_PRIMARY_LAZY, "4 1 0 1 2", "012", "0 1", "", "5 1 0 1");
    check(TB_ANY_EAGER, "4 - 0 1 2", "012", "0 2", "", "5 - 0 2");
    check(TB_ANY_LAZY, "4 - 0 1 2", "012", "0", "", NULL); /* it may have writes that nobody has */
}

static void the_primary_dies(void)
{
    check(TB_PRIMARY_EAGER, "4 0 0 1 2", "012", "1 2", "", "5 1 1 2");
    check(TB_PRIMARY_EAGER, "4 0 0 1+ 2", "012", "1 2", "", "5 2 1+ 2"); /* who is joining misses some */
    check(TB_PRIMARY_LAZY, "4 0 0 1 2", "012", "1@4:9 2@4:7", "", "5 - 1 2");
    check(TB_PRIMARY_LAZY, "5 - 1 2", "012", "1@5:7 2@5:9", "", "6 2 1 2");
    check(TB_PRIMARY_LAZY, "5 - 1 2", "012", "1@5:9 2@5:9", "", "6 1 1 2");
    check(TB_PRIMARY_LAZY, "5 - 1 2", "012", "1@5:7 2@4:9", "", NULL); /* 2 has not said it in this view */
    check(TB_PRIMARY_LAZY, "5 - 1 2+", "012", "1@5:7 2@5:9", "", "6 1 1 2+");
    check(TB_PRIMARY_LAZY, "5 - 1 2", "012", "1@5:7", "", "6 1 1");
}

static void who_lives_again_joins_and_counts_when_it_has_everything(void)
{
    check(TB_PRIMARY_EAGER, "5 1 1 2", "012", "0 1 2", "", "6 1 0+ 1 2");
    check(TB_PRIMARY_EAGER, "6 1 0+ 1 2", "012", "0 1 2", "0", "7 1 0 1 2");
    check(TB_PRIMARY_EAGER, "6 1 0+ 1 2", "012", "1 2", "0", "7 1 1 2"); /* it is dead again */
    check(TB_ANY_LAZY, "6 - 0+ 1 2", "012", "1 2", "0", NULL);
    check(TB_ANY_LAZY, "6 - 0+ 1 2", "012", "0 1 2", "0", "7 - 0 1 2");
}

static void a_lost_disk_makes_it_join_anew(void)
{
    check(TB_PRIMARY_EAGER, "4 0 0 1 2", "012", "0' 1 2", "", "5 1 0'+ 1 2");
    check(TB_PRIMARY_LAZY, "4 0 0 1 2", "012", "0' 1 2", "", "5 - 0'+ 1 2");
    check(TB_ANY_EAGER, "4 - 0 1 2", "012", "0' 1 2", "", "5 - 0'+ 1 2");
    check(TB_ANY_LAZY, "4 - 0 1 2", "012", "0' 1 2", "", "5 - 0'+ 1 2");
    check(TB_PRIMARY_EAGER, "5 1 0'+ 1 2", "012", "0'' 1 2", "0",
          "6 1 0''+ 1 2");                                                 /* what it had caught up with is gone */
    check(TB_PRIMARY_EAGER, "5 1 0'+ 1 2", "012", "0 1 2", "", "6 1 1 2"); /* a disk of old is none */
}

static void nobody_has_everything_so_all_wait(void)
{
    all_modes("4 - 0 1+", "01", "0' 1", "", NULL);
    check(TB_PRIMARY_EAGER, "4 0 0 1 2+", "012", "2", "", NULL);
    check(TB_PRIMARY_LAZY, "4 0 0 1 2+", "012", "2", "", NULL);
    check(TB_ANY_EAGER, "4 - 0 1 2+", "012", "2", "", NULL);
    check(TB_PRIMARY_EAGER, "4 0 0 1", "01", "0' 1'", "", NULL);
}

static void who_is_not_wanted_goes_when_others_have_everything(void)
{
    check(TB_ANY_LAZY, "4 - 0 1 2", "01", "0 1", "", "5 - 0 1");
    check(TB_ANY_EAGER, "4 - 0 1 2", "01", "0 1 2", "", "5 - 0 1");
    check(TB_PRIMARY_EAGER, "4 0 0 1 2", "12", "0 1 2", "", NULL); /* a primary stays until it ends */
    check(TB_ANY_EAGER, "4 - 0 1+", "1", "0 1", "", NULL);
    check(TB_ANY_EAGER, "4 - 0 1+", "1", "0 1", "1", "5 - 1");
}

UNIT_MAIN("steward", {"a table begins with all that live", a_table_begins_with_all_that_live},
          {"nothing happens when nothing changed", nothing_happens_when_nothing_changed},
          {"who is dead is left out", who_is_dead_is_left_out}, {"the primary dies", the_primary_dies},
          {"who lives again joins, and counts when it has everything",
           who_lives_again_joins_and_counts_when_it_has_everything},
          {"a lost disk makes it join anew", a_lost_disk_makes_it_join_anew},
          {"nobody has everything, so all wait", nobody_has_everything_so_all_wait},
          {"who is not wanted goes when others have everything", who_is_not_wanted_goes_when_others_have_everything})
