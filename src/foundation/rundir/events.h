/* RUNDIR_EVENTS: the one record of what has happened in a run. The supervisor appends to it
 * (event_log.h) and prints the events' messages; `cairn status` and the server read it.
 *
 * Each line is a JSON object. The first names the run, and the others are events, oldest first:
 *   {"format":1,"run":"0123456789abcdef"}
 *   {"event":"snapshot","time":1798332000.25,"snapshot":7,"step":300,"count":1,"duration":0.5}
 * Members that are zero are left out. A reader skips lines that are torn or of an unknown kind, so
 * a new kind needs no new format: add it to cairn_run_event_kind and to its names.
 *
 * RUNDIR_ALIVE holds one more event, which is overwritten in place every second: the progress. It
 * tells when a killed supervisor was last alive. On a full disk it takes the run's end, too. */
#ifndef CAIRN_RUNDIR_EVENTS_H
#define CAIRN_RUNDIR_EVENTS_H

#include <cairn/status.h>
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The supervisor learns of a commit after DIR shows it, so a reader drops this warning then. */
#define CAIRN_WARNING_NO_SNAPSHOT "there is no snapshot, and with --interval off one is taken only on request"
/* With these in its warning, a run cannot take a last snapshot either. */
#define CAIRN_WARNING_FULL      ", since the disk is full"
#define CAIRN_WARNING_NO_DISKS  "the ranks' disks are full or have failed"
#define CAIRN_WARNING_LOST_RANK "the job has lost a rank, and takes no more snapshots"

#define CAIRN_EVENTS_FORMAT 1

/* The comments name the fields that a kind uses, besides `time` and `message`. */
typedef enum cairn_run_event_kind {
    /* A supervisor has taken the run. `text` names it; `job`. */
    RUN_EVENT_START,
    /* `launch`, `ranks`, `spares`, the newest `snapshot`; `hosts`, of which `text` names a few. */
    RUN_EVENT_LAUNCH,
    /* The ranks have loaded `snapshot` (0: none), also after a recovery. `hosts`, `text`. */
    RUN_EVENT_COMPUTING,
    /* `count` commits, the last being `snapshot` at `steps` on `level`; `duration`, `pause`,
     * and the `bytes` that were written. */
    RUN_EVENT_SNAPSHOT,
    /* `done` of `total`, `steps`, `snapshot`, `left`; the `ranks` that are at work; `warning`. A
     * snapshot in DIR is due every `duration` seconds. The `next` one, its `cost`, and as `text` why
     * it comes then; the `transfer` that is under way. */
    RUN_EVENT_PROGRESS,
    /* `text` is the cause. `launch`, `recovery`, the newest `snapshot`. */
    RUN_EVENT_FAILURE,
    /* A stop was requested; `text` says how. `duration` is its grace period. */
    RUN_EVENT_STOP,
    /* A supervisor exits. `state`, `exit_status`, `snapshot`, `count` of launches; `text`: why;
     * `warning`: a stop has lost work. */
    RUN_EVENT_END,
    /* The user has chosen `snapshot`, so the work after it is not counted as lost. */
    RUN_EVENT_WENT_BACK,
    /* The run begins with `snapshot` of the run in the directory `text`. */
    RUN_EVENT_BRANCHED,
    /* After crashes, the supervisor tries an older `snapshot`, or returns to the newer one. */
    RUN_EVENT_FELL_BACK,
    /* A stop is withdrawn, since its snapshot has failed. The launch goes on. */
    RUN_EVENT_WENT_ON,
    RUN_EVENT_KINDS
} cairn_run_event_kind;

typedef enum cairn_run_state { RUN_RUNNING, RUN_STOPPED, RUN_FAILED, RUN_FINISHED, RUN_STATES } cairn_run_state;

/* What was done about a failure. */
typedef enum cairn_run_recovery {
    RUN_RECOVERY_NONE, /* the supervisor has ended */
    RUN_RECOVERY_RELAUNCH,
    RUN_RECOVERY_IN_PLACE,
    RUN_RECOVERY_SURVIVED,
    RUN_RECOVERIES
} cairn_run_recovery;

typedef enum cairn_run_level { RUN_LEVEL_SHARED, RUN_LEVEL_LOCAL, RUN_LEVEL_MEMORY, RUN_LEVELS } cairn_run_level;

extern const char *const cairn_run_event_names[RUN_EVENT_KINDS], *const cairn_run_state_names[RUN_STATES],
                                                                     *const cairn_run_recovery_names[RUN_RECOVERIES],
                                                                         *const cairn_run_level_names[RUN_LEVELS];

typedef enum cairn_run_transfer_kind {
    RUN_TRANSFER_NONE,
    RUN_TRANSFER_SAVING,
    RUN_TRANSFER_CHECKING,
    RUN_TRANSFER_RESTORING,
    RUN_TRANSFER_ROLLBACK,
    RUN_TRANSFER_KINDS
} cairn_run_transfer_kind;

extern const char *const cairn_run_transfer_names[RUN_TRANSFER_KINDS];

/* A snapshot or restore that has lasted for more than a second. */
typedef struct cairn_run_transfer {
    cairn_run_transfer_kind kind;
    uint64_t snapshot;
    uint64_t done, total; /* bytes */
    double left;          /* seconds; 0: unknown */
} cairn_run_transfer;

/* Zero and NULL stand for "none" or "not known". */
typedef struct cairn_run_event {
    cairn_run_event_kind kind;
    cairn_run_state state;
    cairn_run_recovery recovery;
    cairn_run_level level;
    double time;     /* seconds since 1970, by the supervisor's clock; it never decreases */
    double duration; /* seconds from recording to commit, summed over `count` snapshots */
    double pause;    /* seconds for which they have held the job up */
    double left;     /* seconds of computing until the job is done */
    double next;     /* a time */
    double cost;     /* seconds */
    uint64_t launch; /* 0 is a run's first */
    uint64_t ranks, spares, hosts;
    uint64_t snapshot, count;
    uint64_t steps; /* the step of a safe point plus 1 */
    uint64_t done, total;
    uint64_t bytes;
    cairn_run_transfer transfer;
    uint64_t exit_status; /* 0 with RUN_FAILED: the supervisor was killed */
    uint64_t job;         /* Slurm's id */
    const char *text;
    const char *warning; /* why work is not saved */
    const char *message; /* the line that the supervisor has printed about the event */
} cairn_run_event;

/* A list that owns its strings, which are printable UTF-8. It starts as all zeros. */
typedef struct cairn_run_events {
    cairn_run_event *of;
    size_t count, capacity;
    size_t stored; /* the first so many are in RUNDIR_EVENTS */
} cairn_run_events;

/* Reads the events of the run `run_id`, with that of RUNDIR_ALIVE unless it is outdated. After a
 * failure the list is empty. CAIRN_E_NOT_FOUND: there is no record, or it is of another run.
 * CAIRN_E_CORRUPT: its first line is damaged. CAIRN_E_VERSION: a newer Cairn wrote it. */
cairn_status cairn_run_events_read(const char *dir, const char *run_id, cairn_run_events *events, cairn_error *error);
void cairn_run_events_free(cairn_run_events *events);

/* Appends a copy in memory. A time of 0 means now. Returns false if there is no memory. */
bool cairn_run_events_add(cairn_run_events *events, const cairn_run_event *event);
/* For a list whose supervisor is gone: unless it has recorded its end, adds a failure and an end
 * at the time of its last event. */
void cairn_run_events_conclude(cairn_run_events *events);
/* The newest event of a kind, or NULL. It is valid until the list changes. */
const cairn_run_event *cairn_run_events_last(const cairn_run_events *events, cairn_run_event_kind kind);

/* An event as it is stored. NULL: no memory. */
json_t *cairn_run_event_json(const cairn_run_event *event);
/* Frees the strings of an event that is taken out of a list. */
void cairn_run_event_release(const cairn_run_event *event);

#endif
