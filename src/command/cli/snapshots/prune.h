/* What `cairn prune` removes on the host where it runs (prune_host.c). */
#ifndef CAIRN_CLI_PRUNE_H
#define CAIRN_CLI_PRUNE_H

#include "protocols/snapshot/store/store.h"

/* Removes what this user's ended jobs have left in the directory `local`, and adds it to *freed.
 * Unless `job` is 0, all other Slurm jobs are taken to run. Removes what it can, and reports the
 * first failure. */
cairn_status cairn_prune_host(const char *local, uint32_t job, cairn_local_freed *freed, cairn_error *error);

#endif
