/* The world of the supervisor's simulator: DIR, a batch system, and the processes of each start.
 * A tick stands for about ten seconds. A process runs until it must wait, and may be killed between
 * any two of its effects. */
#ifndef CAIRN_TESTS_SIM_SUPERVISOR_WORLD_H
#define CAIRN_TESTS_SIM_SUPERVISOR_WORLD_H

#include "../chance.h"
#include "../seeds.h"
#include "command/cli/sbatch/job/course.h"
#include "command/supervisor/cores/idle.h"
#include "command/supervisor/cores/launch_end.h"
#include "command/supervisor/cores/restart_count.h"
#include "command/supervisor/cores/step_life.h"
#include "foundation/rundir/requests/stop_request.h"

#include <signal.h>

#define TICK_SECONDS 10.0
#define COMMANDS_MAX 5
#define STEPS_MAX    48
#define SAVES_MAX    8 /* snapshots of the script that are kept */
#define JOBS_MAX     256
#define STARTS_MAX   8 /* that live at one time */
#define NO_STATUS    (-1)
#define OWN_FAILURE  7 /* the status of a program that fails by itself */
#define KILLED       (128 + SIGKILL)
#define WAIT         (-1) /* instead of an answer: the action is not over */

/* The cases that many seeds must reach. */
// clang-format off
#define CASES(X) \
    X(relaunches) X(pauses) X(given_up) X(trials) X(returns) X(failures_in_stops) X(failed_syncs) \
    X(child_deaths) X(resumed_steps) X(queued_steps) X(replays) X(abandoned_steps) X(unawaited_steps) \
    X(forgotten_steps) X(requeues) X(links) X(lost_replies) X(cut_offs) X(superseded) X(superseded_late) \
    X(takeovers) X(guards) X(refusals) X(cancellations) X(stops) X(limits) X(idle_ends) \
    X(total_ends) X(outages) X(unfit_starts) X(exclusions) X(unfit_ends) \
    X(kills_between_effects) X(resumes) X(revoked_steps) X(reopened_steps) X(withdrawn_results) \
    X(confirmed_ties) X(void_ends) X(repeated_guards) X(long_queues) X(asked_anew) \
    X(idle_stops) X(revoked_allocations) X(later_guards)
// clang-format on

typedef struct totals {
#define CASE_FIELD(name) uint64_t name;
    CASES(CASE_FIELD)
    uint64_t events;
} totals;

/* ---------------------------------------------------------------- the script and DIR */

typedef struct script_command {
    enum { AWAITED, TIMED_OUT, BACKGROUND } kind; /* the script may kill the launcher of the second */
    unsigned work;
    int status;
    bool is_obstacle; /* the script cannot be saved during it */
    bool talks;       /* to the script, so its step gets tied */
} script_command;

/* What a snapshot of the script has. */
typedef struct script {
    unsigned at;        /* the command */
    unsigned awaited;   /* the step of its stand-in, or 0 */
    bool has_requested; /* that stand-in knows of its request */
    uint64_t standins;  /* a bit for each step that has one */
    bool is_misled;     /* it has taken the failure of a tied step for the end of its input */
} script;

typedef struct saved_step {
    unsigned command;
    bool is_requested, has_begun, is_told_to_end, has_state, has_streams, is_synced;
    int result;
    uint64_t snapshot, highest, older; /* the newest, the highest ever, and the one before the newest */
    unsigned saved, older_saved;       /* the work in them */
    unsigned aside_saved;              /* the work in one that a trial has set aside */
    uint64_t poisoned;                 /* the snapshot from which the program crashes */
    cairn_step_marks marks;
    bool is_revoked, is_reopened;
    bool is_misled; /* as for the script */
} saved_step;

/* RUNDIR_SBATCH_STATE. Jobs count from 1. */
typedef struct record {
    unsigned token, job, restarts, next;
    bool continues;
    int status;
    uint64_t starts, idle, progress;
    uint64_t unfit_starts;
    bool is_unfit;  /* the last start was */
    unsigned began; /* the first start of the submission */
} record;

typedef struct directory {
    record state;
    unsigned author; /* the serial number of the start that has recorded its beginning last */
    cairn_stop_kind stop;
    struct start *holder;
    bool is_finished, has_own_failure;
    uint64_t snapshot, floor; /* of the script */
    script saves[SAVES_MAX];
    unsigned step_count;
    saved_step steps[STEPS_MAX + 1];
} directory;

/* ---------------------------------------------------------------- processes */

/* The supervisor of the script, or of a step. */
typedef struct part {
    enum { GONE, QUEUED, LAUNCHING, WATCHING, CONCLUDING, ZOMBIE } phase;
    struct start *start;
    unsigned step; /* 0: the script */
    unsigned began, until;
    int signal, exit_status; /* of a zombie */
    bool overlaps;           /* it has asked anew for its processors */
    bool is_stopping, has_run, has_lost_host, has_begun_action;
    unsigned work, work_at_failure;
    unsigned failures, setbacks; /* in a row without a new snapshot, and without certain progress */
    unsigned tried;              /* the work in the snapshot that its last trial has left */
    unsigned deaths;             /* of the earlier supervisors of its step */
    uint64_t snapshot_at_failure;
    int crash;
    cairn_verdict verdict;
    cairn_launch_end end;
    cairn_restarts restarts;
} part;

/* `cairn run --script`. */
typedef struct supervisor {
    part own, children[STEPS_MAX + 1];
    script script;
    bool is_script_restored, is_script_killed, has_stopped_step, has_ended_steps;
    cairn_step_set set;
    cairn_step_life lives[STEPS_MAX + 1];
    unsigned known; /* steps */
    enum { NO_REQUEST, REQUESTED, COMMITTED, REFUSED } request;
    uint64_t reply;
    cairn_idle idle;
    unsigned idle_ticks;
} supervisor;

/* The process that Slurm starts, or its guard. */
typedef struct start {
    enum { DEAD, BEGINNING, SUPERVISING, ENDING } phase;
    unsigned job, restarts, serial; /* the last is 0 until it has recorded its beginning */
    bool is_guard, is_first, is_cut_off, has_sigterm, is_told_to_stop;
    bool has_announced, has_seen_stop, has_acted, is_out_of_time, is_unanswered;
    bool is_unfit, lacks_nodes, has_excluded;
    bool is_interactive; /* as under salloc: no signal reaches it, and its ranks end with the job */
    bool has_shrunk;     /* its allocation has lost a host */
    /* After that Slurm may start only the steps that overlap others, or none at all. */
    enum { SOUND, LEAKING, WEDGED } bookings;
    unsigned limit, pauses;
    unsigned until; /* it waits for Slurm, with `answer` */
    int answer, run_status;
    record state;
    job_course course;
    supervisor run;
} start;

#define GUARDS 3

typedef struct batch_job {
    enum { PENDING, RUNNING, COMPLETING, OVER } state;
    unsigned token, follows, restarts;
    bool is_requeued, is_interrupted, is_cancelled;
    unsigned due, limit, node_down; /* ticks: its next change, its time limit, and when its node is missed */
    unsigned idle_ticks;
    struct {
        unsigned down, due; /* ticks: when its node is missed, or 0, and its next question */
    } guards[GUARDS];
} batch_job;

/* What justifies an early end of the present submission. */
typedef struct excuses {
    bool cancelled, stopped, silence, error;
    bool must_obey; /* the user has cancelled the job, and Slurm can say so */
} excuses;

typedef struct world {
    chance random;
    totals *seen;
    seeds_outcome *outcome;
    FILE *trace;
    unsigned now, calm; /* from `calm` on nothing goes wrong */
    unsigned rarity;    /* of faults */

    script_command commands[COMMANDS_MAX];
    unsigned command_count;
    int script_status;
    uint32_t restarts;
    uint64_t requeues_max;
    unsigned time_limit, total_time;
    bool forbids_requeue, has_guard;
    unsigned unfit_kinds; /* so many starts in a row land on nodes that cannot resume the run */

    directory dir;
    unsigned token, job_count, first_job, serials, silent_until;
    excuses excuses;
    batch_job jobs[JOBS_MAX];
    start starts[STARTS_MAX];
} world;

extern world w;

/* --- main.c --- */
void require(bool holds, const char *property, const char *what);
/* Records an event, checks the properties, and may kill processes. */
void effect(start *s, unsigned step, const char *what);
/* True once in about `times` times the world's rarity, until faults cease. */
bool fault(unsigned times);
unsigned between(unsigned low, unsigned high);

/* --- batch.c --- */
void submit(unsigned follows);
void run_batch_system(void);
void lose_node(start *s, bool is_cut_off);
void end_job(unsigned id);
void requeue(unsigned id);
void cancel(unsigned job);
bool is_queue_empty(void);

/* --- idle.c --- */
bool is_silent(const start *s);
bool is_revoked(const start *s);
void lose_other_node(start *s);
/* Whether Slurm starts the step's srun now. */
bool gets_processors(const part *p);
/* At each tick of the script's supervisor, and of a job that has guards. */
void watch_queued_steps(supervisor *run);
void run_guards(unsigned job);
/* The nodes of some guards fail together with that of the script. */
void lose_guards(batch_job *job);
/* After a failed launch. */
void check_allocation(part *p);

/* --- start.c --- */
void begin_start(unsigned job, bool is_guard);
void run_start(start *s);
void kill_start(start *s);

/* --- supervisor.c --- */
void begin_part(part *p, start *s, unsigned step);
void run_part(part *p);
void kill_part(part *p);
bool is_alive(const part *p);

/* --- script.c --- */
/* Returns whether the script has ended. */
bool run_script(supervisor *run);
/* Returns false if it cannot be saved now. */
bool save_script(const supervisor *run);
void tie_now_and_then(const supervisor *run, saved_step *step);
/* Before a launch of the script. */
void roll_back_steps(supervisor *run);
void serve_steps(supervisor *run);
/* Returns whether any step still runs. */
bool await_steps(supervisor *run, bool is_finished);
void stop_steps(supervisor *run);
/* The script is launched, or gone. */
void forget_script(supervisor *run);

#endif
