/* The shell of the snapshot core (snapshot/chandy_lamport.h): tells it what happens, and carries
 * out what it says. Nothing that is begun here calls back: its result is put into a queue
 * (results.c), which is worked off between two events. */
#include "process/snapshot/captured/parts.h"

#include "base/invariant.h"
#include "os/time.h"
#include "process/runtime/tracing.h"

#include <string.h>

/* No attempt has its number again that was met by anybody: its cut would be taken for the
 * other's. */
void cairn_core_begin(cairn_process *p, void *memory, uint64_t latest)
{
    p->checkpoint->core = cl_init(memory, p->count, p->self, COORDINATOR, NULL, NULL, latest);
}

uint64_t cairn_checkpoint_latest(const cairn_process *p)
{
    return cl_latest(p->checkpoint->core);
}

void cairn_checkpoint_skip(cairn_process *p, uint64_t number)
{
    uint64_t latest = cairn_checkpoint_latest(p);

    cairn_core_begin(p, p->checkpoint->core, latest > number ? latest : number);
}

void cairn_set_newest(cairn_process *p, uint64_t number)
{
    p->checkpoint->stats.last = number;
    cairn_beat_set_snapshot(p, number);
}

/* ---------------------------------------------------------------- what the core says */

/* To a process, or CAIRN_TO_ALL of them. vector: the cut's for a PART; NULL: the current one. The
 * frame's number is the newest snapshot that the sender knows to be committed. */
static void send_snapshot(cairn_process *p, uint32_t to, const uint64_t *vector, const void *payload, size_t bytes)
{
    const cairn_outgoing frame = {.kind = CAIRN_KIND_SNAPSHOT,
                                  .number = p->checkpoint->stats.last,
                                  .payload = payload,
                                  .bytes = bytes,
                                  .vector = vector};

    if (cairn_send_frame(p, to == CAIRN_TO_ALL ? CAIRN_TO_PROCESSES : to, &frame) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "sending a message of the snapshot protocol");
    }
}

static void note_end(cairn_process *p, const cl_output *out)
{
    checkpoint *own = p->checkpoint;

    if (out->discard && out->ended_reason != CL_REASON_SUPERSEDED && out->ended_reason != CL_REASON_REPLACED &&
        out->ended_reason != CL_REASON_NONE) {
        const bool failed = out->ended_reason == CL_REASON_FAILED || out->ended_reason == CL_REASON_NO_SPACE;
        const bool shared = cairn_level_of(p, out->ended) == CAIRN_LEVEL_SHARED;

        own->stats.attempts++;
        own->stats.abandoned++;
        own->stats.failed += failed;
        cairn_snapshot_ended(p, false, failed, out->ended);
        if (out->ended_reason != CL_REASON_LOST && shared) {
            cairn_part_remove(&p->writer, out->ended);
        }
        if (out->ended_reason == CL_REASON_NO_SPACE && shared && p->self == COORDINATOR) {
            cairn_commit_free_space(p, out->ended);
        }
    }
    if (out->committed) {
        own->stats.attempts++;
        own->stats.committed++;
        own->absence.abandoned = 0;
        cairn_set_newest(p, out->attempt);
        cairn_note(p, TRACE_COMMIT, 0, 0, out->attempt);
        if (own->cut != NULL && own->cut->head.number == out->attempt) {
            own->stats.latency = cairn_monotonic() - own->cut->recorded_at;
            if (p->recover && !own->cut->writing && !own->cut->dead) {
                cairn_cut_keep_current(p);
            } else {
                cairn_cut_forget(p);
            }
        }
        if (cairn_level_of(p, out->attempt) == CAIRN_LEVEL_LOCAL) {
            own->level.local = out->attempt;
            cairn_flush_committed(p, out->attempt);
        }
        p->hooks->committed(p, out->attempt);
        cairn_snapshot_ended(p, true, false, out->attempt);
    }
}

/* Before anything is recorded: a GO should not wait for this process's copying, and no control
 * message is part of a cut. */
static void send_all(cairn_process *p, const cl_output *out)
{
    checkpoint *own = p->checkpoint;

    for (uint32_t i = 0; i < out->send_count; i++) {
        const cl_send *s = &out->sends[i];

        if (s->message.kind == CL_MSG_PART && s->to != p->self) {
            char payload[sizeof(cl_message) + sizeof(part_report)];

            memcpy(payload, &s->message, sizeof s->message);
            memcpy(payload + sizeof s->message, &own->reports[p->self], sizeof(part_report));
            send_snapshot(p, s->to, own->cut == NULL ? NULL : own->cut->head.vector, payload, sizeof payload);
        } else {
            send_snapshot(p, s->to, NULL, &s->message, sizeof s->message);
        }
    }
}

static void begin_commit(cairn_process *p, uint64_t attempt, uint64_t cut_step)
{
    cairn_level level = cairn_level_of(p, attempt);

    if (level == CAIRN_LEVEL_SHARED) {
        cairn_commit_begin(p, attempt, cut_step);
        return;
    }
    if (level == CAIRN_LEVEL_LOCAL) {
        cairn_flush_prepare(p, attempt, cut_step);
    }
    cairn_levels_commit(p, attempt, cut_step);
}

static void end_recording(cairn_process *p)
{
    if (p->checkpoint->captured != NULL) {
        cairn_captured_recorded(p);
    }
}

/* For CL_DATA it returns hold and in_cut. */
static void step(cairn_process *p, const cl_event *event, bool *hold, bool *in_cut)
{
    checkpoint *own = p->checkpoint;
    cl_output out;

    cl_step(own->core, event, &out);
    CAIRN_CHECK_CORE(cl_check, own->core);
    cairn_set_active(p, !cl_idle(own->core));
    if (hold != NULL) {
        *hold = out.hold;
        *in_cut = out.in_cut;
    }
    if (out.discard || out.record) {
        end_recording(p);
    }
    if (out.discard && own->cut != NULL && own->cut->head.number == out.ended) {
        cairn_cut_forget(p);
    }
    send_all(p, &out);
    if (out.record) {
        cairn_cut_forget(p);
        cairn_record(p, out.attempt, out.cut_step);
    }
    if (out.release) {
        cairn_channels_release_held(p);
    }
    if (out.send_markers) {
        cl_message marker = {.kind = CL_MSG_MARKER, .attempt = out.attempt, .step = out.cut_step};

        send_snapshot(p, CAIRN_TO_ALL, NULL, &marker, sizeof marker);
    }
    if (out.complete) {
        end_recording(p);
    }
    if (out.complete && own->cut != NULL) {
        own->cut->complete = true;
    }
    note_end(p, &out);
    if (out.commit) {
        begin_commit(p, out.attempt, out.cut_step);
    }
    if (out.complete && own->cut == NULL) {
        cairn_result_put(p, RESULT_PART, out.attempt, false);
    }
}

/* ---------------------------------------------------------------- what the core is told */

static void step_result(cairn_process *p, cl_event_kind kind, uint64_t attempt)
{
    const cl_event event = {.kind = kind, .attempt = attempt};

    step(p, &event, NULL, NULL);
}

void cairn_checkpoint_settle(cairn_process *p)
{
    core_result r;

    while (cairn_result_take(p, &r)) {
        switch (r.kind) {
        case RESULT_PART:
            step_result(p, r.done ? CL_PART_DURABLE : CL_FAILED, r.number);
            break;
        case RESULT_COMMIT:
            step_result(p, r.done ? CL_COMMIT_DURABLE : CL_FAILED, r.number);
            break;
        case RESULT_NO_SPACE:
            step_result(p, CL_NO_SPACE, r.number);
            break;
        case RESULT_FLUSH:
            cairn_flush_ended(p, r.number, r.done);
            break;
        case RESULT_UNDECIDED:
            cairn_flush_undecided(p);
            break;
        }
    }
}

void cairn_core_event(cairn_process *p, cl_event_kind kind, uint64_t step_or_attempt)
{
    cl_event event = {.kind = kind, .step = step_or_attempt, .attempt = step_or_attempt};

    step(p, &event, NULL, NULL);
    cairn_checkpoint_settle(p);
}

/* A rank that is told to record initiates the same attempt, as the core allows. Otherwise it records
 * at the marker. */
static void take_notice(cairn_process *p, uint32_t from, const cl_message *notice)
{
    const checkpoint *own = p->checkpoint;

    if (notice->kind != NOTICE_RECORD) {
        cairn_notice_take(p, from, notice);
    } else if (own->can_snapshot && cl_idle(own->core) && cl_seen(own->core) &&
               cl_latest(own->core) + 1 == notice->attempt) {
        cairn_core_event(p, CL_INITIATE, 0);
    }
}

/* Another rank's marker of the next attempt may overtake the coordinator's COMMITTED. The cut would
 * be discarded as superseded then, although it is the one to roll back to. */
static void learn_of_commit(cairn_process *p, uint64_t committed)
{
    const cl_event event = {
        .kind = CL_MESSAGE, .peer = COORDINATOR, .message = {.kind = CL_MSG_COMMITTED, .attempt = committed}};

    if (committed != 0 && committed == cl_attempt(p->checkpoint->core)) {
        step(p, &event, NULL, NULL);
    }
}

void cairn_checkpoint_frame(cairn_process *p, const cairn_frame *frame)
{
    checkpoint *own = p->checkpoint;
    cl_event event = {.kind = CL_MESSAGE, .peer = frame->from};
    size_t bytes = (size_t)frame->envelope->bytes;

    if (bytes < sizeof event.message) {
        return;
    }
    memcpy(&event.message, frame->payload, sizeof event.message);
    learn_of_commit(p, frame->envelope->sequence);
    if (own->captured != NULL && event.message.kind >= NOTICE_PREPARE) {
        cairn_notice_take_cause(p, frame, event.message.attempt);
        take_notice(p, frame->from, &event.message);
        return;
    }
    if (event.message.kind == CL_MSG_MARKER) {
        cairn_note(p, TRACE_MARKER, frame->from, 0, event.message.attempt);
    }
    if (event.message.kind == CL_MSG_PART && bytes >= sizeof event.message + sizeof(part_report)) {
        memcpy(&own->reports[frame->from], (const char *)frame->payload + sizeof event.message, sizeof(part_report));
        if (p->vector != NULL && frame->vector != NULL) {
            memcpy(own->report_vectors + (size_t)frame->from * p->count, frame->vector, p->count * sizeof(uint64_t));
        }
    }
    step(p, &event, NULL, NULL);
    cairn_checkpoint_settle(p);
}

void cairn_checkpoint_arrives(cairn_process *p, uint32_t from, bool *hold, bool *in_cut)
{
    cl_event event = {.kind = CL_DATA, .peer = from};

    /* Results wait: the message is in no mailbox yet, so nothing may be recorded now. */
    step(p, &event, hold, in_cut);
}

void cairn_checkpoint_waits_for_held(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    const uint64_t attempt = cl_attempt(own->core);

    if (!own->at_safepoint) {
        cairn_core_event(p, CL_HELD_WAIT, 0);
        if (attempt != 0 && cl_attempt(own->core) != attempt) {
            cairn_absence_abandoned(p, attempt);
        }
    }
}
