/* A client (client/core/client.h) within a rank. Its requests go straight to the rank's own store and
 * tables, and the job's thread drives the runtime while it waits. */
#ifndef CAIRN_PROCESS_REPLICATION_TRANSPORT_H
#define CAIRN_PROCESS_REPLICATION_TRANSPORT_H

#include "extras/tables/client/core/client.h"

#include <cairn/process.h>

/* Use the client outside cairn_enter. It has no watches, and waits for no descriptors. */
cairn_status cairn_client_open_in_rank(cairn_client *client, cairn_process *process, cairn_error *error);

#endif
