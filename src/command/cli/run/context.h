/* What `cairn resume` restores beside the command line: the working directory, variables, the place
 * of the program, and standard input. */
#ifndef CAIRN_CLI_RUN_CONTEXT_H
#define CAIRN_CLI_RUN_CONTEXT_H

#include "command/supervisor/options.h"
#include "foundation/os/path.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/run_record.h"

/* Chooses the working directory. `dir` is a real path. CAIRN_E_STATE: DIR has moved, and only the
 * user knows whether the working directory has moved with it. */
cairn_status resume_workdir(const char *dir, const cairn_invocation *stored, char workdir[CAIRN_PATH_BYTES],
                            cairn_error *error);
/* Sets the stored variables that are not set, and lists them in `restored`. Search paths get the
 * stored directories after their own. */
void resume_variables(const cairn_invocation *stored, cairn_strings *restored);
/* Returns the run's program if PATH now leads to another file of that name, and otherwise NULL. */
const char *resume_program(const cairn_invocation *stored);
/* Replaces standard input with the run's. It stays if it can continue the run's, or if it has data
 * and either the options ask for other input or the run's cannot be had. */
cairn_status resume_input(const char *dir, const cairn_invocation *stored, const cairn_run_record *record,
                          cairn_run_options *options, cairn_error *error);

#endif
