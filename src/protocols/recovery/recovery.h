/* Recovery in place as a pure core: which rank carries which process, from which snapshot all
 * resume, and when. Its size does not depend on the number of ranks.
 *
 * This is rollback recovery from coordinated checkpoints (Elnozahy, Alvisi, Wang and Johnson, "A
 * Survey of Rollback-Recovery Protocols in Message-Passing Systems", 2002), with views in the sense
 * of Birman and Joseph ("Exploiting Virtual Synchrony in Distributed Systems", 1987). Views are
 * values of the replicated log, each proposed against the one before, so all ranks see one sequence.
 *
 *  - When carriers are suspected, the leader of the consensus group proposes a view that moves their
 *    processes to the lowest spares. A suspected carrier is out for good, dead or not.
 *  - A carrier that installs a view restores the view's snapshot. When it and its children in the
 *    spanning tree of the processes have done so, it sends READY to its parent. The root then sends
 *    RESUME down. That makes 2 (N - 1) messages.
 *  - The tree has no gaps, because every process has a carrier in every view. A failure during a
 *    recovery leads to the next view, which starts both waves again.
 *  - If a carrier cannot get its part of the snapshot, the next view names an older snapshot.
 *  - A rank that learns that it is out exits. Until then, ranks that have the view ignore it.
 *
 * Invariants (rc_check):
 *   R1 The view is sound (view.h).
 *   R2 The rank is out, a spare or a carrier exactly as the view says.
 *   R3 READY has come from no more processes than the subtree has.
 *   R4 A rank reports or resumes only after its whole subtree has restored the view's snapshot. */
#ifndef CAIRN_RECOVERY_RECOVERY_H
#define CAIRN_RECOVERY_RECOVERY_H

#include "protocols/recovery/view.h"
#include "protocols/spanning/spanning.h"

#define RC_SOURCES_MAX 8

/* Where a replacement got its state. The core does not interpret `source`. */
typedef struct rc_source {
    uint32_t process, source;
} rc_source;

typedef enum rc_message_kind { RC_READY = 1, RC_RESUME } rc_message_kind;

/* READY describes the sender's subtree, RESUME all processes. Each is sent once a view. */
typedef struct rc_message {
    uint32_t kind; /* rc_message_kind */
    uint32_t view;
    uint32_t restored; /* processes that have the view's snapshot */
    uint32_t resumed;  /* the newest earlier view in which one of them has resumed */
    uint64_t latest;   /* the highest snapshot attempt that one of them has met */
    uint32_t source_count, unused;
    rc_source sources[RC_SOURCES_MAX]; /* of the lowest replacements that have not resumed yet, ascending */
} rc_message;

/* What the leader knows at one moment. Its suspects are replaced in one view. */
typedef struct rc_survey {
    bool has_begun;           /* every process of the launch has had its state */
    const uint32_t *suspects; /* ranks that are silent, dead or unreachable, in any order */
    uint32_t suspect_count;
    rc_move *moves;    /* memory for the proposal */
    uint32_t capacity; /* the most moves that a view may have */
} rc_survey;

typedef enum rc_event_kind {
    RC_LEADS,     /* yes: whether this rank leads the consensus group */
    RC_COMMITTED, /* number: the newest committed snapshot. A view may erase it, so repeat it before a survey */
    RC_VOID,      /* number: the view's snapshot, which a carrier cannot get; older: the newest one before it */
    RC_SURVEY,    /* survey. Only this event leads to a proposal */
    RC_ANSWERED,  /* the proposal was answered: it is chosen, refused, or in doubt */
    RC_CHOSEN,    /* view: from the log. If it is installed, its moves are borrowed until the next one is */
    RC_RESTORED,  /* number: the view whose snapshot this process has restored; latest; source */
    RC_MESSAGE    /* message: it may be of any view */
} rc_event_kind;

typedef struct rc_event {
    rc_event_kind kind;
    bool yes;
    uint32_t source;
    uint64_t number, older, latest;
    const rc_survey *survey;
    const rc_view *view;
    const rc_message *message;
} rc_event;

typedef enum rc_obstacle { RC_NO_OBSTACLE, RC_NO_SPARE, RC_NO_SNAPSHOT } rc_obstacle;

typedef struct rc_output {
    bool install; /* rc_current is new. If this rank carries a process: restore it, then RC_RESTORED */
    bool fenced;  /* this rank is out, and must exit */
    bool resume;  /* all processes have restored the snapshot; `message` describes them */
    bool propose; /* put `proposal` into the log if the newest view there is rc_current */
    rc_view proposal;
    rc_obstacle obstacle; /* why no view can replace rc_lost. It is reported once, until that changes */
    uint32_t receiver_count;
    uint32_t receivers[SPANNING_FANOUT]; /* send `message` to the carriers of these processes */
    rc_message message;
} rc_output;

typedef enum rc_phase { RC_SPARE, RC_RESTORING, RC_GATHERING, RC_REPORTED, RC_RUNNING, RC_OUT } rc_phase;

/* Only recovery.c uses the members. */
typedef struct rc {
    uint32_t self, process;
    rc_phase phase;
    rc_view current;
    uint32_t resumed;    /* the newest view in which this rank has resumed */
    rc_message gathered; /* the sum of the reports for the newest view that any was for */

    bool leads, is_proposing, has_reported_obstacle;
    uint32_t lost;
    uint64_t committed;
    uint64_t voided; /* the current view's snapshot, if a carrier cannot get it */
} rc;

/* `count` processes on `ranks` ranks, of which this is `self`. View 0 is running from the start. */
void rc_init(rc *core, uint32_t count, uint32_t ranks, uint32_t self);
/* Overwrites *out. An event that is not legal now changes nothing. */
void rc_step(rc *core, const rc_event *event, rc_output *out);

const rc_view *rc_current(const rc *core);
uint32_t rc_process(const rc *core); /* that this rank carries, or RC_NONE */
uint32_t rc_lost(const rc *core);    /* the lowest process that the last survey suspected, or RC_NONE */
bool rc_running(const rc *core);     /* this rank has resumed in the current view */

/* Sets *broken, if given, to the first invariant that does not hold, or NULL. */
bool rc_check(const rc *core, const char **broken);

#endif
