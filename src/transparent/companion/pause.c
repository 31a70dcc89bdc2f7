/* A script may call a static tool in every turn of a loop, so only the first pauses are free. The
 * others are paid from a share of the time. */
#include "transparent/companion/pause.h"

#include "foundation/os/debug_log.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "transparent/image/pause.h"

#include <math.h>
#include <unistd.h>

#define FREE_PAUSES        4
#define SHARE              0.05
#define CREDIT_MAX_SECONDS 10.0
/* Most children that end are not the obstacle. Their pauses leave this much for the next
 * command. */
#define RESERVE_SECONDS 1.0

static void end_pause(pauses *p, cairn_pauses *shared)
{
    if (p->reply[0] != '\0') {
        (void)unlink(p->reply);
        p->reply[0] = '\0';
    }
    shared->served = p->turn;
}

/* An attempt that is bound to fail would use up a number, and postpone the next snapshot. */
static void begin_pause(pauses *p, companion *c, cairn_pauses *shared)
{
    cairn_error error;

    p->count++;
    p->turn = shared->asked;
    if (c->program.state != PROGRAM_RUNS || c->has_own_restart) {
        end_pause(p, shared);
        return;
    }
    if (look_for_obstacle(c, &error) != CAIRN_OK) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "the script continues without a snapshot: %s", error.text);
        end_pause(p, shared);
        return;
    }
    CAIRN_DEBUG(DEBUG_SNAPSHOT, "the script waits for a snapshot, before or after a command that cannot be saved");
    if (cairn_snapshot_request_make(c->process->dir, p->reply, NULL) != CAIRN_OK) {
        end_pause(p, shared);
    }
}

static bool has_reply(const pauses *p)
{
    cairn_snapshot_reply reply;

    return !cairn_snapshot_reply_read(p->reply, &reply) ? access(p->reply, F_OK) != 0
                                                        : reply.result != CAIRN_REPLY_PENDING;
}

static uint32_t occasions(const pauses *p, bool has_had_obstacle)
{
    const bool is_free = p->count < FREE_PAUSES;

    return (is_free || p->credit >= 0 ? CAIRN_PAUSE_BEFORE_OBSTACLE : 0) |
           (has_had_obstacle && (is_free || p->credit >= RESERVE_SECONDS) ? CAIRN_PAUSE_AFTER_CHILD : 0);
}

void pauses_review(pauses *p, const look *l, companion *c)
{
    if (c->program.tree == NULL) {
        return;
    }
    cairn_pauses *const shared = cairn_tree_pauses(c->program.tree);
    const bool is_waited_for = shared->asked != shared->served;

    if (p->reply[0] != '\0' && has_reply(p)) {
        end_pause(p, shared);
    } else if (p->reply[0] == '\0' && is_waited_for && !c->is_stopped_for_it) {
        begin_pause(p, c, shared);
    }
    const double now = cairn_monotonic();
    const double passed = p->reviewed_at > 0 ? now - p->reviewed_at : 0;

    p->reviewed_at = now;
    if (!is_waited_for) {
        p->credit = fmin(p->credit + (SHARE * passed), CREDIT_MAX_SECONDS);
    } else if (p->count > FREE_PAUSES) {
        p->credit -= passed;
    }
    shared->offered = occasions(p, l->findings > 0 || c->obstacle.status != CAIRN_OK);
}
