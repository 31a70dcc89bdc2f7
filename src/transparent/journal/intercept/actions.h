/* The signal handlers of a process that *watches itself*: with --undo-files, the journal is a
 * thread of the program's own process. That has no agent to give its handlers SA_RESTART
 * (os/rank/restart.h). But the journal's thread shares the actions of the signals, and so can make
 * the program's calls of rt_sigaction for it. */
#ifndef CAIRN_JOURNAL_INTERCEPT_ACTIONS_H
#define CAIRN_JOURNAL_INTERCEPT_ACTIONS_H

#include "transparent/journal/intercept/channel.h"

/* The argument of rt_sigaction. */
typedef struct jn_action {
    uint64_t handler, flags, restorer, mask;
} jn_action;

/* Whether a signal with this action can end a wait for the listener with EINTR. */
bool jn_action_interrupts(int signal, const jn_action *action);

/* Gives SA_RESTART to the handlers that were installed before the filter. */
void jn_actions_adopt(void);
/* Makes and answers a call of rt_sigaction. Returns false if the call is another one, or is left to
 * the kernel. */
bool jn_actions_answer(const jn_channel *channel, const jn_call *call);

#endif
