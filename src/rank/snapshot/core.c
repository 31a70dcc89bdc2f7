/* The shell of the snapshot core (snapshot/chandy_lamport.h): it feeds the core events, and carries
 * out its output. Nothing that starts here calls back. Its result goes into a queue (results.c),
 * which is emptied between two events. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "rank/membership/launch_history.h"
#include "rank/runtime/tracing.h"

#include <inttypes.h>
#include <string.h>

uint64_t cairn_checkpoint_latest(const cairn_process *p)
{
    return cl_latest(p->checkpoint->core);
}

void cairn_checkpoint_skip(cairn_process *p, uint64_t number)
{
    cl_skip(p->checkpoint->core, number);
}

void cairn_set_newest(cairn_process *p, uint64_t number)
{
    p->checkpoint->stats.last = number;
    cairn_storage_committed(p, number);
    cairn_beat_set_snapshot(p, number);
}

static bool is_marker(const cl_message *message)
{
    return message->kind == CL_MSG_MARKER || message->kind == CL_MSG_LATE_MARKER;
}

static void count_message(checkpoint *own, const cl_message *message, bool is_sent)
{
    snapshot_traffic *traffic = &own->traffic[message->attempt % 2];

    if (message->attempt > traffic->attempt) {
        *traffic = (snapshot_traffic){.attempt = message->attempt};
    }
    if (message->attempt == traffic->attempt) {
        message_counts *counts = is_sent ? &traffic->sent : &traffic->received;

        ++*(is_marker(message) ? &counts->markers : &counts->others);
    }
}

/* ---------------------------------------------------------------- the core's output */

/* PART carries the subtree's entries, and COMPLETE has the attempt's level as its tag. */
static void send_message(cairn_process *p, uint32_t to, const cl_message *message)
{
    cairn_outgoing frame = {.kind = CAIRN_KIND_SNAPSHOT, .payload = message, .bytes = sizeof *message};
    cairn_pack part = {0};

    if (message->kind == CL_MSG_PART) {
        cairn_pack_bytes(&part, message, sizeof *message);
        cairn_gather_pack(&p->checkpoint->parts, &part);
        frame.payload = part.data;
        frame.bytes = part.bytes;
    } else if (message->kind == CL_MSG_COMPLETE) {
        frame.tag = cairn_level_of(p, message->attempt);
    }
    const cairn_status status = cairn_pack_ok(&part) ? cairn_send_frame(p, to, &frame) : CAIRN_E_NOMEM;

    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "sending a message of the snapshot protocol");
    }
    free(part.data);
    count_message(p->checkpoint, message, true);
}

/* Captured state and the program's files need not wait for other ranks any more. */
static void end_recording(cairn_process *p)
{
    if (p->checkpoint->captured != NULL) {
        cairn_captured_recorded(p);
    }
    if (p->checkpoint->files != NULL) {
        p->checkpoint->files->release();
    }
}

static const char *describe_reason(cl_reason reason)
{
    switch (reason) {
    case CL_REASON_HELD:
        return "a rank needed a message that was sent after the sender's cut";
    case CL_REASON_FINISHED:
        return "a rank will reach no more safe points";
    case CL_REASON_FAILED:
        return "a rank has refused it, or a part or the commit record could not be written";
    case CL_REASON_NO_SPACE:
        return "the disk is full";
    case CL_REASON_REPLACED:
        return "the next attempt aims at an earlier step";
    case CL_REASON_LOST:
        return "a rank is lost; it may still have been committed";
    case CL_REASON_SUPERSEDED:
        return "a later attempt has overtaken it";
    case CL_REASON_NONE:
        break;
    }
    return "no reason is known";
}

static void note_abandoned(cairn_process *p, uint64_t attempt, cl_reason reason)
{
    checkpoint *own = p->checkpoint;
    const bool failed = reason == CL_REASON_FAILED || reason == CL_REASON_NO_SPACE;
    const bool shared = cairn_level_of(p, attempt) == CAIRN_LEVEL_SHARED;

    if (p->self == COORDINATOR) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "snapshot %" PRIu64 " is abandoned: %s", attempt, describe_reason(reason));
    }
    end_recording(p);
    if (own->cut != NULL && own->cut->head.number == attempt) {
        cairn_cut_forget(p);
    }
    cairn_channels_release_held(p, CAIRN_ANY, cairn_tentative_holds);
    if (reason == CL_REASON_REPLACED) {
        return;
    }
    own->stats.attempts++;
    own->stats.abandoned++;
    own->stats.failed += failed;
    cairn_supply_ended(p, attempt, false, reason == CL_REASON_NO_SPACE);
    cairn_snapshot_ended(p, false, failed, attempt);
    if (failed && p->self == COORDINATOR && own->retries == 0) { /* a temporary refusal is no miss */
        cairn_launch_history_missed(attempt, cairn_level_of(p, attempt), reason == CL_REASON_NO_SPACE);
    }
    if (reason != CL_REASON_LOST && shared) {
        cairn_part_remove(&p->writer, attempt);
    }
    if (reason == CL_REASON_NO_SPACE && shared && p->self == COORDINATOR) {
        cairn_commit_free_space(p, attempt);
    }
}

static void tell_supervisor(const cairn_process *p, const cut *c)
{
    static const char *const places[CAIRN_LEVELS] = {
        [CAIRN_LEVEL_SHARED] = "in DIR", [CAIRN_LEVEL_LOCAL] = "on the hosts", [CAIRN_LEVEL_MEMORY] = "in memory"};
    const checkpoint *own = p->checkpoint;

    if (p->self == COORDINATOR) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT,
                    "snapshot %" PRIu64 " is committed %s, %.3f s after its cut: %" PRIu64 " bytes are stored, %" PRIu64
                    " bytes of memory had no copy; ranks waited up to %.3f s",
                    c->head.number, places[cairn_level_of(p, c->head.number)], own->stats.latency,
                    own->parts.totals.bytes, own->parts.totals.lent_bytes, own->parts.totals.blocked);
        cairn_launch_history_paused(own->parts.totals.blocked);
        if (cairn_level_of(p, c->head.number) != CAIRN_LEVEL_MEMORY) {
            cairn_launch_history_wrote(own->parts.totals.bytes);
        }
        cairn_launch_history_committed((beat_commits){.duration = own->stats.latency,
                                                      .number = c->head.number,
                                                      .steps = c->head.step + 1,
                                                      .level = cairn_level_of(p, c->head.number)},
                                       own->stats.blocked_total);
    }
}

static void note_committed(cairn_process *p, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;

    own->stats.attempts++;
    own->stats.committed++;
    own->absence.abandoned = 0;
    cairn_supply_ended(p, attempt, true, false);
    own->last_traffic = own->traffic[attempt % 2];
    cairn_set_newest(p, attempt);
    cairn_note(p, TRACE_COMMIT, 0, 0, attempt);
    if (own->cut != NULL && own->cut->head.number == attempt) {
        own->stats.latency = cairn_pace_committed(p, own->cut);
        tell_supervisor(p, own->cut);
        if (p->recover && !own->cut->writing && !own->cut->dead) {
            cairn_cut_keep_current(p);
            cairn_prepare_cuts(p);
        } else {
            cairn_cut_forget(p);
        }
    }
    if (cairn_level_of(p, attempt) == CAIRN_LEVEL_LOCAL) {
        own->level.local = attempt;
        cairn_flush_committed(p, attempt);
    }
    p->hooks->committed(p, attempt);
    cairn_snapshot_ended(p, true, false, attempt);
}

static void record(cairn_process *p, const cl_output *out)
{
    end_recording(p);
    cairn_cut_forget(p);
    if (cairn_tentative_is_final(p)) {
        cairn_tentative_adopt(p, out->attempt);
    } else {
        cairn_record(p, out->attempt, out->cut_step);
    }
    cairn_channels_release_held(p, CAIRN_ANY, cairn_tentative_holds);
    for (const cl_channel *c = cl_open_channels(p->checkpoint->core); c != NULL; c = c->next_open) {
        send_message(p, c->peer, &out->marker);
    }
}

static void complete(cairn_process *p, uint64_t attempt)
{
    cut *c = p->checkpoint->cut;

    end_recording(p);
    if (c != NULL) {
        cairn_tentative_complete(p, c);
        c->complete = true;
    } else {
        cairn_result_put(p, RESULT_PART, attempt, false);
    }
}

static void begin_commit(cairn_process *p, uint64_t attempt, uint64_t cut_step)
{
    const cairn_level level = cairn_level_of(p, attempt);

    if (cairn_tentative_is_final(p) && !cairn_tentative_commits(p, &cut_step)) {
        cairn_result_put(p, RESULT_COMMIT, attempt, false);
        return;
    }
    if (p->checkpoint->parts.totals.checksum != 0) {
        cairn_broken("snapshot %" PRIu64 " is no consistent cut: the ranks have not received what they had sent",
                     attempt);
    }
    if (level == CAIRN_LEVEL_SHARED) {
        cairn_commit_begin(p, attempt, cut_step);
        return;
    }
    if (level == CAIRN_LEVEL_LOCAL) {
        cairn_flush_prepare(p, attempt, cut_step);
    }
    cairn_levels_commit(p, attempt, cut_step);
}

static void step(cairn_process *p, const cl_event *event)
{
    checkpoint *own = p->checkpoint;
    cl_output out;

    cl_step(own->core, event, &out);
    CAIRN_CHECK_CORE(cl_check, own->core);
    cairn_set_active(p, !cl_idle(own->core) || cairn_tentative_is_active(p));
    for (uint32_t i = 0; i < out.early_count; i++) {
        send_message(p, out.sends[i].to, &out.sends[i].message);
    }
    if (out.committed) {
        note_committed(p, out.ended);
    } else if (out.ended != 0) {
        note_abandoned(p, out.ended, out.reason);
    }
    if (out.record) {
        record(p, &out);
    }
    for (uint32_t i = out.early_count; i < out.send_count; i++) {
        send_message(p, out.sends[i].to, &out.sends[i].message);
    }
    if (out.complete) {
        complete(p, out.attempt);
    }
    if (out.commit) {
        begin_commit(p, out.attempt, out.cut_step);
    }
}

/* ---------------------------------------------------------------- the core's events */

/* The coordinator must hear of a lost copy before the attempt fails, to repeat it at once. */
static void end_part(cairn_process *p, core_result result)
{
    const cut *c = p->checkpoint->cut;

    if (!result.done && c != NULL && c->head.number == result.number && c->copy != NULL &&
        cairn_copy_get_status(c->copy).is_lost) {
        cairn_notice_refuse(p, result.number, REFUSAL_LOST_COPY);
    }
    step(p, &(cl_event){.kind = result.done ? CL_PART_DURABLE : CL_FAILED, .attempt = result.number});
}

void cairn_checkpoint_settle(cairn_process *p)
{
    core_result r;

    while (cairn_result_take(p, &r)) {
        switch (r.kind) {
        case RESULT_PART:
            end_part(p, r);
            break;
        case RESULT_COMMIT:
            step(p, &(cl_event){.kind = r.done ? CL_COMMIT_DURABLE : CL_FAILED, .attempt = r.number});
            break;
        case RESULT_NO_SPACE:
            step(p, &(cl_event){.kind = CL_NO_SPACE, .attempt = r.number});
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
    step(p, &(cl_event){.kind = kind, .step = step_or_attempt, .attempt = step_or_attempt});
    cairn_checkpoint_settle(p);
}

void cairn_checkpoint_frame(cairn_process *p, const cairn_frame *frame)
{
    checkpoint *own = p->checkpoint;
    cl_event event = {.kind = CL_MESSAGE, .peer = frame->from};
    cl_message *message = &event.message;
    const size_t bytes = (size_t)frame->envelope->bytes;

    if (bytes < sizeof *message || own->core == NULL) {
        return;
    }
    memcpy(message, frame->payload, sizeof *message);
    if (message->kind >= NOTICE_PREPARE) {
        cairn_notice_take(p, frame);
        return;
    }
    count_message(own, message, false);
    if (is_marker(message)) {
        cairn_note(p, TRACE_MARKER, frame->from, 0, message->attempt);
        event.channel = cairn_channel_snapshot(p, frame->from);
        cairn_tentative_superseded(p, frame->from);
    } else if (message->kind == CL_MSG_COMPLETE) {
        cairn_levels_told(p, message->attempt, frame->envelope->tag);
    } else if (message->kind == CL_MSG_PART) {
        cairn_gather_child(p, &own->parts, message->attempt, frame->from,
                           (const char *)frame->payload + sizeof *message, bytes - sizeof *message);
    } else if (message->kind == CL_MSG_REQUEST && p->self == COORDINATOR) {
        message->attempt = cairn_levels_requested(p, message->attempt);
    }
    step(p, &event);
    cairn_checkpoint_settle(p);
}

/* Results wait, because nothing may be recorded in the middle of a send. */
void cairn_checkpoint_sends(cairn_process *p, uint32_t to)
{
    step(p, &(cl_event){.kind = CL_SEND, .peer = to, .channel = cairn_channel_snapshot(p, to)});
    cairn_tentative_sends(p, to);
}

void cairn_checkpoint_arrives(cairn_process *p, uint32_t from, bool *hold, bool *in_cut)
{
    const cl_channel *channel = cairn_channel_snapshot(p, from);

    *hold = cl_holds(p->checkpoint->core, channel) || cairn_tentative_is_ahead(p, from);
    *in_cut = cl_recording(p->checkpoint->core, channel) || cairn_tentative_is_recording(p, from);
}

void cairn_checkpoint_keeps(cairn_process *p, node *n)
{
    if (cl_recording(p->checkpoint->core, cairn_channel_snapshot(p, n->from))) {
        cairn_cut_add(p, n);
    }
    if (cairn_tentative_is_recording(p, n->from)) {
        cairn_tentative_add(p, n);
    }
}

void cairn_checkpoint_waits_for_held(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    const uint64_t attempt = cl_attempt(own->core);

    if (!own->at_safepoint) {
        cairn_tentative_blocks(p);
        cairn_core_event(p, CL_HELD_WAIT, 0);
        if (attempt != 0 && cl_attempt(own->core) != attempt) {
            cairn_absence_abandoned(p, attempt);
        }
    }
}
