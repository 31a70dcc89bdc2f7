/* The signals that a process ignores and blocks, which a new program inherits. A command without a
 * launcher starts with those of its caller, whatever Cairn's processes in between have set. */
#ifndef CAIRN_OS_SIGNAL_STATE_H
#define CAIRN_OS_SIGNAL_STATE_H

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <inttypes.h>
#include <signal.h>

/* Signal N has the bit N - 1. */
typedef struct cairn_signal_state {
    uint64_t ignored, blocked;
} cairn_signal_state;

static inline cairn_signal_state cairn_signal_state_now(void)
{
    cairn_signal_state state = {0};
    struct sigaction action;
    sigset_t mask;

    (void)sigprocmask(SIG_BLOCK, NULL, &mask);
    for (int number = 1; number < NSIG; number++) {
        if (sigaction(number, NULL, &action) == 0) {
            state.ignored |= (uint64_t)(action.sa_handler == SIG_IGN) << (number - 1);
            state.blocked |= (uint64_t)(sigismember(&mask, number) == 1) << (number - 1);
        }
    }
    return state;
}

/* Packs the first word of a stored command, which has the number of its arguments and this state. */
static inline void cairn_pack_command_head(cairn_pack *words, size_t arguments, cairn_signal_state state)
{
    cairn_pack_printf(words, "%zu %" PRIu64 " %" PRIu64, arguments, state.ignored, state.blocked);
    cairn_pack_u8(words, 0);
}

static inline cairn_signal_state cairn_signal_state_of_command(const char *head)
{
    cairn_signal_state state = {0};
    uint64_t arguments = 0;

    (void)(cairn_take_u64(&head, &arguments) && cairn_take_text(&head, " ") && cairn_take_u64(&head, &state.ignored) &&
           cairn_take_text(&head, " ") && cairn_take_u64(&head, &state.blocked));
    return state;
}

#endif
