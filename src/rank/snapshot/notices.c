/* What ranks tell each other beside the snapshot protocol. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define LEAD_SECONDS        0.5 /* before a snapshot, to prepare its arena */
#define PREPARED_PER_SECOND 5e8 /* bytes, a careful guess */
#define PREPARED_LEADS      4.0 /* an arena waits this long for its snapshot */
#define LOSSES_MAX          4   /* each doubles the snapshots that go without a copy */

double cairn_notice_lead(const cairn_process *p)
{
    return LEAD_SECONDS + ((double)cairn_copied_bytes(p) / PREPARED_PER_SECOND);
}

typedef struct pruned_task {
    cairn_task base; /* first */
    uint64_t oldest;
} pruned_task;

static void call_pruned(cairn_process *p, cairn_task *base)
{
    const struct captured *own = p->checkpoint->captured;

    own->hooks->pruned(own->context, ((const pruned_task *)base)->oldest);
}

/* Otherwise the owner hears of it with the next one. */
static void post_pruned(cairn_process *p, uint64_t oldest)
{
    pruned_task *t = p->writer.started && p->checkpoint->captured != NULL && !p->finishing ? malloc(sizeof *t) : NULL;

    if (t != NULL) {
        *t = (pruned_task){.base = {.work = call_pruned}, .oldest = oldest};
        cairn_writer_post(&p->writer, &t->base);
    }
}

static void send_notice(cairn_process *p, uint32_t to, const cl_message *notice, size_t bytes)
{
    const cairn_outgoing frame = {.kind = CAIRN_KIND_SNAPSHOT, .payload = notice, .bytes = bytes};

    if (cairn_send_frame(p, to, &frame) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "sending a message of the snapshot protocol");
    }
}

static void obey(cairn_process *p, const cl_message *notice)
{
    copying *own = &p->checkpoint->copying;

    if (notice->kind == NOTICE_PREPARE) {
        own->prepare_until = cairn_monotonic() + (PREPARED_LEADS * cairn_notice_lead(p));
        own->prepare_at = 0.0;
    } else if (notice->kind == NOTICE_PRUNED) {
        post_pruned(p, notice->attempt);
    } else if (notice->kind == NOTICE_LENDERS && notice->attempt > own->lending) {
        own->lending = notice->attempt;
    } else if (notice->kind == NOTICE_COPY_LOST) {
        own->uncopied_left = 1U << own->losses;
        own->losses += own->losses < LOSSES_MAX;
    }
}

void cairn_notice_send(cairn_process *p, notice_kind kind, uint64_t attempt)
{
    const cl_message notice = {.kind = kind, .attempt = attempt};

    obey(p, &notice);
    send_notice(p, CAIRN_SPREAD_PROCESSES, &notice, sizeof notice);
}

/* It precedes the rank's RECORDED, so the coordinator has it before it names the attempt's
 * level. */
void cairn_notice_lend(cairn_process *p, uint64_t attempt)
{
    copying *own = &p->checkpoint->copying;
    const spanning_tree tree = spanning_of(p->count);
    const cl_message notice = {.kind = NOTICE_LENDS, .attempt = attempt};

    if (own->is_off || attempt <= own->lending_told) {
        return;
    }
    own->lending_told = attempt;
    if (p->self == COORDINATOR) {
        cairn_notice_send(p, NOTICE_LENDERS, attempt);
        cairn_levels_heed_lenders(p);
    } else {
        send_notice(p, spanning_parent(&tree, p->self), &notice, sizeof notice);
    }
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
    if (all->captured != NULL && all->captured->hooks->refused != NULL) {
        all->captured->hooks->refused(all->captured->context, &refused);
    }
}

static const char *describe_refusal(refusal_kind kind)
{
    if (kind == REFUSAL_LOST_COPY) {
        return "because the kernel has taken the memory of its copy";
    }
    return kind != REFUSAL_LASTING ? "for a passing reason" : "for a lasting reason";
}

/* A rank passes on only a refusal that is worse than those before it. That precedes its RECORDED
 * or ABANDON, so the coordinator has the worst one before the attempt fails. */
static void take_refusal(cairn_process *p, const refusal_notice *message)
{
    checkpoint *own = p->checkpoint;
    const spanning_tree tree = spanning_of(p->count);
    const refusal heard = {.attempt = message->notice.attempt,
                           .kind = message->notice.reason < REFUSAL_LASTING ? message->notice.reason : REFUSAL_LASTING,
                           .rank = message->rank,
                           .has_cause = message->has_cause != 0};

    if (p->self == COORDINATOR && heard.has_cause) {
        report_cause(p, message);
    }
    if (!is_worse(heard, own->refused)) {
        return;
    }
    own->refused = heard;
    memcpy(own->refused.cause, message->cause.text, sizeof own->refused.cause - 1);
    if (p->self == COORDINATOR) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "rank %" PRIu32 " refuses snapshot %" PRIu64 " %s%s%.*s", heard.rank, heard.attempt,
                    describe_refusal(heard.kind), heard.has_cause ? ": " : "",
                    heard.has_cause ? (int)sizeof message->cause.text : 0, message->cause.text);
    }
    if (p->self != COORDINATOR) {
        send_notice(p, spanning_parent(&tree, p->self), &message->notice, sizeof *message);
    } else if (heard.kind == REFUSAL_LOST_COPY) {
        cairn_notice_send(p, NOTICE_COPY_LOST, heard.attempt);
    }
}

void cairn_notice_refuse(cairn_process *p, uint64_t attempt, refusal_kind reason)
{
    const struct captured *own = p->checkpoint->captured;
    const cairn_error *cause = own == NULL || own->hooks->cause == NULL ? NULL : own->hooks->cause(own->context);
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
    } else if (message.notice.kind == NOTICE_LENDS) {
        cairn_notice_lend(p, message.notice.attempt);
    } else {
        obey(p, &message.notice);
    }
}
