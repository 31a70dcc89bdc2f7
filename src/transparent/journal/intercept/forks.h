/* A process *watches itself* if the journal is one of its threads, as with --undo-files. Its
 * children may need the tracer, to restart their calls or to read their memory. But under Yama's
 * ptrace_scope 1 the tracer cannot attach to them: it is not their ancestor, and they have no agent
 * that could allow it. So it traces the forking thread for the moment of each fork, and so gets all
 * descendants. */
#ifndef CAIRN_JOURNAL_INTERCEPT_FORKS_H
#define CAIRN_JOURNAL_INTERCEPT_FORKS_H

#include "transparent/journal/intercept/channel.h"

/* Before the filter is installed. Returns whether it must stop vfork and posix_spawn. */
bool jn_forks_watch(void);
/* Returns false if the call is of another kind. */
bool jn_forks_answer(jn_channel *channel, const jn_call *call);

#endif
