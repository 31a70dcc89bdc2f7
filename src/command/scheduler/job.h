/* The job in which this process runs, whichever batch system has it: its hosts, its time and its fate.
 * Where a system cannot tell, the result is the same as if it did not respond. */
#ifndef CAIRN_SCHEDULER_JOB_H
#define CAIRN_SCHEDULER_JOB_H

#include "command/scheduler/nodelist.h"
#include "foundation/base/string_list.h"
#include "foundation/os/path.h"
#include "foundation/scheduler/scheduler.h"

#include <sys/types.h>

#define CAIRN_JOB_ID_BYTES   128
#define CAIRN_JOB_WORD_BYTES 128
#define CAIRN_JOB_LIST_BYTES 8192

/* ---------------------------------------------------------------- hosts and time */

typedef struct cairn_allocation {
    cairn_nodelist nodes; /* empty: there is no allocation */
    uint32_t *tasks;      /* on each node, at least 1 */
    uint32_t ranks;       /* the number that the user has asked for */
} cairn_allocation;

/* Outside a job the allocation is empty. CAIRN_E_INVALID names a malformed variable. Free the
 * allocation in either case. */
cairn_status cairn_allocation_read(cairn_allocation *allocation, cairn_error *error);
void cairn_allocation_free(cairn_allocation *allocation);
/* The seconds until the allocation ends, as the system says now, or else as the environment does,
 * or else as the system has said before. HUGE_VAL: there is no limit, or it is unknown. */
double cairn_allocation_seconds_left(void);
/* Only what the system says now. Returns false if it does not say. */
bool cairn_allocation_ask_seconds_left(double *seconds);
/* Whether the system has ever answered that question of this process. */
bool cairn_allocation_end_was_reported(void);

/* Lists the hosts that the job still has, and as "HOST STATE" those that have failed. Returns false
 * if the system does not respond. The caller frees both lists in either case. */
bool cairn_scheduler_list_hosts(cairn_nodelist *allocated, cairn_strings *failed);

typedef enum cairn_scheduler_launcher {
    SCHEDULER_ANY_LAUNCHER,
    SCHEDULER_OPEN_MPI,
    SCHEDULER_HYDRA,
    SCHEDULER_LAUNCHER_COUNT
} cairn_scheduler_launcher;

/* Adds what a launcher needs in an allocation to the changes of its environment (cairn_child). */
void cairn_scheduler_prepare_launcher(cairn_scheduler_launcher launcher, cairn_strings *environment);

/* ---------------------------------------------------------------- the job's fate */

/* One start of a job. */
typedef struct cairn_scheduler_start {
    char id[CAIRN_JOB_ID_BYTES]; /* for the system's commands, such as "123_4" in an array; "" outside a job */
    uint64_t restarts;
} cairn_scheduler_start;

cairn_scheduler_start cairn_scheduler_this_start(void);

/* Makes the functions of this header ask that system, or with NULL that of this job. */
void cairn_scheduler_choose(const cairn_scheduler *system);
/* Writes an id of any system, such as "123[4].server" or "123.4", as "123_4", or as "123" if it is
 * no task. Returns false, and writes nothing, if the text is no id. Drivers take both forms. */
bool cairn_scheduler_plain_id(const char *text, char id[CAIRN_JOB_ID_BYTES]);
/* Writes and returns an id as the system's commands take it. */
const char *cairn_scheduler_own_id(const char *id, char own[CAIRN_JOB_ID_BYTES]);

/* What the system says about a job. A text that does not apply is "". */
typedef struct cairn_scheduler_job {
    char state[CAIRN_JOB_WORD_BYTES]; /* its own word; "": it does not know the job, or not any more */
    char partition[CAIRN_JOB_WORD_BYTES], account[CAIRN_JOB_WORD_BYTES], qos[CAIRN_JOB_WORD_BYTES];
    char nodes[CAIRN_JOB_LIST_BYTES], excluded[CAIRN_JOB_LIST_BYTES];
    char workdir[CAIRN_PATH_BYTES];
    uint64_t restarts;
    double end_time;    /* in seconds since 1970, which a preemption may bring forward; 0: unknown */
    bool has_processes; /* it runs, or is suspended */
    bool is_active;     /* it is in the queue, runs, or is leaving its nodes */
    bool is_waiting;    /* in the queue; a driver sets this if `restarts` does not count each requeue */
    bool forbids_requeue, is_held;
    bool is_interrupted; /* by its time limit, a preemption or a lost node */
} cairn_scheduler_job;

/* Returns false, with an empty *job, if the system does not respond. */
bool cairn_scheduler_read_job(const char *id, cairn_scheduler_job *job);

typedef enum cairn_scheduler_fate {
    FATE_SILENT, /* the system does not respond */
    FATE_RUNNING,
    FATE_REQUEUED,
    FATE_INTERRUPTED, /* the system is ending the job, and will not start it again */
    FATE_CANCELLED
} cairn_scheduler_fate;

/* What has become of a start. */
cairn_scheduler_fate cairn_scheduler_fate_of(const cairn_scheduler_start *start, cairn_scheduler_job *job);
/* Requeues the job if its fate is FATE_RUNNING or FATE_INTERRUPTED, and returns its new fate. It keeps
 * trying for a while, since the system may be away. With `holds` the job waits to be released. */
cairn_scheduler_fate cairn_scheduler_requeue(const cairn_scheduler_start *start, bool holds);
/* The status with which a job must exit in place of `status`, if its requeue depends on that. */
int cairn_scheduler_exit_status(int status);
/* Pauses before another try, after the system has not responded since that value of
 * cairn_monotonic. Returns false at once if there is no point in trying: Cairn cannot ask it, or it
 * is away for good. */
bool cairn_scheduler_pause(double silent_since);
/* Whether the system responds soon, and says that this start is running. One that cannot be asked
 * is taken to say so. */
bool cairn_scheduler_job_runs(void);
/* Sets the comment that the queue shows for the job, unless the user has set one. Does not wait for
 * the system, but returns a child that the caller reaps later, or 0. */
pid_t cairn_scheduler_set_comment(const char *text);

#endif
