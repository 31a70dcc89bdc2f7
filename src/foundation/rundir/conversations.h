/* A conversation with a peer outside the job is neither repeated nor cut unasked.
 *
 * Before a rank calls such a server or serves such a client, it records the attempt of its last
 * cut. A cut that saves a connection as closed is recorded too. So a rollback to snapshot N would
 * repeat or cut a conversation exactly if there is a record of N or of a later attempt, and that
 * needs --close-connections (docs/internals/connections.md).
 *
 * `dir` and `run` are those of a run, a job script or a step. The snapshot 0 is its start. */
#ifndef CAIRN_RUNDIR_CONVERSATIONS_H
#define CAIRN_RUNDIR_CONVERSATIONS_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_SERVER_NAME_BYTES 128

/* Durable. Any number of ranks may record the same attempt. */
cairn_status cairn_conversation_record(const char *dir, const char *run, uint64_t attempt, const char *server,
                                       cairn_error *error);
/* Removes a record that one of a later attempt has made needless. */
void cairn_conversation_forget(const char *dir, const char *run, uint64_t attempt);

/* Whether a rollback to this snapshot needs the option, and then for which server. */
bool cairn_conversation_find(const char *dir, const char *run, uint64_t snapshot,
                             char server[static CAIRN_SERVER_NAME_BYTES]);
/* The same as a refusal with CAIRN_E_MISMATCH. `who` is the subject of its text, such as "step
 * 2". */
cairn_status cairn_conversations_check(const char *dir, const char *run, uint64_t snapshot, const char *who,
                                       cairn_error *error);
/* For a rollback that is allowed, while no program runs. The numbers of later attempts may be used
 * again, so their records become one of this snapshot. */
void cairn_conversations_rewind(const char *dir, const char *run, uint64_t snapshot);

#endif
