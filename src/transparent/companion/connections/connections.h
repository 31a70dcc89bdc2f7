/* The program's connections to the outside of the job (docs/internals/connections.md). */
#ifndef CAIRN_COMPANION_CONNECTIONS_CONNECTIONS_H
#define CAIRN_COMPANION_CONNECTIONS_CONNECTIONS_H

#include "transparent/companion/companion.h"

/* --- talk.c: the record of conversations (foundation/rundir/conversations.h) --- */
/* For cairn_journal_options.before_connect and before_accept, with the companion as context. */
cairn_status connections_before_connect(void *context, pid_t thread, const struct sockaddr *server, bool is_contact,
                                        cairn_error *error);
cairn_status connections_before_accept(void *context, pid_t thread, uint64_t inode, cairn_error *error);
/* Follows each cut, while the program is stopped. */
void connections_cut(uint64_t attempt);
/* While no rank has a program: fails if a rollback to this snapshot needs the user's permission. */
cairn_status connections_check_rollback(const companion *c, uint64_t snapshot, cairn_error *error);
/* Whether the program has talked to the outside, and no capture has found it without a connection
 * since. *attempt is that of the cut before its last conversation. */
bool connections_is_talking(uint64_t *attempt);
/* Whether its last call was a while ago, and no capture has followed. */
bool connections_want_look(void);

/* --- connections.c: saving them as closed --- */
/* Precedes each start or restore of the program, and an agreement of all ranks must come
 * between. */
void connections_begin(companion *c);
/* Precedes cairn_tree_stop, after which no thread shows what it has waited for. */
void connections_before_stop(const companion *c);
/* cairn_tree_capture, which fails if the image has a connection that may not be closed. */
cairn_status connections_capture(companion *c, cairn_tree_externals externals, cairn_tree_image **image,
                                 cairn_error *error);
/* Whether the last capture has met a connection, whose state may change without any other sign. */
bool connections_may_change(void);
/* Makes the run inexact if the restored program has needed a closed connection, given
 * program.state. */
void connections_judge(const companion *c);

#endif
