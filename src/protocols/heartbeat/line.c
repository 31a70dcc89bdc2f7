#include "protocols/heartbeat/line.h"

#include "foundation/base/checksum.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/news.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define VERSION 1 /* of the messages; ends that differ in it or in their size do not meet */

typedef struct reply {
    double sent_at;
    uint64_t rings;
} reply;

beat_line beat_line_open(const char *dir, const char *run, uint32_t launch, bool is_supervisor)
{
    char role[48];

    (void)snprintf(role, sizeof role, "%d-%zu-%" PRIx64 "-%" PRIu32, VERSION, sizeof(beat_message),
                   cairn_digest_of(run, strlen(run)).low, launch);
    const cairn_bell_address address = cairn_bell_address_of(dir, role);

    return is_supervisor ? (beat_line){.bell = cairn_bell_open(&address)}
                         : (beat_line){.bell = cairn_bell_open(NULL), .peer = address};
}

static bool has_other_ranks(const beat_summary *a, const beat_summary *b)
{
    return a->ranks != b->ranks || a->silent != b->silent || a->hidden != b->hidden || a->lost != b->lost ||
           memcmp(a->in_phase, b->in_phase, sizeof a->in_phase) != 0 ||
           (a->blocked == a->ranks) != (b->blocked == b->ranks) || a->lacks_consensus != b->lacks_consensus ||
           a->snapshot != b->snapshot;
}

bool beat_has_event(const beat_publication *now, const beat_publication *before)
{
    const launch_history *const a = &now->history;
    const launch_history *const b = &before->history;

    return has_other_ranks(&now->report.all, &before->report.all) || a->latest.at > b->latest.at ||
           a->commits.count != b->commits.count || a->misses.count != b->misses.count || a->survived != b->survived ||
           now->shortage.number != before->shortage.number;
}

void beat_line_publish(const beat_line *line, const beat_message *message)
{
    if (line->bell >= 0) {
        (void)cairn_bell_send(line->bell, &line->peer, message, sizeof *message);
    }
}

bool beat_line_listen(beat_line *line)
{
    reply newest;

    if (cairn_bell_receive(line->bell, &newest, sizeof newest, NULL)) {
        line->sent_at = newest.sent_at;
        cairn_news_set(newest.rings, newest.sent_at + BEAT_LINE_SECONDS);
    }
    return line->sent_at > 0 && cairn_monotonic() < line->sent_at + BEAT_LINE_SECONDS;
}

bool beat_line_take(beat_line *line, beat_message *newest)
{
    if (!cairn_bell_receive(line->bell, newest, sizeof *newest, &line->peer)) {
        return false;
    }
    line->sent_at = newest->publication.history.now;
    return true;
}

void beat_line_reply(const beat_line *line)
{
    const reply message = {.sent_at = line->sent_at, .rings = cairn_news_count()};

    (void)cairn_bell_send(line->bell, &line->peer, &message, sizeof message);
}
