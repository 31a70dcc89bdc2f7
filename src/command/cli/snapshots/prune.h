/* What `cairn prune` removes on the host where it runs (prune_host.c). */
#ifndef CAIRN_CLI_PRUNE_H
#define CAIRN_CLI_PRUNE_H

#include "protocols/snapshot/store/store.h"

/* Whatever jobs of this user left in the folder `local` of this host, and no process here has to do
 * with. *freed is added to. */
cairn_status cairn_prune_host(const char *local, cairn_local_freed *freed, cairn_error *error);

#endif
