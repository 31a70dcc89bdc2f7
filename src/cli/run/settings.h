/* The command line of `cairn run`, as the table in usage.c stores it. */
#ifndef CAIRN_CLI_RUN_SETTINGS_H
#define CAIRN_CLI_RUN_SETTINGS_H

#include "supervisor/options.h"

#define NO_SPARES UINT32_MAX /* differs from --spares 0 */

enum { OPTION_KILL = 256 }; /* the only option that the table does not store, since it may be repeated */

typedef struct run_settings {
    cairn_run_options run;
    /* Options that run.c converts for the supervisor. */
    const char *mpi, *resume_with;
    const char *launcher, *mpirun_args, *srun_args;
} run_settings;

#endif
