/* Tells a job script from a program that is to run in every rank. */
#ifndef CAIRN_CLI_RUN_DETECT_H
#define CAIRN_CLI_RUN_DETECT_H

#include <stdbool.h>

typedef enum run_mode {
    RUN_AS_RANKS,
    RUN_AS_SCRIPT,        /* a launcher, or a script that calls one or has #SBATCH lines */
    RUN_AS_GUESSED_SCRIPT /* a script that shows neither that nor a sign of a rank's wrapper */
} run_mode;

/* Without `may_guess` only the job's own text counts, and in doubt it has ranks. */
run_mode run_detect_mode(const char *const *job, bool may_guess);

/* The name after which the default DIR is called: behind a launcher, that of its program. */
const char *run_name_of(const char *const *job);

#endif
