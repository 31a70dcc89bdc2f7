/* The handler of a cut returns to a few instructions that make the rest of the interrupted call,
 * and then jump behind the program's own instruction (cairn_arch_rest). */
#include "transparent/image/agent/continue.h"

#include "foundation/os/rank/restart.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"
#include "transparent/image/blocked_call.h"

#include <string.h>

/* Signal handlers nest continuations, and abandon them with longjmp. */
#define CONTINUATIONS 4
#define NO_NUMBER     (-1)

static _Thread_local cairn_continuation continuations[CONTINUATIONS];
static _Thread_local uint64_t last_age;
static _Thread_local struct {
    long number; /* plus 1 */
    uint32_t checksum;
} seen_by_owner;

_Thread_local volatile cairn_named_call cairn_current_call;
_Thread_local volatile long cairn_cut_result;
_Thread_local volatile bool cairn_is_watched;

/* ---------------------------------------------------------------- what a call was */

void cairn_continue_learn(const siginfo_t *info)
{
    seen_by_owner.number = info->si_errno;
    seen_by_owner.checksum = (uint32_t)((uintptr_t)info->si_value.sival_ptr >> 32);
}

/* The result has replaced the first argument, which only a wrapper knows for certain. What the
 * owner has seen may be of an earlier call that differs in nothing else. */
static long name_first_argument(cairn_arch_call *call)
{
    const cairn_named_call named = cairn_current_call;

    if (named.number - 1 != call->number || (int)named.second != (int)call->arguments[1]) {
        return NO_NUMBER;
    }
    call->arguments[0] = named.first;
    return call->number;
}

/* The result has replaced the number. */
static long find_number(const ucontext_t *context, const cairn_arch_call *call)
{
    const cairn_named_call named = cairn_current_call;
    const long found = cairn_arch_find_number(context, cairn_is_readable);
    uint64_t words[CAIRN_BLOCKED_CALL_WORDS] = {[6] = cairn_arch_stack_pointer(context),
                                                CAIRN_ARCH_INSTRUCTION(context)};

    if (found != NO_NUMBER) {
        return found;
    }
    if (named.number != 0 && (int)named.first == (int)call->arguments[0] && named.second == call->arguments[1]) {
        return named.number - 1;
    }
    memcpy(words, call->arguments, sizeof call->arguments);
    return seen_by_owner.checksum == cairn_blocked_call_checksum(words) ? seen_by_owner.number - 1 : NO_NUMBER;
}

/* ---------------------------------------------------------------- continuations */

static cairn_arch_rest *begin(const ucontext_t *context, const cairn_arch_call *made)
{
    const cairn_arch_rest rest = cairn_arch_begin_rest(context, made);
    cairn_continuation *call = &continuations[0];

    for (cairn_continuation *other = call; other < continuations + CONTINUATIONS; other++) {
        if (other->rest.stack == rest.stack) { /* it was abandoned */
            call = other;
            break;
        }
        call = call->rest.stack != 0 && (other->rest.stack == 0 || other->age < call->age) ? other : call;
    }
    *call = (cairn_continuation){.rest = rest, .age = ++last_age};
    return &call->rest;
}

static void proceed(ucontext_t *context, cairn_arch_rest *rest)
{
    long step[6];
    long result = -EINTR;

    memcpy(step, rest->arguments, sizeof step);
    rest->expected = 0;
    if (cairn_remainder((cairn_continuation *)rest, step, &result)) {
        cairn_arch_take_step(context, rest, step);
    } else {
        cairn_arch_end_rest(context, rest, result);
    }
}

/* The cut may have ended the call that has just returned. */
static void continue_returned(ucontext_t *context)
{
    const long result = cairn_arch_result_of(context);
    cairn_arch_rest *rest = cairn_arch_rest_after_step(context);

    if (result != -EINTR && result <= 0) {
        return;
    }
    if (rest == NULL && cairn_is_watched && result == -EINTR) {
        cairn_cut_result = result;
        return;
    }
    if (rest == NULL) {
        cairn_arch_call call = cairn_arch_call_of(context);

        call.number = CAIRN_ARCH_KEEPS_FIRST_ARGUMENT ? find_number(context, &call) : name_first_argument(&call);
        rest = begin(context, &call);
    }
    rest->done += result > 0 ? result : 0;
    proceed(context, rest);
}

void cairn_continue_after_cut(ucontext_t *context)
{
    cairn_arch_rest *rest = cairn_arch_rest_before_step(context);

    if (rest != NULL) {
        proceed(context, rest);
    } else if (cairn_arch_is_before_restart(context)) {
        cairn_arch_call call = cairn_arch_call_of(context);

        call.number = CAIRN_ARCH_KEEPS_FIRST_ARGUMENT ? call.number : name_first_argument(&call);
        if (cairn_reads_timed_terminal(call.number, call.arguments[0])) {
            proceed(context, begin(context, &call));
        }
    } else if (cairn_arch_is_after_call(context)) {
        continue_returned(context);
    }
}

static void interrupt(ucontext_t *context, bool restarts)
{
    cairn_arch_rest *rest = cairn_arch_rest_before_step(context);

    if (rest == NULL && !restarts) {
        cairn_cancel_restart(context);
    }
    if (rest != NULL &&
        (!restarts || rest->done > 0 || !cairn_reads_timed_terminal(rest->number, rest->arguments[0]))) {
        cairn_arch_end_rest(context, rest, -EINTR);
    }
}

/* A cut that comes as the handler returns must not take the end of the call for its own doing. Not
 * every port can note that in a register, so the wrappers' word is withdrawn too. */
cairn_interrupted cairn_continue_before_handler(ucontext_t *context, bool restarts)
{
    cairn_interrupted outer = {cairn_current_call, cairn_is_watched};
    const int error_number = errno;

    cairn_current_call.number = 0;
    cairn_is_watched = false;
    cairn_cut_result = 0;
    interrupt(context, restarts);
    cairn_gate_interrupt(context);
    if (cairn_arch_is_after_call(context)) {
        cairn_arch_forget_call(context);
        outer.call.number = 0;
        outer.is_watched = outer.is_watched && cairn_arch_result_of(context) != -EINTR;
    }
    errno = error_number;
    return outer;
}

void cairn_continue_after_handler(const cairn_interrupted *outer)
{
    cairn_current_call = outer->call;
    cairn_is_watched = outer->is_watched;
}
