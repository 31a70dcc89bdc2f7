/* What `cairn sbatch` and `cairn qsub` need of a batch system beyond its driver
 * (command/scheduler/driver.h). A system to which they submit has a file in submitters/, with
 * cairn_NAME_submitter.
 *
 * In this directory a job's id is "123", or "123_4" for a task of an array, whatever the system's
 * own notation. */
#ifndef CAIRN_CLI_SBATCH_SUBMITTER_H
#define CAIRN_CLI_SBATCH_SUBMITTER_H

#include "command/cli/sbatch/control.h"
#include "command/cli/sbatch/qsub.h"

#define SUBMITTER_CAUSE_BYTES 256

struct dependency; /* dependency.h */

/* For a system on which a run may continue in another job (chain.h). Lists of dependencies, and the
 * ids of the jobs that have them, are in the system's own notation. */
typedef struct submitter_chains {
    bool is_only_way;      /* no job is requeued */
    bool has_single_tasks; /* the successor of a task is an array that has only this task */
    /* Adds the options of a job that starts when the one in `state` has ended. */
    void (*add_predecessor)(const batch_state *state, cairn_strings *words);
    /* A line "ID DEPENDENCIES NAME" for each of the user's jobs that has any, to be freed; or
     * NULL. */
    char *(*list_dependents)(bool has_each_task);
    /* Like dependency_rewrite. */
    bool (*rewrite)(const char *list, void (*change)(struct dependency *term, void *context), void *context,
                    cairn_pack *result);
    bool (*set_dependencies)(const char *id, const char *list);
    /* Submits a small job that runs `cairn slurm-job gate DIR ARRAY` once the jobs in `after`,
     * which colons separate, have ended. */
    bool (*submit_gate)(const char *name, const char *dir, const char *array, const char *after,
                        char id[CAIRN_JOB_ID_BYTES]);
    /* The exit status of this job once another has taken its place, if that is not always 85. May
     * be NULL. */
    int (*status_of_link)(void);
} submitter_chains;

typedef struct cairn_scheduler_submitter {
    const cairn_scheduler *system;
    const char *command;        /* both the system's and Cairn's */
    bool (*is_installed)(void); /* NULL for Slurm, which is the default */
    /* A name that tells this cluster from others with the same home directories. */
    bool (*read_cluster)(char name[CAIRN_JOB_WORD_BYTES]);

    const qsub_syntax *syntax; /* NULL: that of sbatch (request.h) */
    /* Adds to a new submission what follows from the options in `seen`, and prints warnings.
     * Returns why it is refused, or NULL. Only a system with a `syntax` has it. */
    const char *(*complete)(const cairn_strings *seen, batch_submission *submission);
    /* Adds the first options of each call of the command, and the changes of its environment. */
    void (*prepare_call)(const batch_submission *submission, cairn_strings *argv, cairn_strings *environment);
    /* Makes a new job continue the one in `state`, with its task and its logs. It may only
     * point texts of the submission at those of the state. */
    void (*continue_job)(const batch_state *state, batch_submission *submission, cairn_strings *words);
    /* Finds the id in the command's output, and the cluster if that names one. */
    bool (*parse_submitted)(const char *output, char id[CAIRN_JOB_ID_BYTES], char cluster[CAIRN_JOB_WORD_BYTES]);
    /* The ids of the user's jobs, one a line, to be freed; or NULL. An array may stand for its
     * tasks. */
    char *(*list_jobs)(void);
    void (*cancel)(const char *id);
    const submitter_chains *chains; /* NULL: a run has only one job */

    /* The rest is for the job itself. Any function may be NULL. */
    void (*enter_job)(batch_submission *submission); /* later jobs get what it adds */
    /* Why a signal has come, if the job's state does not show that. FATE_INTERRUPTED: its time is
     * used up. FATE_CANCELLED: it has exceeded a limit that another start would exceed too, which
     * `cause` then names. FATE_RUNNING: the reason is unknown. */
    cairn_scheduler_fate (*explain_signal)(char cause[SUBMITTER_CAUSE_BYTES]);
    /* Adds the shell that runs the script, unless the system would follow its line #!. */
    bool (*add_shell)(const batch_submission *submission, bool names_interpreter, cairn_strings *argv);
    /* Where the system spools a log: the file that it replaces at the job's end, as "HOST:PATH". */
    bool (*find_log)(int fd, char path[CAIRN_PATH_BYTES]);
    uint32_t stop_signals; /* those that precede the job's end, as bits 1 << SIGNAL */
    int rerun_status;      /* with it, a script asks to be run again from its beginning; 0: none */
} cairn_scheduler_submitter;

/* The build lists them, with Slurm first. Ends with NULL. */
extern const cairn_scheduler_submitter *const cairn_scheduler_submitters[];

/* The system of this process: the chosen one, that of its job, or else Slurm. */
const cairn_scheduler_submitter *submitter(void);
/* Whether a job's id that the user gives may be one of this system. */
bool submitter_may_be(const cairn_scheduler_submitter *one);
/* Chooses the system that has this command, also for command/scheduler/job.h. Returns NULL if there
 * are several and none is installed. */
const cairn_scheduler_submitter *submitter_choose(const char *command);
/* The system that a submission names by this key, which may be NULL. */
const cairn_scheduler_submitter *submitter_of(const char *system);
/* The command with which the run in DIR was submitted. */
const char *submitter_command_of(const char *dir);
/* Asks the system to which DIR was last submitted about a job. Returns its name, or NULL if it does
 * not respond. */
const char *submitter_read_job(const char *dir, const char *id, cairn_scheduler_job *job);
/* cairn_scheduler_this_start, with the id in the notation of this directory. */
cairn_scheduler_start submitter_this_start(void);

#endif
