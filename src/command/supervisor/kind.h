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
    /* It is a part of a job script's run (foundation/rundir/steps/step.h). */
    bool is_part;
    /* It is one rank on this host, whose launchers become steps. */
    bool is_script;
    /* The script's supervisor has checked DIR, the host and the inputs, and keeps what the whole
     * run has once. A stand-in within the script awaits the output and the result. */
    bool is_step;
    /* The user sees this script's only step as the run: its output, snapshots and failure. */
    bool adopts_step;
    /* It is that step. */
    bool is_adopted;
} cairn_run_kind;

extern const cairn_run_kind cairn_named_run;       /* `cairn run`; all properties are false */
extern const cairn_run_kind cairn_undo_files_run;  /* with --undo-files */
extern const cairn_run_kind cairn_transparent_run; /* with --transparent */
extern const cairn_run_kind cairn_script_run;      /* with --script, or `cairn sbatch` */
extern const cairn_run_kind cairn_launcher_run;    /* `cairn mpirun ...`, or the like */
extern const cairn_run_kind cairn_script_step;
extern const cairn_run_kind cairn_launcher_step;

#endif
