/* Joins a blocking client to a connection by sockets. */
#include "command/client/remote.h"
#include "extras/tables/client/connection.h"

cairn_status cairn_client_open(cairn_client *client, const char *target, double timeout, cairn_error *error)
{
    static const cairn_transport sockets = {.submit = cairn_connection_submit,
                                            .resubmit = cairn_connection_resubmit,
                                            .amend = cairn_connection_amend,
                                            .cancel = cairn_connection_cancel,
                                            .wait = cairn_connection_wait,
                                            .problem = cairn_connection_problem,
                                            .close = cairn_connection_close};
    cairn_connection *connection = NULL;

    *client = (cairn_client){0};
    cairn_status status = cairn_connection_open(&connection, target, CAIRN_CLIENT_SLOTS + 1, false, error);

    status = status == CAIRN_OK ? cairn_client_begin(client, &sockets, connection, target, timeout, error) : status;
    client->is_remote = cairn_is_url(target);
    return status;
}
