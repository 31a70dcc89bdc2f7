/* Hides cuts and restores from the program's clocks and waits. clocks.c and waits.c wrap the C
 * library's functions; the agent calls these hooks, which are async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_CLOCKS_H
#define CAIRN_IMAGE_AGENT_CLOCKS_H

#include <signal.h>
#include <stdbool.h>
#include <ucontext.h>

/* In one thread of each process, once all its threads have stopped. */
void cairn_clocks_save(void);
/* In one thread of each restored process, before any thread calls cairn_clocks_leave. */
void cairn_clocks_restore(void);
/* In each restored thread, before any thread of the tree continues. */
void cairn_clocks_restore_thread(void);
/* timers.c, after cairn_timers_save: this pending signal has been taken from the kernel. Returns
 * true if its timer raises it again, now and after a restore, so that it must not be queued. */
bool cairn_timers_take(const siginfo_t *info);

/* In every thread, when the handler of the cut begins to wait. */
void cairn_clocks_enter(void);
/* In every thread, just before that handler returns, while all signals are still blocked. Also if
 * the handler returns without having waited. */
void cairn_clocks_leave(ucontext_t *context, bool restored);

#endif
