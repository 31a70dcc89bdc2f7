/* The kinds of run. The command line chooses one, and the supervisor asks for its properties. A new
 * difference between kinds is a new property here. */
#ifndef CAIRN_SUPERVISOR_KIND_H
#define CAIRN_SUPERVISOR_KIND_H

#include <stdbool.h>

typedef struct cairn_run_kind {
    /* Each rank is a companion, which saves the processes of its program and gives them input. */
    bool saves_processes;
    /* Files and standard output roll back with a snapshot, so the output passes through DIR. */
    bool has_journal;
    /* The ranks keep that journal themselves, beside their named state. */
    bool ranks_keep_journal;
    /* It is a script, a step or a launcher's run. The arguments, environment and standard error of
     * its programs bypass the launcher that starts the companions. */
    bool is_part;
    /* It is one rank on this host, whose launchers become steps. */
    bool is_script;
    /* The script's supervisor has checked DIR, the host and the inputs, and keeps what the whole
     * run has once. A stand-in within the script awaits the output and the result. */
    bool is_step;
    /* No script would act on this step's failure, so that keeps its snapshots (steps/end.h). */
    bool outlasts_failure;
    /* The command is one call of a launcher, whose ranks are the run's (launcher_run.h). */
    bool is_launcher;
    /* Of that or of a step: the only rank is the launcher itself (rundir/steps/native.h). */
    bool is_native;
} cairn_run_kind;

extern const cairn_run_kind cairn_named_run;       /* named state without a journal; all are false */
extern const cairn_run_kind cairn_undo_files_run;  /* named state with one (undo_files.h) */
extern const cairn_run_kind cairn_transparent_run; /* with --transparent */
extern const cairn_run_kind cairn_script_run;      /* with --script, or `cairn sbatch` */
extern const cairn_run_kind cairn_launcher_run;    /* `cairn mpirun ...`, or the like */
extern const cairn_run_kind cairn_script_step;

#endif
