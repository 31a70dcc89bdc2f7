/* Slurm's commands: what they say about a job, and requeueing it. */
#ifndef CAIRN_CLI_SBATCH_CONTROL_H
#define CAIRN_CLI_SBATCH_CONTROL_H

#include "foundation/base/string_list.h"
#include "foundation/os/child.h"
#include "foundation/os/path.h"

#include <stdio.h>

#define SLURM_ID_BYTES   48
#define SLURM_NAME_BYTES 128
#define SLURM_LIST_BYTES 8192

/* Runs a command, and returns whether it has succeeded. *output, which the caller frees, has its
 * errors too, and is NULL if it has not ended in time. `output` may be NULL. */
bool slurm_call(const char *const *argv, char **output);
/* Copies a value of slurm.conf. Returns false, with the value "", if Slurm does not answer. */
bool slurm_setting(const char *name, char value[SLURM_NAME_BYTES]);

/* One start of the job in which this process runs. */
typedef struct slurm_start {
    char id[SLURM_ID_BYTES]; /* for Slurm's commands: "123", or "123_4" in an array; "" outside a job */
    uint64_t restarts;
} slurm_start;

slurm_start slurm_this_start(void);
/* Whether a text has the form of such an id. */
bool slurm_is_id(const char *text);

/* A text that does not apply is "". */
typedef struct slurm_job {
    char state[SLURM_NAME_BYTES]; /* "": Slurm does not know the job, or not any more */
    char partition[SLURM_NAME_BYTES], account[SLURM_NAME_BYTES], qos[SLURM_NAME_BYTES];
    char nodes[SLURM_LIST_BYTES], excluded[SLURM_LIST_BYTES];
    char workdir[CAIRN_PATH_BYTES];
    uint64_t restarts;
    bool forbids_requeue, is_held;
    bool is_serial;      /* its array runs one task at a time */
    bool is_interrupted; /* by its time limit, a preemption or a lost node */
} slurm_job;

/* Parses the output of `scontrol show job`. */
void slurm_parse_job(const char *text, slurm_job *job);
/* Returns false if Slurm does not answer. */
bool slurm_read_job(const char *id, slurm_job *job);
bool slurm_job_is(const slurm_job *job, const char *state);
/* Whether the job is in the queue, or running. A job that is leaving its nodes counts. */
bool slurm_job_is_active(const slurm_job *job);

typedef enum slurm_fate {
    SLURM_SILENT, /* Slurm does not answer */
    SLURM_RUNNING,
    SLURM_REQUEUED,
    SLURM_INTERRUPTED, /* Slurm is ending the job, and will not start it again */
    SLURM_CANCELLED
} slurm_fate;

/* What has become of a start. */
slurm_fate slurm_fate_of(const slurm_start *start, slurm_job *job);
/* Requeues the job if its fate is SLURM_RUNNING or SLURM_INTERRUPTED, and returns its new fate. It
 * keeps trying for a while, since slurmctld may be away. */
slurm_fate slurm_requeue(const slurm_start *start, bool holds);

/* Submits a job of one processor that runs `cairn slurm-job ARGUMENTS`, with the partition and the
 * account of `like`. `option` is one more for sbatch. */
bool slurm_submit_helper(const slurm_job *like, const char *name, const char *option, const char *const *arguments,
                         char id[SLURM_ID_BYTES]);
/* Finds the id in the output of sbatch, and the cluster if it names one. */
bool slurm_parse_submitted(const char *output, char id[SLURM_ID_BYTES], char cluster[SLURM_NAME_BYTES]);
/* Adds the changes of the environment that keep the variables of this job from a new one. */
void slurm_leave_job(cairn_strings *environment);

/* Appends a line with the time and the job's id to a file, or with NULL to standard error. */
void slurm_log(const char *path, const char *id, const char *format, ...) CAIRN_PRINTF(3, 4);

#endif
