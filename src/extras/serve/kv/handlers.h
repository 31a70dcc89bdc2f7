/* The resources of a job's key-value store. */
#ifndef CAIRN_SERVE_KV_HANDLERS_H
#define CAIRN_SERVE_KV_HANDLERS_H

#include "extras/serve/http/request.h"

serve_handler serve_key_get, serve_key_put, serve_key_delete, serve_keys_post;     /* keys.c */
serve_handler serve_keys_get, serve_keys_put, serve_keys_delete, serve_status_get; /* lists.c */
serve_handler serve_transactions_post;                                             /* transactions.c */
serve_handler serve_table_transactions_post;                                       /* table_transactions.c */
serve_handler serve_sessions_post, serve_session_put, serve_session_delete;        /* sessions.c */
serve_handler serve_locks_get, serve_lock_get, serve_lock_put, serve_lock_delete;  /* locks.c */
serve_handler serve_events_get;                                                    /* events.c */
serve_handler serve_tunnel_get;                                                    /* tunnel.c */

#endif
