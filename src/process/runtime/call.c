/* How a call about messages begins, and how it ends in vain. */
#include "process/runtime/messages/transmit.h"

cairn_status cairn_enter_call(cairn_process *p, uint32_t peer, bool any, const void *data, size_t bytes,
                              const char *call)
{
    cairn_enter(p);
    if (__builtin_expect(p->fatal != CAIRN_OK, 0)) {
        cairn_exit_call(p);
        return p->fatal;
    }
    if (__builtin_expect(p->stopped, 0)) {
        return cairn_say(p, CAIRN_E_STOPPED, "%s: this run was stopped on request", call);
    }
    if (__builtin_expect(peer >= p->count && !(any && peer == CAIRN_ANY), 0)) {
        return cairn_say(p, CAIRN_E_RANGE, "%s: process %u of %u does not exist", call, peer, p->count);
    }
    if (__builtin_expect(data == NULL && bytes > 0, 0)) {
        return cairn_say(p, CAIRN_E_INVALID, "%s: no buffer for %zu bytes", call, bytes);
    }
    return CAIRN_OK;
}

cairn_status cairn_complain(cairn_process *p, cairn_status status, uint32_t from, const char *what)
{
    char whom[40];

    if (status != CAIRN_E_TIMEOUT) {
        if (status == CAIRN_E_STOPPED) {
            return cairn_say(p, status, "%s: this run was stopped on request", what);
        }
        cairn_exit_call(p);
        return status;
    }
    if (from == CAIRN_ANY) {
        (void)snprintf(whom, sizeof whom, "any process");
    } else {
        (void)snprintf(whom, sizeof whom, "process %u", from);
    }
    return cairn_say(p, status, "%s: no message from %s within %.3g s", what, whom, p->deadline);
}
