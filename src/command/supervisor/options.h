/* What the user asks of a run. cli/run fills this in from the command line.
 *
 * To add an option, add a field here and a row to the table in cli/run/usage.c. If the ranks need
 * its value, also add a line to launcher/environment.c. */
#ifndef CAIRN_SUPERVISOR_OPTIONS_H
#define CAIRN_SUPERVISOR_OPTIONS_H

#include "command/supervisor/kind.h"
#include "command/supervisor/launcher/allocation.h"
#include "command/supervisor/launcher/job_files.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/steps/streams.h"

#define CAIRN_KILLS_MAX 64

/* One order of --kill. */
typedef struct cairn_kill_order {
    uint32_t rank;
    double at; /* seconds since the supervisor started, or percent of the job's work */
    bool is_percent;
} cairn_kill_order;

/* What a step's launcher was told about the streams. Index 0 is standard output, 1 standard error.
 * In labels and paths "%t" is the rank, "%3t" pads it, and "%%" is "%". */
typedef struct cairn_stream_options {
    cairn_input_mode input;
    uint32_t input_rank;  /* with CAIRN_INPUT_ONE */
    const char *label[2]; /* precedes each line; NULL: nothing does */
    const char *file[2];  /* absolute; NULL: the supervisor's own stream */
    bool appends;         /* to those files. Neither this nor a label applies to files with "%t" */
} cairn_stream_options;

/* A string is NULL if its option was not given. */
/* What the options say about the files of named state (undo_files.h). */
typedef enum cairn_undo_choice { CAIRN_UNDO_BY_DEFAULT, CAIRN_UNDO_YES, CAIRN_UNDO_NO } cairn_undo_choice;

typedef struct cairn_run_options {
    /* The job. */
    const char *const *job;              /* the program and its arguments; ends with NULL */
    const char *const *resume_arguments; /* replace the arguments in a relaunch; NULL: they stay */
    const char *const *resumed_job;      /* of saved processes: `job` with those arguments, or NULL */
    const char *resume_command;          /* the command line that resumes this run, for messages */
    const char *program;                 /* its path, instead of a search for job[0] */
    cairn_invocation *invocation;        /* is completed, and stored in DIR */
    const char *dir;                     /* absolute, since ranks on other hosts start elsewhere */
    const char *workdir;                 /* the path that --workdir has named */
    const char *view;                    /* the tool that precedes each rank of a moved run (restart/move.h) */
    uint32_t ranks;                      /* without spares */
    bool has_rank_per_core;              /* nothing has chosen their number */
    cairn_run_kind kind;

    /* Job scripts and their steps. */
    bool shows_no_launcher;            /* so the script itself is rank 0 for --kill, until it has a step */
    bool is_next_attempt;              /* of --own-restart: this process has started the job before */
    uint32_t step;                     /* the number of a step, whose directory is `dir`; otherwise 0 */
    const struct cairn_layout *layout; /* of a step's ranks (launcher/layout.h); otherwise NULL */

    /* What to do about an earlier run in DIR. */
    bool start_over, other_input, from_finished, obey_stop;
    bool ignore_cpu_features;
    bool new_lines, all_lines; /* output/pipe.h */
    bool force;                /* resume although files have changed or are missing (restart/force.h) */
    bool pause_clock;          /* the time of day leaves out the wait before a resume (restart/clock.h) */
    bool is_resume;            /* the command is `cairn resume` */
    bool cannot_pause;         /* a script: the launcher of its steps cannot pause them */
    bool repeats_input;        /* `cairn resume`: the input is the copy that DIR has */
    bool keeps_finished;       /* a finished run is never started again */
    const char *from;          /* --from PATH: a snapshot or a DIR, with which a new run begins */
    uint64_t back_to;          /* --from N: the run in DIR goes back to this snapshot; 0: it does not */
    double take_over;          /* seconds to wait for another supervisor to leave DIR; 0: do not wait */
    double unless_done;        /* do nothing if the run finished at this Unix time or later; < 0: unset */
    /* Is called when the run has finished, while DIR is still held; or NULL. */
    void (*free_finished)(const char *dir);
    /* Is called before a launch, once run.json has the run with this id; or NULL. */
    cairn_status (*on_launch)(void *context, const char *run, bool has_state, cairn_error *error);
    void *launch_context;

    /* Passed on to the ranks. A number is 0 if its option was not given. */
    const char *interval, *local, *files, *clock, *copies, *watch;
    double mtbf, wait_timeout;
    uint32_t keep, trace_size;
    const char *incremental; /* the value of CAIRN_INCREMENTAL; NULL: neither option was given */
    cairn_undo_choice undo_files;
    bool is_linked_behind_prefix; /* the ranks' command is `nice` or the like, before a program that links Cairn */
    char output_option[32];       /* of the launcher: it acts on the ranks' standard output; or "" */
    bool no_copy, trace;
    bool share;
    bool close_connections;
    const char *hook;
    double hook_timeout;
    const char *final_from;
    bool final_snapshot;
    cairn_kill_order kills[CAIRN_KILLS_MAX];
    uint32_t kill_count;

    /* Failures. */
    bool survive;  /* the other ranks continue without a failed one */
    bool in_place; /* a failed rank is replaced without a relaunch */
    uint32_t spares;
    uint32_t restarts;
    bool own_restart;                /* the program continues from its own files (restart/own_restart.h) */
    struct cairn_attempts *attempts; /* for that option, unless this is a step */
    double hang_timeout;             /* 0: none; < 0: the default for this program */
    double grace;                    /* seconds for the last snapshot after a request to stop; < 0: by its cost */
    double base_grace;               /* the least that follows from the cost */

    bool no_native; /* a launcher whose ranks cannot be saved is an error (rundir/steps/native.h) */

    /* Launching. */
    const struct cairn_launcher *launcher;
    const char *launcher_arguments; /* quoted as in a shell */
    const char *container;          /* the command that precedes the companion, quoted likewise; or NULL */
    bool is_enclosed;               /* the script itself runs in it, and not only its steps */
    const char *hostfile;
    cairn_allocation allocation; /* empty outside a batch job, and with a hostfile */
    cairn_job_files job_files;
    uint32_t cores; /* of this host */

    /* Output. */
    cairn_stream_options streams;
    bool quiet, costs, json;
} cairn_run_options;

/* Whether a launch continues after one of its ranks has failed. The launcher's exit status then
 * means nothing, and the launcher may never exit by itself. */
static inline bool cairn_run_tolerates_failures(const cairn_run_options *options)
{
    return options->survive || options->in_place;
}

#endif
