/* Reads the memory of a calling thread, also where Yama forbids that. Under ptrace_scope 2 and 3
 * the processes of a program lend their memory to the journal (image/introduce.h). Under scope 1
 * the journal can read all its descendants. Only an orphan of a rank with --undo-files is then out
 * of reach, and the tracer opens its memory. */
#ifndef CAIRN_JOURNAL_INTERCEPT_MEMORY_H
#define CAIRN_JOURNAL_INTERCEPT_MEMORY_H

#include "foundation/base/limits.h"
#include "transparent/journal/intercept/channel.h"

/* These return 0 or an errno. With EPERM they set channel->was_denied. They add to
 * channel->peeks. */
int jn_peek(jn_channel *channel, pid_t thread, uint64_t address, void *data, size_t bytes);
int jn_peek_string(jn_channel *channel, pid_t thread, uint64_t address, char text[static CAIRN_PATH_BYTES]);
/* Whether the thread's memory still holds what was read. */
bool jn_peeks_hold(jn_channel *channel, pid_t thread, const jn_peeks *peeks);

/* Returns false if the call is no introduction. */
bool jn_memory_answer(jn_channel *channel, const jn_call *call);
/* Takes what has been lent, when channel->lending is readable. */
void jn_memory_receive(jn_channel *channel);

#endif
