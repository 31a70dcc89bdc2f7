/* How a client's requests reach the job: by a socket from outside (client/connection.h, which
 * documents the operations), or directly within a rank (extras/tables/rank/transport.h). */
#ifndef CAIRN_CLIENT_CORE_TRANSPORT_H
#define CAIRN_CLIENT_CORE_TRANSPORT_H

#include "protocols/coord/command.h"

#include <poll.h>

/* The state of a transport. Each has its own type. */
typedef struct cairn_connection cairn_connection;

typedef struct cairn_transport {
    cairn_status (*submit)(cairn_connection *connection, unsigned slot, const cairn_question *request, bool may_block);
    cairn_status (*resubmit)(cairn_connection *connection, unsigned slot);
    cairn_status (*amend)(cairn_connection *connection, unsigned slot, const cairn_question *request);
    void (*cancel)(cairn_connection *connection, unsigned slot);
    cairn_status (*wait)(cairn_connection *connection, double deadline, struct pollfd *others, size_t count,
                         unsigned *slot, cairn_response *response);
    const char *(*problem)(const cairn_connection *connection);
    void (*close)(cairn_connection *connection);
} cairn_transport;

#endif
