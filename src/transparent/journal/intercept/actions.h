/* Signal handlers of a process that watches itself, and so has no agent to give them SA_RESTART
 * (os/rank/restart.h). The journal's thread shares the process's actions, and makes its calls of
 * rt_sigaction for it. */
#ifndef CAIRN_JOURNAL_INTERCEPT_ACTIONS_H
#define CAIRN_JOURNAL_INTERCEPT_ACTIONS_H

#include "transparent/journal/intercept/channel.h"

/* The argument of rt_sigaction. */
typedef struct jn_action {
    uint64_t handler, flags, restorer, mask;
} jn_action;

/* Whether a signal with this action can end a wait for the listener with EINTR. */
bool jn_action_interrupts(int signal, const jn_action *action);

/* For the handlers that are older than the filter. */
void jn_actions_adopt(void);
/* Returns false if the call is another one, or one for the kernel to make. */
bool jn_actions_answer(const jn_channel *channel, const jn_call *call);

#endif
