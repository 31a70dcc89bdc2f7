/* Sessions of HTTP clients. They are in the job's store, so a client can continue at another
 * server. */
#ifndef CAIRN_SERVE_KV_SESSIONS_H
#define CAIRN_SERVE_KV_SESSIONS_H

#include "protocols/coord/command.h"

/* A command in a client's session, with a new sequence number. */
cairn_question serve_session_command(uint8_t op, uint64_t session);

/* Whether the store rejected the command because it keeps too many results of the session. If so,
 * *command now lets it forget more of them, and is to be submitted again. */
bool serve_session_retries(cairn_question *command, const cairn_response *result);

#endif
