/* Looks for programs with MPI or libcairn in a command, also behind wrappers. */
#ifndef CAIRN_CLI_RUN_LINKED_H
#define CAIRN_CLI_RUN_LINKED_H

#include "foundation/os/path.h"

/* Each includes the one before. */
typedef enum run_links { RUN_LINKS_NOTHING, RUN_LINKS_MPI, RUN_LINKS_CAIRN } run_links;

/* Searches in the supervisor's order: PATH, the working directory, and the bundled jobs. */
bool run_find_program(const char *name, char path[CAIRN_PATH_BYTES]);
run_links run_program_links(const char *name);
/* Whether the job is `nice`, `time` or the like, before a program of the user's that links Cairn. */
bool run_is_linked_behind_prefix(const char *const *job);
/* What the job's program links. One that links nothing is a wrapper if an argument is an executable
 * that links Cairn. */
run_links run_job_links(const char *const *job);

#endif
