/* Takes up the options that a run remembers (remember.h), also after its directory has moved. */
#ifndef CAIRN_CLI_RUN_RECALL_H
#define CAIRN_CLI_RUN_RECALL_H

#include "command/cli/run/settings.h"
#include "foundation/rundir/invocation.h"

/* If the line continues saved processes, adds the options that it keeps. These point into `stored`,
 * which the caller frees. Returns RUN_CONTINUE or an exit status. */
int run_recall_options(run_settings *settings, cairn_invocation *stored);
/* Replaces a hook inside the old working directory by the one in `workdir`, if that exists. */
void run_move_hook(cairn_invocation *stored, const char *workdir);

#endif
