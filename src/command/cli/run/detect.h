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
/* Whether the job's text reads a rank's variables, or runs a program or a module with MPI. */
bool run_shows_ranks(const char *const *job);

/* Whether the job is one call of a launcher, perhaps behind a command such as env or time. */
bool run_is_launcher(const char *const *job);
/* The program and its arguments, behind a launcher and such commands. */
const char *const *run_program_of(const char *const *job);

/* The names after which the default DIR is called (default_dir.h). The first is that of the job, or
 * of a launcher's program. The second also looks behind an interpreter, for its script or module. */
const char *run_name_of(const char *const *job);
const char *run_script_name_of(const char *const *job);

#endif
