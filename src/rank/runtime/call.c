/* How a call about messages begins, and how it ends in vain. */
#include "rank/runtime/messages/transmit.h"

cairn_status cairn_refuse_call(cairn_process *p, uint32_t peer, bool any, size_t bytes, const char *call)
{
    if (p->fatal != CAIRN_OK) {
        cairn_exit_call(p);
        return p->fatal;
    }
    if (p->stopped) {
        return cairn_say(p, CAIRN_E_STOPPED, "%s: this run was stopped on request", call);
    }
    if (peer >= p->count && !(any && peer == CAIRN_ANY)) {
        return cairn_say(p, CAIRN_E_RANGE, "%s: rank %u of %u does not exist", call, peer, p->count);
    }
    return cairn_say(p, CAIRN_E_INVALID, "%s: no buffer for %zu bytes", call, bytes);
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
        (void)snprintf(whom, sizeof whom, "any rank");
    } else {
        (void)snprintf(whom, sizeof whom, "rank %u", from);
    }
    return cairn_say(p, status, "%s: no message from %s within %.3g s", what, whom, p->deadline);
}
