#include "rank/runtime/proxy.h"

cairn_proxy_state cairn_proxy;

void cairn_proxy_note(cairn_trace *trace, cairn_trace_kind kind, uint32_t peer, uint32_t stream, uint64_t number)
{
    if (kind == TRACE_SEND || kind == TRACE_STATE || kind == TRACE_WAIT || kind == TRACE_LOCAL) {
        return;
    }
    if (cairn_proxy.collect != NULL) {
        cairn_proxy.collect(cairn_proxy.context);
    }
    cairn_trace_forget_clock(trace);
    cairn_trace_put(trace, kind, peer, cairn_trace_is_milestone(kind) ? TRACE_BY_PROXY : stream, number,
                    cairn_proxy.lamport, NULL);
}
