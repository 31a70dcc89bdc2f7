/* The other end of `cairn kv --url`. An upgraded connection is relayed to a rank of the job, so a
 * remote client can do all that a local one can. Nothing blocks, even if that rank is paused. */
#ifndef CAIRN_SERVE_KV_TUNNEL_H
#define CAIRN_SERVE_KV_TUNNEL_H

#include "extras/serve/server.h"

/* Relays what has arrived, or ends the tunnels if the server is stopping. Returns true if it must
 * be called again at once. */
bool serve_tunnels_progress(serve_server *server);

#endif
