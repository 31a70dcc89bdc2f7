/* `cairn mpirun ...`, and the same with mpiexec or srun: a transparent run whose ranks are those that
 * the user's launcher would start. The supervisor has the call translated (translation/) as soon as
 * it holds DIR. RUNDIR_CALL keeps the request, the table of tasks and the allocations, under the
 * names that they have in a step and in its script. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_RUN_H
#define CAIRN_SUPERVISOR_LAUNCHER_RUN_H

#include "command/supervisor/record.h"
#include "command/supervisor/translation/translation.h"

/* Starts as all zeros. */
typedef struct cairn_launcher_call {
    char home[CAIRN_PATH_BYTES];
    cairn_step_request request;
    cairn_translation *translation;
} cairn_launcher_call;

/* Stores the request of a new run, or reads that of a resumed one. Until then the process must
 * have the user's environment. */
cairn_status cairn_launcher_call_open(cairn_launcher_call *call, const cairn_run *run, cairn_error *error);
/* Gives the options and the record their ranks, and names the program. The job stays as the user has
 * typed it. Returns CAIRN_TRANSLATED, or what cairn_translate returns if nothing is to be launched. */
int cairn_launcher_call_place(cairn_launcher_call *call, cairn_run *run, cairn_run_options *options,
                              cairn_program *program);
/* Releases what srun holds. The options are no longer valid afterwards. */
void cairn_launcher_call_close(cairn_launcher_call *call, const cairn_run *run, int exit_status);

#endif
