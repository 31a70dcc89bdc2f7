/* A launcher is the program that starts the ranks: Open MPI's mpirun, Hydra or srun. Each is one
 * table of properties and operations. carrier.h tells which of them this Cairn can use. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_LAUNCHER_H
#define CAIRN_SUPERVISOR_LAUNCHER_LAUNCHER_H

#include "command/supervisor/launcher/command.h"
#include "command/supervisor/launcher/input.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/launcher/scratch.h"
#include "protocols/snapshot/interval.h"

/* What `probe` finds out about the installed launcher, once for each run. */
typedef struct cairn_launcher_traits {
    const struct cairn_openmpi *openmpi; /* for mpirun.c */
    char path[CAIRN_PATH_BYTES];         /* of the launcher; "": the one in PATH */
    char own_mpi[CAIRN_PATH_BYTES];      /* the prefix of the archive's MPI, if the ranks use that; or "" */
    bool is_local;                       /* all ranks are known to run on this host */
    bool blocks_sigterm;                 /* it outlives the SIGTERM that Slurm sends to all; SIGINT ends it */
    bool reports_rank_ends;              /* it prints how each rank ends while failures are tolerated */
    bool follows_hostfile;               /* it has no other list of hosts, so it numbers its daemons in that order */
    char no_sigterm[CAIRN_PATH_BYTES];   /* for blocks_sigterm: the prefix of the daemons (no_sigterm.h) */
    /* cairn-rank, which starts each rank and reports its end (hydra/messages.h); "": none. */
    char rank_program[CAIRN_PATH_BYTES];
    const char *srun_plugin; /* for `srun --mpi`; NULL: the user has chosen one */
    uint32_t host_lacks;     /* the kernel features that this host lacks; set by supervisor/site.h */
} cairn_launcher_traits;

/* All that is needed to start one launch. */
typedef struct cairn_launch_plan {
    const cairn_run_options *options;
    const cairn_launcher_traits *traits;
    const cairn_program *program;
    const char *const *arguments; /* of the program; ends with NULL */
    const cairn_job_input *input;
    struct cairn_job_output *output; /* with --transparent; otherwise NULL */
    cairn_placement placement;
    const char *run_id;
    const struct cairn_clock_gaps *clock_gaps; /* may be NULL */
    uint32_t number;                           /* 0 for the first launch of a run */
    const char *reason;                        /* why this is a relaunch, or "" */
    double elapsed;                            /* seconds since the supervisor started */
    int lock;                                  /* the descriptor that holds DIR/lock */
    cairn_interval_facts past;                 /* what the earlier launches have shown */
} cairn_launch_plan;

typedef struct cairn_launcher {
    const char *name; /* of the executable, and for --launcher */
    /* There is no launcher, and the process that the supervisor starts is the only rank. */
    bool is_the_rank;
    /* The tasks in Slurm's messages are the ranks, and not the launcher's daemons. */
    bool tasks_are_ranks;
    /* It passes SIGTERM on to the ranks and gives them time to exit. */
    bool terminates_gently;
    /* Its standard output has only its own messages; the ranks' is CAIRN_RANKS_OUTPUT_FD. */
    bool separates_output;
    /* It is given no standard input; rank 0 takes that from DIR. */
    bool takes_no_input;
    /* Ranks on other hosts get only the variables that it is told to pass (exports.h). */
    bool passes_few_variables;
    /* It finds its helpers by the path in argv[0]. */
    bool needs_own_path;
    /* It starts each rank through cairn-rank, which reports the rank's end, and which keeps a SIGTERM
     * that the launcher passes on to all hosts from killing the job. */
    bool wraps_ranks;
    /* It does not pass SIGTSTP on, so a pause reaches only the ranks below it. */
    bool keeps_sigtstp;
    /* Its ranks are never below it, not even on this host. */
    bool has_detached_ranks;
    /* Its messages name a host that it loses after the ranks have started. */
    bool names_lost_hosts;
    /* Its arguments that spread ranks over the hosts; NULL: it does so by itself. */
    const char *one_per_host;
    /* This many launches of a run may crash in MPI_Init through no fault of the program. */
    unsigned spurious_crashes;

    /* Refuses options that this launcher cannot honour, with CAIRN_E_INVALID. May be NULL. */
    cairn_status (*check)(const cairn_run_options *options, cairn_error *error);
    /* Examines the installed launcher, and fails if it is unusable. */
    cairn_status (*probe)(const cairn_run_options *options, const cairn_program *program, cairn_launcher_traits *traits,
                          cairn_error *error);
    /* Writes the files that a launch needs. May be NULL. */
    cairn_status (*prepare)(const cairn_launch_plan *plan, cairn_error *error);
    /* Adds the launcher's own options and variables. The ranks' variables are set already. */
    void (*build)(const cairn_launch_plan *plan, const cairn_scratch *scratch, cairn_command *command);
    /* Adds what it needs to reach a host, and the option that takes one (reach.h). May be NULL. */
    void (*reach)(const cairn_launch_plan *plan, cairn_command *command);
} cairn_launcher;

#define CAIRN_RANKS_OUTPUT_FD 200 /* above the locks that a launcher inherits */

extern const cairn_launcher cairn_mpirun, cairn_hydra, cairn_srun;

/* Sets the variables that do not depend on the launcher (environment.c). */
void cairn_launch_environment(const cairn_launch_plan *plan, cairn_command *command);

/* The signals that every process of the run may get before its end, as bits 1 << SIGNAL. */
uint32_t cairn_launch_warning_signals(const cairn_run_options *options);

static inline bool cairn_launcher_can_pause(const cairn_launcher *launcher, bool is_local)
{
    return !launcher->keeps_sigtstp || (is_local && !launcher->has_detached_ranks);
}

/* Whether there is input for rank 0 that no companion gives it. */
static inline bool cairn_plan_has_launcher_input(const cairn_launch_plan *plan)
{
    return !plan->options->kind.saves_processes && (plan->input->file >= 0 || plan->input->stream != NULL);
}

/* The number of ranks that the launcher starts: the job's and the spares. */
static inline uint32_t cairn_plan_ranks(const cairn_launch_plan *plan)
{
    return plan->options->ranks + plan->options->spares;
}

#endif
