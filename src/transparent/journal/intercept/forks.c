/* Lets the tracer follow the forks of a process that watches itself; forks.h says why.
 *
 * The filter stops vfork, and the clones that may be one. A plain fork is announced by a handler of
 * pthread_atfork instead. In both cases the journal has the tracer attach to the calling thread,
 * and then resumes it, so that the child is traced from its start. */
#include "transparent/journal/intercept/forks.h"

#include "foundation/os/host/features.h"
#include "foundation/os/host/peek.h"
#include "transparent/image/grants.h"
#include "transparent/image/introduce.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#define BEFORE_FORK (-0xca3) /* as the descriptor of fchmod */

_Static_assert(BEFORE_FORK != CAIRN_INTRODUCTION && BEFORE_FORK != CAIRN_GRANTS_REQUEST,
               "each request to the journal has a number of its own");

/* Runs before each fork, and sends the journal a request. The fork itself is not stopped: it holds
 * the locks of malloc, which the journal's thread would need. */
static void announce_fork(void)
{
    const int error_number = errno;

    (void)syscall(SYS_fchmod, BEFORE_FORK, 0);
    errno = error_number;
}

bool jn_forks_watch(void)
{
    return cairn_yama_scope() == 1 && geteuid() != 0 && pthread_atfork(announce_fork, NULL, NULL) == 0;
}

bool jn_forks_answer(jn_channel *channel, const jn_call *call)
{
    uint64_t flags = 0;
    const bool is_clone = call->number == SYS_clone || call->number == CAIRN_SYS_CLONE3;

    if (!is_clone && call->number != CAIRN_ARCH_SYS_VFORK && !jn_is_request(call, BEFORE_FORK)) {
        return false;
    }
    if (syscall(SYS_tgkill, channel->opener, call->thread, 0) == 0) { /* a thread of this process */
        if (call->number == CAIRN_SYS_CLONE3) {
            (void)cairn_peek(call->thread, call->arguments[0], &flags, sizeof flags);
        }
        if ((flags & CLONE_THREAD) == 0) {
            jn_channel_follow_fork(channel, call->thread);
        }
    }
    (void)jn_channel_resume(channel, call);
    return true;
}
