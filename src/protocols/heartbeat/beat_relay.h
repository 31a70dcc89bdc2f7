/* How heartbeats travel up the spanning tree to the supervisor. A pure core.
 *
 * On each tick a rank reports the summary of its subtree to its parent, which replies with the
 * number of the current round. The root has no parent: it publishes its report in DIR, and begins a
 * round. In each round BEAT_TURNS ranks renew their own heartbeats there (rundir/heartbeat.h).
 *
 * A rank is silent while it is stopped, dead, or in an MPI call of the job's own. After a timeout
 * its parent counts it alone, and each of its children is detached: it publishes its report like a
 * root, less often, until it gets a reply again. Timeouts are counted in a rank's own ticks, so a
 * rank that was silent itself blames nobody.
 *
 *   R1  While no rank is silent, only the root publishes, and a round has BEAT_TURNS turns.
 *   R2  Within the timeout and a tick for each level, every rank that ticks is counted exactly once
 *       in what is published, with a current heartbeat. A lost message adds BEAT_RETRY_TICKS.
 *   R3  A silent rank is sent a logarithmic number of reports, and then one in BEAT_RETRY_TICKS. */
#ifndef CAIRN_HEARTBEAT_BEAT_RELAY_H
#define CAIRN_HEARTBEAT_BEAT_RELAY_H

#include "protocols/heartbeat/summary.h"
#include "protocols/spanning/spanning.h"

#define BEAT_TICK_MS     100U
#define BEAT_TURNS       4U
#define BEAT_RETRY_TICKS 64U
#define BEAT_PUBLISHINGS 4U /* by a detached rank, in each timeout */

/* The timeout is well below that of a hang (0: none), so hidden activity is not taken for one. */
uint32_t beat_timeout_ticks(double hang_timeout);

typedef struct beat_report {
    beat_summary own; /* of the rank that reports */
    beat_summary all; /* of its subtree */
} beat_report;

/* The last report of a child, or for the supervisor that of a rank that publishes. */
typedef struct beat_source {
    uint32_t process;
    uint32_t missed_ticks;
    uint64_t heard_ms;
    beat_report report; /* all zeros: there was none */
} beat_source;

/* Adds what is known of a source's subtree now. */
void beat_source_add(beat_summary *into, const beat_source *source, uint32_t timeout_ticks, uint64_t now_ms);
/* Sums up what the root and the detached ranks have published. */
beat_summary beat_sum_published(const beat_source *root, const beat_source *detached, uint32_t detached_count,
                                uint32_t timeout_ticks, uint64_t now_ms);

/* Set the first three fields and leave the others zero, then call beat_relay_place. */
typedef struct beat_relay {
    uint32_t self, count, timeout_ticks;

    uint32_t parent; /* SPANNING_NONE: this is the root */
    beat_source *children;
    uint32_t child_count;
    uint32_t unanswered; /* ticks since the last reply */
    uint64_t round;      /* the newest one */
    uint64_t served;     /* the round up to which this rank has taken its turns */
} beat_relay;

/* Takes the rank's place in a tree, which changes when ranks are lost. `children` has capacity for
 * beat_relay_children. The previous array is no longer used afterwards. */
uint32_t beat_relay_children(const spanning_tree *tree, uint32_t self);
void beat_relay_place(beat_relay *relay, const spanning_tree *tree, beat_source *children);

/* What a tick asks for. The first two concern beat_relay_report. */
typedef struct beat_actions {
    bool send; /* to the parent */
    bool publish;
    bool renew; /* the rank's own heartbeat in DIR */
} beat_actions;

beat_actions beat_relay_tick(beat_relay *relay);
beat_report beat_relay_report(const beat_relay *relay, const beat_summary *own, uint64_t now_ms);
bool beat_relay_is_detached(const beat_relay *relay);

/* These return false if the sender is not a child, or not the parent. Otherwise the caller replies
 * to a report with relay->round. */
bool beat_relay_take_report(beat_relay *relay, uint32_t from, const beat_report *report, uint64_t now_ms);
bool beat_relay_take_reply(beat_relay *relay, uint32_t from, uint64_t round);

#endif
