/* How the run in a DIR is doing, for `cairn status` and the server. It is read from any host that
 * sees DIR, prints and writes nothing, and opens a number of files that does not grow with the
 * ranks while the run is active.
 *
 * In the JSON, times are RFC 3339 strings in UTC and durations are seconds. Every member is always
 * there; those marked with ? are null if they are not known, or do not apply.
 *
 *   dir, run?, command[], transparent
 *   state          "running", "stopped", "failed" or "finished"
 *   phase?         while running: "starting", "computing", "recovering", "stopping", "silent",
 *                  "paused" or "deadlocked"
 *   deadlock?      in that phase: which ranks wait for which
 *   reason?        why it has failed or stopped
 *   warning?       why work is not, or was not, saved
 *   note?          what could not be found out, and why; or the helper process that is awaited
 *   started?, ended?, exit_status?, supervisor?, slurm_job?, launches
 *   progress       {fraction?, done?, total?, step?, seconds_left?}
 *   ranks?, spares?, hosts?, host_names?
 *   snapshot?      the newest: {number, step?, level, time?, age?};
 *                  level: "shared", "local" or "memory"
 *   shared_snapshot?  the same for the newest in DIR
 *   next_snapshot? {time?, seconds?, why, interval?, cost?}; without a time none is due
 *   seconds_at_risk?  the work that a failure would undo now
 *   seconds_to_stop?  how long a stop would take now, with the last snapshots of all steps
 *   transfer?      {kind, snapshot, bytes_done, bytes_total, seconds_left?};
 *                  kind: "saving", "checking", "restoring" or "rollback"
 *   snapshots      {count, seconds_paused, seconds_writing}
 *   failures[]     {time, cause, launch, recovery, snapshot?, seconds_lost?, seconds_down?};
 *                  recovery: "relaunch", "in_place", "survived" or "none"
 *   seconds        {total?, idle?, computing?, paused?, lost?, overhead?}, as in run_account.h
 *   availability?  from 0 to 1
 *   steps          of a job script: {total, ended, failed, listed[]}. A listed one is {number,
 *                  command[], state, phase?, exit_status?, started?, seconds?, ranks?, snapshot?,
 *                  next_snapshot?, seconds_at_risk?, transfer?, snapshots, failures[]}
 *   resume?        the command that resumes it */
#ifndef CAIRN_CLIENT_RUN_STATUS_H
#define CAIRN_CLIENT_RUN_STATUS_H

#include "command/client/run_account.h"
#include "foundation/base/string_list.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/state.h"

/* Of a stop, besides its snapshots: for the request to reach the ranks, and for all to exit. */
#define CAIRN_RUN_EXIT_SECONDS 1.0

typedef enum cairn_run_phase {
    RUN_PHASE_NONE, /* it is not running */
    RUN_PHASE_STARTING,
    RUN_PHASE_COMPUTING,
    RUN_PHASE_RECOVERING,
    RUN_PHASE_STOPPING,
    RUN_PHASE_SILENT, /* DIR is locked, but the supervisor has written no heartbeat for a minute */
    RUN_PHASE_PAUSED, /* by Ctrl-Z */
    RUN_PHASE_DEADLOCKED
} cairn_run_phase;

extern const char *const cairn_run_phase_names[]; /* NULL for RUN_PHASE_NONE */

typedef struct cairn_run_snapshot {
    uint64_t number; /* 0: there is none */
    uint64_t steps;  /* its step plus 1; 0: unknown */
    cairn_run_level level;
    double time; /* of its commit; 0: unknown */
} cairn_run_snapshot;

typedef struct cairn_run_schedule {
    const char *why; /* NULL: nothing is known */
    double time;     /* 0: none is due */
    double interval; /* between two snapshots in DIR */
    double cost;
} cairn_run_schedule;

/* Those of a job script; run_steps.h reads them. */
typedef struct cairn_run_steps {
    struct cairn_run_step *of; /* the listed ones, oldest first */
    size_t count;
    size_t total, ended;
    size_t failed; /* of those that have ended: with another status than 0 */
} cairn_run_steps;

/* Zero, NULL and "" stand for "none" or "not known". */
typedef struct cairn_run_status {
    const char *dir;          /* borrowed */
    double now;               /* when it was read, in seconds since 1970 */
    cairn_run_record *record; /* NULL: there is no run.json yet */
    cairn_run_events events;  /* for a timeline; a killed supervisor is a failure in them */
    cairn_run_account account;

    cairn_run_state state;
    cairn_run_phase phase;
    const char *reason;
    char warning[600];
    char deadlock[700];
    char note[CAIRN_LOCK_TEXT_BYTES + 400];
    double started, ended;
    double seen;     /* the supervisor's last heartbeat */
    int exit_status; /* -1: unknown */
    char supervisor[CAIRN_LOCK_TEXT_BYTES];
    uint64_t slurm_job;

    uint64_t done, total, steps;
    double left; /* seconds of computing */
    uint64_t ranks, spares, hosts;
    const char *host_names; /* the first few */
    cairn_run_snapshot snapshot, shared_snapshot;
    cairn_run_schedule next;
    double stop;           /* the seconds that a stop would take; run_steps.h adds those of the steps */
    bool may_stop_unsaved; /* snapshots fail, so `stop` is unknown */
    cairn_run_transfer transfer;
    bool is_resumable;
    cairn_run_steps script;
} cairn_run_status;

typedef struct cairn_run_step {
    uint64_t number;
    char *dir;
    cairn_strings command;   /* as the script has called it */
    cairn_run_status status; /* its exit status is the script's result, once there is one */
} cairn_run_step;

enum {
    /* Where locks do not reach other hosts, watches a silent supervisor's lease for up to 3 s.
     * Otherwise the run counts as running until a later call finds the lease expired. */
    RUN_STATUS_WAITS = 1,
    /* Unless the run is active, opens every part of its newest snapshot, to skip a damaged one. */
    RUN_STATUS_CHECKS_PARTS = 2
};

/* CAIRN_E_NOT_FOUND: `dir` is not the directory of a run. Also the errors of cairn_run_record_read.
 * After a failure there is nothing to free. */
cairn_status cairn_run_status_read(const char *dir, unsigned flags, cairn_run_status *status, cairn_error *error);
/* If the supervisor of `dir` has long been waiting for a helper process, adds that to the note and
 * returns true. `dir` belongs to the step with that number, or with 0 to the run itself. */
bool cairn_run_status_note_wait(cairn_run_status *status, const char *dir, uint64_t step);
void cairn_run_status_free(cairn_run_status *status);
void cairn_run_steps_free(cairn_run_steps *steps);

/* These return NULL if there is no memory. */
json_t *cairn_run_status_json(const cairn_run_status *status);
/* Its member "inexact", which is read from status->dir. */
json_t *cairn_run_findings_json(const cairn_run_status *status);
json_t *cairn_run_time_json(double time); /* "2026-11-22T14:03:05.250Z", or null for 0 */

#endif
