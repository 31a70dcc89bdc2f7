/* What ranks with captured state tell each other, and the work that this gives the writer. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/os/time.h"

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
    cairn_next_arena_maintain(&p->checkpoint->captured->next, (size_t)((const number_task *)base)->number);
}

static void maintained(cairn_process *p, cairn_task *base)
{
    (void)base;
    p->checkpoint->captured->maintaining = false;
}

/* ---------------------------------------------------------------- notices */

static void send_notice(cairn_process *p, uint32_t to, const cl_message *notice, size_t bytes)
{
    const cairn_outgoing frame = {.kind = CAIRN_KIND_SNAPSHOT, .payload = notice, .bytes = bytes};

    if (cairn_send_frame(p, to, &frame) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "sending a message of the snapshot protocol");
    }
}

static void obey(cairn_process *p, const cl_message *notice)
{
    struct captured *own = p->checkpoint->captured;

    if (notice->kind == NOTICE_PREPARE) {
        own->prepare_until = cairn_monotonic() + (4.0 * lead_seconds(own));
        own->maintain_at = 0.0;
    } else if (notice->kind == NOTICE_PRUNED && !p->finishing) {
        (void)post(p, (cairn_task){.work = call_pruned}, notice->attempt); /* else with the next one */
    }
}

void cairn_notice_send(cairn_process *p, notice_kind kind, uint64_t attempt)
{
    const cl_message notice = {.kind = kind, .attempt = attempt};

    obey(p, &notice);
    send_notice(p, CAIRN_SPREAD_PROCESSES, &notice, sizeof notice);
}

typedef struct refusal_notice {
    cl_message notice;
    uint32_t rank, has_cause;
    cairn_error cause;
} refusal_notice;

static bool is_worse(refusal a, refusal b)
{
    if (a.attempt != b.attempt) {
        return a.attempt > b.attempt;
    }
    return a.kind != b.kind ? a.kind > b.kind : a.has_cause && !b.has_cause;
}

static void report_cause(cairn_process *p, const refusal_notice *message)
{
    const checkpoint *all = p->checkpoint;
    cairn_refusal refused = {.rank = message->rank,
                             .attempt = message->notice.attempt,
                             .newest = all->stats.last,
                             .is_last = all->stop_begun,
                             .cause = message->cause};

    refused.cause.text[sizeof refused.cause.text - 1] = '\0';
    if (all->captured->hooks->refused != NULL) {
        all->captured->hooks->refused(all->captured->context, &refused);
    }
}

/* A rank passes on only a refusal that is worse than those before it. That precedes its RECORDED,
 * so the coordinator has the worst one before the attempt fails. */
static void take_refusal(cairn_process *p, const refusal_notice *message)
{
    struct captured *own = p->checkpoint->captured;
    const spanning_tree tree = spanning_of(p->count);
    const refusal heard = {.attempt = message->notice.attempt,
                           .kind = message->notice.reason == REFUSAL_TEMPORARY ? REFUSAL_TEMPORARY : REFUSAL_LASTING,
                           .rank = message->rank,
                           .has_cause = message->has_cause != 0};

    if (p->self == COORDINATOR && heard.has_cause) {
        report_cause(p, message);
    }
    if (!is_worse(heard, own->refused)) {
        return;
    }
    own->refused = heard;
    if (p->self != COORDINATOR) {
        send_notice(p, spanning_parent(&tree, p->self), &message->notice, sizeof *message);
    }
}

void cairn_notice_refuse(cairn_process *p, uint64_t attempt, refusal_kind reason)
{
    const struct captured *own = p->checkpoint->captured;
    const cairn_error *cause = own->hooks->cause == NULL ? NULL : own->hooks->cause(own->context);
    refusal_notice message = {.notice = {.kind = NOTICE_REFUSED, .reason = reason, .attempt = attempt},
                              .rank = p->self,
                              .has_cause = cause != NULL};

    if (cause != NULL) {
        message.cause = *cause;
    }
    take_refusal(p, &message);
}

void cairn_notice_take(cairn_process *p, const cairn_frame *frame)
{
    const size_t bytes = (size_t)frame->envelope->bytes;
    refusal_notice message = {0};

    memcpy(&message, frame->payload, bytes < sizeof message ? bytes : sizeof message);
    if (message.notice.kind == NOTICE_REFUSED) {
        take_refusal(p, &message);
    } else {
        obey(p, &message.notice);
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
    /* An arena that is in use becomes the next one, so a second one is not prepared. */
    const bool in_use = all->cut != NULL || all->abandoned != NULL;
    const size_t estimate = own->hooks->estimate == NULL ? 0 : own->hooks->estimate(own->context);
    const size_t bytes = cairn_array_bytes(p) + cairn_captured_expect(own, estimate);

    atomic_store(&own->next.preparing, now < own->prepare_until && !in_use);
    own->maintaining = post(p, (cairn_task){.work = maintain, .done = maintained}, bytes);
    own->maintain_at = now + MAINTAIN_SECONDS;
}
