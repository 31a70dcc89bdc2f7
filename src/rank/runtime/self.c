/* Who this process is and how it stands: what the modules above read in cairn_process, and change by
 * these functions only; and the way in and out. */
#include "rank/runtime/allowance.h"
#include "rank/runtime/runtime_parts.h"

#include "foundation/rundir/paths.h"
#include "rank/runtime/standstill.h"
#include "rank/runtime/tracing.h"
#include <cairn/clock.h>

#include <stdarg.h>
#include <string.h>

void cairn_standstill_end(cairn_process *p)
{
    char path[CAIRN_PATH_BYTES];

    if (p->stands_still) {
        p->stands_still = false;
        (void)cairn_rundir_numbered(path, p->dir, RUNDIR_BLOCKED, p->self, NULL);
        cairn_blocked_clear(path);
    }
}

void cairn_wait_over(cairn_process *p)
{
    p->has_waited = false;
    if (!p->stands_in_mpi) {
        cairn_standstill_end(p);
    }
    if (p->waits_since > 0.0) {
        cairn_note_wait(p, p->waits_since);
        p->waits_since = 0.0;
    }
}

cairn_status cairn_say(cairn_process *p, cairn_status status, const char *format, ...)
{
    va_list arguments;

    p->error.status = status;
    va_start(arguments, format);
    (void)vsnprintf(p->error.text, sizeof p->error.text, format, arguments);
    va_end(arguments);
    cairn_exit_call(p);
    return status;
}

/* ---------------------------------------------------------------- how the job stands */

void cairn_set_fatal(cairn_process *p, cairn_status status, const char *format, ...)
{
    va_list arguments;

    if (p->fatal == CAIRN_OK) {
        p->fatal = status;
        p->error.status = status;
        va_start(arguments, format);
        (void)vsnprintf(p->error.text, sizeof p->error.text, format, arguments);
        va_end(arguments);
    }
}

void cairn_keep_fatal(cairn_process *p, cairn_status status)
{
    p->fatal = p->fatal == CAIRN_OK ? status : p->fatal;
}

void cairn_forget_fatal(cairn_process *p)
{
    p->fatal = CAIRN_OK;
}

void cairn_set_stopped(cairn_process *p)
{
    p->stopped = true;
}

void cairn_set_finishing(cairn_process *p)
{
    p->finishing = true;
}

void cairn_set_parting(cairn_process *p, bool is_parting)
{
    runtime_of(p)->is_parting = is_parting;
}

void cairn_set_active(cairn_process *p, bool is_active)
{
    const bool changes = p->is_active != is_active;

    p->is_active = is_active;
    if (changes) {
        cairn_note_need(p);
    }
}

void cairn_set_reports_sends(cairn_process *p, bool reports)
{
    p->reports_sends = reports;
}

void cairn_note_step(cairn_process *p, uint64_t step)
{
    p->step = step;
    p->activity++;
}

void cairn_note_activity(cairn_process *p)
{
    p->activity++;
}

void cairn_note_progress(cairn_process *p)
{
    runtime_of(p)->progress++;
}

cairn_status cairn_set_deadline(cairn_process *p, double seconds)
{
    cairn_enter(p);
    if (!(seconds > 0.0)) {
        return cairn_say(p, CAIRN_E_INVALID, "cairn_set_deadline: %g s is not > 0", seconds);
    }
    p->deadline = seconds;
    cairn_exit_call(p);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- who this is */

void cairn_move_peer(cairn_process *p, uint32_t k, uint32_t from)
{
    p->ranks[k] = p->ranks[from];
    p->ranks[from] = CAIRN_NO_RANK;
    p->self = p->self == from ? k : p->self;
    flow_of(p)->self = p->self;
}

void cairn_set_incarnation(cairn_process *p, uint32_t incarnation)
{
    if (incarnation != p->incarnation) { /* the frames of an open census will be dropped */
        flow_of(p)->census = (struct fc_census){0};
    }
    p->incarnation = incarnation;
    cairn_allowance_note_failure();
}

void cairn_set_started(cairn_process *p)
{
    p->started = cairn_monotonic();
}

uint32_t cairn_id(const cairn_process *p)
{
    return p->self;
}

uint32_t cairn_count(const cairn_process *p)
{
    return p->count;
}

uint32_t cairn_incarnation(const cairn_process *p)
{
    return p->incarnation;
}

const char *cairn_error_text(const cairn_process *p)
{
    return p->error.text;
}

/* ---------------------------------------------------------------- clocks */

void cairn_set_clock(cairn_process *p, uint64_t lamport, const uint64_t *vector)
{
    p->lamport = lamport;
    if (p->vector != NULL && vector != NULL) {
        memcpy(p->vector, vector, p->count * sizeof *p->vector);
    }
}

void cairn_forget_step(cairn_process *p)
{
    p->step = CAIRN_NO_STEP;
}

uint64_t cairn_lamport(const cairn_process *p)
{
    return p->lamport;
}

const uint64_t *cairn_vector(const cairn_process *p)
{
    return p->vector;
}

void cairn_event(cairn_process *p)
{
    cairn_event_labelled(p, NULL);
}

void cairn_event_labelled(cairn_process *p, const char *label)
{
    cairn_enter(p);
    p->lamport = cairn_lamport_local(p->lamport);
    if (p->vector != NULL) {
        cairn_vector_local(p->vector, p->count, p->self);
    }
    cairn_note(p, TRACE_LOCAL, 0, 0, cairn_is_traced(p) ? cairn_trace_label(p->trace, label) : 0);
    cairn_exit_call(p);
}
