#include "rank/runtime/tracing.h"

#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"

#define MIB 1048576.0

static cairn_status begin(cairn_process *p)
{
    p->traced = p->incarnation;
    return cairn_trace_begin(p->trace, p->self, p->incarnation, &p->error);
}

void cairn_tracing_joined(cairn_process *p)
{
    if (p->incarnation == 0) { /* later it says from which snapshot it goes on */
        cairn_note(p, TRACE_JOIN, 0, 0, 0);
    }
}

void cairn_tracing_leaves(cairn_process *p)
{
    cairn_note(p, TRACE_LEAVE, 0, 0, 0);
}

cairn_status cairn_tracing_start(cairn_process *p)
{
    double mib = TRACE_MIB_DEFAULT;
    cairn_status status;

    if (!cairn_config_flag(CONFIG_TRACE)) {
        return CAIRN_OK;
    }
    if (p->dir[0] == '\0') {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s needs %s, where the trace is written",
                          cairn_config_name(CONFIG_TRACE), cairn_config_name(CONFIG_DIR));
    }
    if (cairn_config_read(CONFIG_TRACE_SIZE, &mib, &p->error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    cairn_trace_options options = {.dir = p->dir,
                                   .run = p->run,
                                   .job = p->job,
                                   .processes = p->count,
                                   .vectors = p->vector != NULL && !cairn_proxy.is_on,
                                   .bytes = (uint64_t)(mib * MIB)};
    status = cairn_trace_open(&p->trace, &options, &p->error);
    /* A spare has nothing to tell before it carries a process. */
    return status == CAIRN_OK && p->self < p->count ? begin(p) : status;
}

void cairn_tracing_restored(cairn_process *p, uint64_t snapshot)
{
    if (p->trace == NULL) {
        return;
    }
    if (p->traced != p->incarnation && begin(p) != CAIRN_OK) {
        cairn_notify(CAIRN_WARNING, "rank %u is not traced any more: %s", p->self, p->error.text);
        cairn_tracing_end(p);
        return;
    }
    cairn_proxy.lamport = snapshot != 0 ? p->lamport : 0;
    if (snapshot != 0) {
        cairn_note(p, TRACE_RECOVERY, 0, 0, snapshot);
    }
}

void cairn_tracing_end(cairn_process *p)
{
    if (p->trace != NULL) {
        cairn_trace_put_unmatched(p->trace, cairn_proxy.is_on ? cairn_proxy.lamport : p->lamport, p->vector);
    }
    cairn_trace_close(p->trace);
    p->trace = NULL;
}
