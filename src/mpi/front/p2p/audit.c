#include "mpi/front/p2p/audit.h"

#include "foundation/os/rank/site.h"
#include "mpi/front/claims.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/types.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EAGER_BYTES_MAX  65536 /* no transport of Open MPI buffers a longer message */
#define ALTERNATIVES_MAX 32    /* buffered messages that are examined for one wildcard receive */
#define ENVELOPE_BYTES   (MPI_MAX_OBJECT_NAME + 64)
#define ELEMENTS_BYTES   (sizeof(signature) + 32)

/* What this rank has exchanged with another one. */
typedef struct peer {
    bool was_sent_to;
    uint64_t sent, received; /* the newest audit_label.number in each direction */
} peer;

static peer *peers;
static bool is_finalizing; /* the program can post no more receives */
static uint64_t finalize_site;

static peer *peer_of(uint32_t rank)
{
    if (peers == NULL) {
        peers = memory_zeroed(back_size() * sizeof *peers);
    }
    return &peers[rank];
}

void audit_forget(void)
{
    is_finalizing = false;
    for (uint32_t i = 0; peers != NULL && i < back_size(); i++) {
        peers[i].sent = peers[i].received = 0;
    }
}

/* ---------------------------------------------------------------- the text of reports */

static finding_call call_of(const request *r)
{
    return (finding_call){.rank = back_rank(), .function = r->made_by, .site = cairn_site_pack(r->made_at)};
}

static finding_call send_of(uint32_t from, const audit_label *label)
{
    return (finding_call){.rank = from, .function = label->function, .site = label->site};
}

/* "tag 7 on MPI_COMM_WORLD". c NULL: this rank has freed the communicator. */
static const char *envelope_text(const communicator *c, int tag, char text[ENVELOPE_BYTES])
{
    char name[MPI_MAX_OBJECT_NAME];
    const char *const on = c != NULL ? finding_communicator(c, name) : "a freed communicator";

    if (tag == MPI_ANY_TAG) {
        (void)snprintf(text, ENVELOPE_BYTES, "any tag on %s", on);
    } else {
        (void)snprintf(text, ENVELOPE_BYTES, "tag %d on %s", tag, on);
    }
    return text;
}

/* "3 MPI_INT" */
static const char *elements_text(signature elements, char text[ELEMENTS_BYTES])
{
    (void)snprintf(text, ELEMENTS_BYTES, "%" PRIu64 " %s", elements.count, elements.name);
    return text;
}

/* ---------------------------------------------------------------- requests */

/* A blocking call returns before the program could change its buffer. */
static void claim_buffer(const request *r)
{
    claims_begin((claim){.owner = r,
                         .peer = r->peer,
                         .call = call_of(r),
                         .buffer = r->buffer,
                         .count = r->count,
                         .type = r->type,
                         .writes = r->kind == REQUEST_RECEIVE,
                         .is_final = r->kind == REQUEST_SEND && r->is_handed_out});
}

void audit_made(request *r)
{
    r->made_by = threads_call;
    r->made_at = cairn_site_caller(threads_caller);
    if (r->kind == REQUEST_RECEIVE && !r->persistent) {
        claim_buffer(r);
    }
}

static void add_label(request *r, signature elements)
{
    if (r->made_by == NULL) {
        audit_made(r);
    }
    r->label = memory_alloc(sizeof *r->label);
    *r->label = (audit_label){.signature = elements, .site = cairn_site_pack(r->made_at)};
    memcpy(r->label->function, r->made_by, strnlen(r->made_by, sizeof r->label->function - 1));
}

void audit_made_send(request *r, int64_t count, MPI_Datatype type)
{
    if (r->peer == MPI_PROC_NULL) {
        return;
    }
    add_label(r, signature_of(type, (uint64_t)count));
    if (!r->persistent && r->packed == NULL) {
        claim_buffer(r);
    }
    peer_of(r->on->members[r->peer])->was_sent_to = true;
    /* An empty message needs no buffer, so no MPI library makes its sender wait. */
    r->strict = !r->synchronous && !r->buffered && r->label->signature.bytes > 0;
}

bool audit_examines(int64_t count, MPI_Datatype type)
{
    return finding_checks_mpi() || (size_t)count * types_size(type) > EAGER_BYTES_MAX;
}

/* --watch deadlock does not change how sends complete. It numbers those with which Open MPI would block
 * while this rank cannot receive, so that two of them that cross can be recognised. */
void audit_made_blocking_send(request *r)
{
    if (finding_checks_mpi()) {
        audit_made_send(r, (int64_t)r->count, r->type);
    } else if (r->peer != MPI_PROC_NULL && !r->synchronous && !r->buffered && !threads_many &&
               match_posted(message_core) == 0 && audit_examines((int64_t)r->count, r->type)) {
        peer *to = peer_of(r->on->members[r->peer]);

        add_label(r, signature_of(r->type, r->count));
        r->label->number = ++to->sent;
        r->label->received = to->received;
    }
}

void audit_start(request *r)
{
    if (r->active && !request_is_void(r)) {
        const finding_call start = finding_this_call(threads_call);
        const finding_call made = call_of(r);

        finding_report("request-active", &start, &made,
                       "a persistent request is started again before a wait or a test has completed it");
        finding_end();
    }
    r->was_seen_complete = false;
    claim_buffer(r);
}

static void report_if_active(request *r)
{
    if (!r->is_handed_out || !r->active || r->was_seen_complete || request_is_void(r)) {
        return;
    }
    const finding_call made = call_of(r);
    char envelope[ENVELOPE_BYTES];
    char what[ENVELOPE_BYTES + 64] = "a request";

    if (r->kind == REQUEST_SCHEDULE) {
        (void)snprintf(what, sizeof what, "a collective call on %s", finding_communicator(r->on, envelope));
    } else if (r->peer == MPI_ANY_SOURCE) {
        (void)snprintf(what, sizeof what, "a receive from any rank with %s", envelope_text(r->on, r->tag, envelope));
    } else if (r->peer != MPI_PROC_NULL && window_with(r->context) == NULL) {
        (void)snprintf(what, sizeof what, "a %s rank %u with %s", r->kind == REQUEST_SEND ? "send to" : "receive from",
                       r->on->members[r->peer], envelope_text(r->on, r->tag, envelope));
    }
    finding_report("request-not-completed", &made, NULL,
                   "rank %u calls MPI_Finalize, but no wait or test has completed %s", back_rank(), what);
}

/* ---------------------------------------------------------------- messages */

/* The sender began its send before it had received this rank's last one, and this rank has completed
 * that one before it received the sender's. */
static void check_crossing(uint32_t from, const audit_label *label)
{
    peer *other = peer_of(from);

    other->received = label->number > other->received ? label->number : other->received;
    if (other->sent > label->received) {
        const finding_call own = finding_this_call(threads_call);
        const finding_call send = send_of(from, label);

        finding_warn("relies-on-buffering", &send, &own,
                     "ranks %u and %u both send more than %d KiB to the other before they receive. Cairn buffers "
                     "these messages, but Open MPI alone would deadlock",
                     back_rank(), from, EAGER_BYTES_MAX / 1024);
    }
}

static void report_misfit(const char *kind, const char *verb, const request *receive, const match_head *head,
                          const audit_label *label)
{
    const finding_call own = call_of(receive);
    const finding_call send = send_of(head->from, label);
    char expected[ELEMENTS_BYTES];
    char sent[ELEMENTS_BYTES];
    char envelope[ENVELOPE_BYTES];

    finding_report(kind, &own, &send, "a receive of %s by rank %u %s a message of %s from rank %u with %s",
                   elements_text(signature_of(receive->type, receive->count), expected), own.rank, verb,
                   elements_text(label->signature, sent), send.rank,
                   envelope_text(receive->on, (int)head->tag, envelope));
}

/* A snapshot may hold messages of a launch with another --watch. */
void audit_matched(const request *receive, const match_head *head, const audit_label *label)
{
    if (finding_watch == BACK_WATCH_DEADLOCK && label->number != 0) {
        check_crossing(head->from, label);
    } else if (finding_checks_mpi() && !signature_fits(&label->signature, receive->type, receive->count)) {
        const bool is_too_long = label->signature.bytes > receive->count * types_size(receive->type);

        report_misfit(is_too_long ? "message-too-long" : "type-mismatch", "matches", receive, head, label);
    }
}

/* MPI has no order among the messages of different ranks, so the receive could have matched the first
 * buffered one of any other rank. That is a mistake only if it does not fit. */
void audit_alternatives(const request *receive, uint32_t from)
{
    match_envelope envelope = receive->receive.envelope;
    const match_message *at = match_first(message_core);

    for (int i = 0; i < ALTERNATIVES_MAX && at != NULL; i++, at = at->next) {
        const audit_label *label = ((const message *)(const void *)at)->label;

        envelope.from = at->head.from;
        if (label != NULL && at->head.from != from && match_fits(&envelope, &at->head) &&
            match_probe(message_core, &envelope) == at &&
            !signature_fits(&label->signature, receive->type, receive->count)) {
            report_misfit("message-race", "from MPI_ANY_SOURCE could also have matched", receive, &at->head, label);
        }
    }
}

/* Odd contexts are those of collective calls. */
void audit_kept(const message *m)
{
    const match_head *head = &m->match.head;

    if (!is_finalizing || head->context % 2 != 0) {
        return;
    }
    const finding_call own = {.rank = back_rank(), .function = "MPI_Finalize", .site = finalize_site};
    const finding_call send =
        m->label != NULL ? send_of(head->from, m->label) : (finding_call){head->from, "a send", 0};
    char elements[ELEMENTS_BYTES];
    char envelope[ENVELOPE_BYTES];

    finding_report(
        "message-not-received", &send, &own, "rank %u never receives a message of %s from rank %u with %s", own.rank,
        elements_text(m->label != NULL ? m->label->signature : (signature){.count = m->bytes, .name = "bytes"},
                      elements),
        head->from, envelope_text(communicator_with(head->context), (int)head->tag, envelope));
    message_acknowledge(head); /* its sender need not deadlock as well */
}

/* ---------------------------------------------------------------- MPI_Finalize */

/* Returns once every message to this rank has arrived. Each rank sends a last message on the channels that
 * it has used, and learns by a reduction how many it gets. One of them is its own, for which a receive is
 * posted throughout: so the rank takes all messages in, and those without a receive are reported. */
static void flush_channels(communicator *world)
{
    const int tag = 1; /* all others in this context are higher */
    int *sends = memory_alloc((size_t)world->size * sizeof *sends);
    int expected = 0;
    request *first = request_new(REQUEST_RECEIVE, world, NULL, 0, MPI_BYTE, MPI_ANY_SOURCE, tag);
    schedule *s = schedule_new(world);

    first->context++;
    request_start(first);
    for (int i = 0; i < world->size; i++) {
        sends[i] = peer_of((uint32_t)i)->was_sent_to || i == world->rank;
    }
    collective_reduce_scatter(s, sends, &(pieces){.buffer = &expected, .type = MPI_INT, .count = 1}, MPI_SUM);
    (void)schedule_do(s, "MPI_Finalize");
    for (int i = 0; i < world->size; i++) {
        if (sends[i] != 0) {
            message_post((uint32_t)i, world->context + 1, (uint32_t)tag, NULL, 0);
        }
    }
    free(sends);
    request_wait(first);
    request_free(first);
    while (--expected > 0) {
        (void)message_receive_now(world, world->context + 1, NULL, 0, MPI_BYTE, MPI_ANY_SOURCE, tag, MPI_STATUS_IGNORE);
    }
}

void audit_finalize(void)
{
    ENTER_AS("MPI_Finalize");
    const finding_call own = finding_this_call("MPI_Finalize");

    request_visit_all(report_if_active);
    if (message_claims() > 0) {
        finding_report("message-not-received", &own, NULL,
                       "rank %u never receives a message that MPI_Mprobe has matched", own.rank);
    }
    is_finalizing = true;
    finalize_site = own.site;
    for (const match_message *at = match_first(message_core); at != NULL; at = at->next) {
        audit_kept((const message *)(const void *)at);
    }
    flush_channels(communicator_of(MPI_COMM_WORLD, "MPI_Finalize"));
}
