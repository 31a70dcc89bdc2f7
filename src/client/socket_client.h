/* The former names of client/connection.h, until their last caller is converted. */
#ifndef CAIRN_CLIENT_SOCKET_CLIENT_H
#define CAIRN_CLIENT_SOCKET_CLIENT_H

#include "client/connection.h"
#include "coord/socket.h"
#include "os/time.h"

#define cairn_client                       cairn_connection
#define cairn_client_open(out, dir, error) cairn_connection_open(out, dir, 4, false, error)
#define cairn_client_open_wide             cairn_connection_open
#define cairn_client_close                 cairn_connection_close
#define cairn_client_ask                   cairn_connection_submit
#define cairn_client_amend                 cairn_connection_amend
#define cairn_client_withdraw              cairn_connection_cancel
#define cairn_client_send(client)          ((void)(client))
#define cairn_client_holds_back            cairn_connection_is_unsent
#define cairn_client_wait                  cairn_connection_wait
#define cairn_client_join                  cairn_connection_attach
#define cairn_client_has_events            cairn_connection_notify
#define cairn_client_seek_leader           cairn_connection_prefer_leader
#define cairn_client_turn                  cairn_connection_progress
#define cairn_client_trouble               cairn_connection_problem
#define cairn_client_now                   cairn_monotonic

#endif
