/* Continues a system call that a cut has ended early, wherever it was made: in the C library, in
 * syscall(2), or by the program's own instruction. continue.c finds the call and runs the rest of
 * it, and remainder.c says what that rest is. All of this is async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_CONTINUE_H
#define CAIRN_IMAGE_AGENT_CONTINUE_H

#include "foundation/arch/arch.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>
#include <ucontext.h>

typedef struct cairn_continuation {
    cairn_arch_rest rest; /* it is first, and its `stack` is 0 if the continuation is not in use */
    uint64_t age;         /* the lowest is reused if all are in use */
    int64_t deadline;     /* on the program's monotonic clock; 0 until a cut has ended a timed wait */
    int64_t delay;        /* by which restores have moved a deadline by the time of day */

    /* What the steps' arguments point to. */
    struct timespec left;
    struct iovec part;
    struct msghdr messages[2];
} cairn_continuation;

/* remainder.c: changes `step`, which has the program's arguments, into those of the rest of the
 * call. Returns false if the call is over; *result is then its result, unless it has `done` any. */
bool cairn_remainder(cairn_continuation *call, long step[static 6], long *result);
/* Whether it reads a terminal that has a timeout, which the kernel's restart would begin anew. */
bool cairn_reads_timed_terminal(long number, long fd);

/* The signal of a cut may name the call (image/blocked_call.h). */
void cairn_continue_learn(const siginfo_t *info);
/* Just before the handler of a cut returns, while all signals are blocked. */
void cairn_continue_after_cut(ucontext_t *context);

/* The result of a call replaces its number or its first argument, depending on the processor. The
 * code may not show either, so the wrappers name both. */
typedef struct cairn_named_call {
    long number, first, second; /* the number plus 1, or 0; two arguments */
} cairn_named_call;

extern _Thread_local volatile cairn_named_call cairn_current_call;

/* Returns the result of `call`, which makes this system call. */
#define CAIRN_NAMED(system_call, first, second, call)                                                                  \
    __extension__({                                                                                                    \
        const cairn_named_call outer = cairn_current_call;                                                             \
        cairn_current_call = (cairn_named_call){(system_call) + 1, (long)(first), (long)(second)};                     \
        const __typeof__(call) returned = (call);                                                                      \
        cairn_current_call = outer;                                                                                    \
        returned;                                                                                                      \
    })

/* What the wrappers have said about the call that a handler of the program interrupts. It is set
 * aside, because the handler makes other calls and may never return. */
typedef struct cairn_interrupted {
    cairn_named_call call;
    bool is_watched;
} cairn_interrupted;

/* While all signals are blocked: ends the call as the signal would without Cairn. `restarts`: the
 * program has asked for SA_RESTART. */
cairn_interrupted cairn_continue_before_handler(ucontext_t *context, bool restarts);
void cairn_continue_after_handler(const cairn_interrupted *outer);

#endif
