/* What ranks with captured state tell each other, and the work that this gives the writer. */
#include "process/snapshot/captured/parts.h"

#include "os/time.h"

#include <stdlib.h>
#include <string.h>

#define MAINTAIN_SECONDS    0.5
#define LEAD_SECONDS        0.5 /* before a snapshot, to prepare its arena */
#define PREPARED_PER_SECOND 5e8 /* bytes, a careful guess */

size_t cairn_captured_expect(struct captured *own, size_t estimate)
{
    size_t bytes = own->last_bytes;

    if (estimate != 0 && own->last_estimate == 0) {
        bytes = estimate;
    } else if (estimate != 0) { /* it is taken to be off by as much as the last one was */
        bytes = estimate + bytes > own->last_estimate ? estimate + bytes - own->last_estimate : estimate;
    }
    own->expected = bytes + (bytes / 64);
    return own->expected;
}

static double lead_seconds(const struct captured *own)
{
    return LEAD_SECONDS + ((double)own->expected / PREPARED_PER_SECOND);
}

/* ---------------------------------------------------------------- the writer's tasks */

typedef struct number_task {
    cairn_task base; /* first */
    uint64_t number;
} number_task;

static bool post(cairn_process *p, cairn_task base, uint64_t number)
{
    number_task *t = p->writer.started ? malloc(sizeof *t) : NULL;

    if (t == NULL) {
        return false;
    }
    *t = (number_task){.base = base, .number = number};
    cairn_writer_post(&p->writer, &t->base);
    return true;
}

static void call_pruned(cairn_process *p, cairn_task *base)
{
    const struct captured *own = p->checkpoint->captured;

    own->hooks->pruned(own->context, ((const number_task *)base)->number);
}

static void maintain(cairn_process *p, cairn_task *base)
{
    cairn_stock_maintain(&p->checkpoint->captured->stock, (size_t)((const number_task *)base)->number);
}

static void maintained(cairn_process *p, cairn_task *base)
{
    (void)base;
    p->checkpoint->captured->maintaining = false;
}

/* ---------------------------------------------------------------- notices */

static void note_refusal(struct captured *own, refusal heard)
{
    if (heard.attempt > own->refused.attempt ||
        (heard.attempt == own->refused.attempt && heard.kind > own->refused.kind)) {
        own->refused = heard;
    }
}

void cairn_notice_take(cairn_process *p, uint32_t from, const cl_message *notice)
{
    struct captured *own = p->checkpoint->captured;

    if (notice->kind == NOTICE_PREPARE) {
        own->prepare_until = cairn_monotonic() + (4.0 * lead_seconds(own));
        own->maintain_at = 0.0;
    } else if (notice->kind == NOTICE_REFUSED) {
        const refusal_kind kind = notice->reason == REFUSAL_TEMPORARY ? REFUSAL_TEMPORARY : REFUSAL_LASTING;

        note_refusal(own, (refusal){.attempt = notice->attempt, .kind = kind, .rank = from});
    } else if (notice->kind == NOTICE_PRUNED && !p->finishing) {
        (void)post(p, (cairn_task){.work = call_pruned}, notice->attempt); /* else with the next one */
    }
}

static void send_notice(cairn_process *p, uint32_t to, const cl_message *notice, size_t bytes)
{
    const cairn_outgoing frame = {.kind = CAIRN_KIND_SNAPSHOT, .payload = notice, .bytes = bytes};

    if (p->self == COORDINATOR) {
        cairn_notice_take(p, p->self, notice);
    }
    if (cairn_send_frame(p, to, &frame) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "sending a message of the snapshot protocol");
    }
}

void cairn_notice_send(cairn_process *p, notice_kind kind, uint64_t attempt)
{
    send_notice(p, CAIRN_TO_PROCESSES, &(cl_message){.kind = kind, .attempt = attempt}, sizeof(cl_message));
}

typedef struct refusal_notice {
    cl_message notice;
    cairn_error cause;
} refusal_notice;

static void pass_cause(cairn_process *p, cairn_refusal *refused)
{
    const checkpoint *all = p->checkpoint;

    refused->newest = all->stats.last;
    refused->is_last = all->stop_begun;
    refused->cause.text[sizeof refused->cause.text - 1] = '\0';
    if (all->captured->hooks->refused != NULL) {
        all->captured->hooks->refused(all->captured->context, refused);
    }
}

void cairn_notice_refuse(cairn_process *p, uint64_t attempt, refusal_kind reason)
{
    const struct captured *own = p->checkpoint->captured;
    const cairn_error *cause = own->hooks->cause == NULL ? NULL : own->hooks->cause(own->context);
    refusal_notice message = {.notice = {.kind = NOTICE_REFUSED, .reason = reason, .attempt = attempt}};

    if (cause != NULL) {
        message.cause = *cause;
    }
    if (cause != NULL && p->self == COORDINATOR) {
        pass_cause(p, &(cairn_refusal){.rank = p->self, .attempt = attempt, .cause = *cause});
    }
    send_notice(p, COORDINATOR, &message.notice, cause == NULL ? sizeof message.notice : sizeof message);
}

void cairn_notice_take_cause(cairn_process *p, const cairn_frame *frame, uint64_t attempt)
{
    cairn_refusal refused = {.rank = frame->from, .attempt = attempt};

    if (frame->envelope->bytes == sizeof(refusal_notice)) {
        memcpy(&refused.cause, (const char *)frame->payload + offsetof(refusal_notice, cause), sizeof refused.cause);
        pass_cause(p, &refused);
    }
}

void cairn_captured_drive(cairn_process *p, double now, double due)
{
    const checkpoint *all = p->checkpoint;
    struct captured *own = all->captured;

    if (!all->can_snapshot || p->finishing || p->stopped) {
        return;
    }
    if (due > own->announced && due > now && due - now < lead_seconds(own)) {
        own->announced = due;
        cairn_notice_send(p, NOTICE_PREPARE, 0);
    }
    if (own->maintaining || now < own->maintain_at) {
        return;
    }
    /* An arena that is in use comes back to the stock, so a second one is not prepared. */
    const bool in_use = all->cut != NULL || all->abandoned != NULL || own->loaded.data != NULL;
    const size_t estimate = own->hooks->estimate == NULL ? 0 : own->hooks->estimate(own->context);
    const size_t bytes = cairn_array_bytes(p) + cairn_captured_expect(own, estimate);

    atomic_store(&own->stock.preparing, now < own->prepare_until && !in_use);
    own->maintaining = post(p, (cairn_task){.work = maintain, .done = maintained}, bytes);
    own->maintain_at = now + MAINTAIN_SECONDS;
}
