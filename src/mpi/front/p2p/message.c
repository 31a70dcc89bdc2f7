/* The way of a message: its word on the wire, the matching core, and the requests that wait for it.
 *
 * A channel carries 32 bits beside the bytes of a message. Most communicators and tags fit there:
 *
 *     MATCH_STAMPED (1 bit), context (11 bits), tag (20 bits)
 *
 * Others, and synchronous sends, have a head sent before them, a message of its own. So have long
 * ones, if the back cannot look at a message without copying it. The receiver answers a synchronous
 * send when a receive has got it. It takes a long message straight into the buffer that it is for.
 *
 * A message to a congested receiver is deferred (back.h). It is matched like any other, and its bytes
 * are fetched when a receive has got it. Heads and answers are never deferred.
 *
 * A long message of a derived datatype is packed and unpacked in pieces, by a copier that the back calls. */
#include "mpi/front/contents.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include "foundation/base/invariant.h"
#include "foundation/os/time.h"

#include <stdlib.h>
#include <string.h>

#define TAG_BITS           20
#define CONTEXT_BITS       11
#define WORD_TAG           (MATCH_STAMPED | ((1U << TAG_BITS) - 1)) /* context 0 has no stamped tags */
#define WORD_HEAD          0x80000000U                              /* a wire_head; its message follows */
#define WORD_BODY          0x80000001U
#define WORD_ANSWER        0x80000002U /* the number of a synchronous send that is received */
#define WORD_HEAD_DEFERRED 0x80000003U /* as WORD_HEAD; the message was deferred */
#define LONG_BYTES         32768       /* a copy costs more than a head */
#define PACKED_BYTES       1048576     /* a copy costs more than a look at its datatype */
#define STUCK_SECONDS      30

/* The first 16 bytes go in one cache line with their envelope, and are all if nobody waits for an
 * answer. */
typedef struct wire_head {
    uint32_t context, tag;
    uint64_t bytes;
    uint64_t answer;
} wire_head;

/* The head of a send that --watch examines. */
typedef struct labelled_head {
    wire_head head;
    audit_label label;
} labelled_head;

/* A receive whose bytes the back is still bringing. Several do so at once, and all end before the program goes on. */
typedef struct landing {
    struct landing *next;
    back_landing *bytes;
    cairn_copier *copier; /* or NULL */
    request *receive;
    match_head head;
} landing;

match *message_core;
static landing *landings, **landings_end = &landings;
static _Alignas(16) char slot[BACK_SHORT_BYTES];
static bool chooses;        /* this program has received from MPI_ANY_SOURCE, and is traced */
static unsigned claims;     /* messages of MPI_Mprobe that the program has not received */
static size_t strict_sends; /* that wait for an answer */
static bool was_stuck;      /* they have waited for STUCK_SECONDS, so all later ones are buffered */

/* ---------------------------------------------------------------- sending */

void message_acknowledge(const match_head *head)
{
    if (head->answer != 0) {
        back_post(head->from, WORD_ANSWER, &head->answer, sizeof head->answer);
    }
}

/* Whether both fit in a word. */
static bool has_word(uint32_t context, uint32_t tag)
{
    return message_is_short(context) && (tag & ~WORD_TAG) == 0;
}

/* The word of the message itself, after its head if it needs one. */
static uint32_t announce(uint32_t to, uint32_t context, uint32_t tag, uint64_t answer, size_t bytes, bool defers)
{
    const wire_head head = {.context = context, .tag = tag, .answer = answer, .bytes = bytes};

    if (answer == 0 && (bytes < LONG_BYTES || defers || back_is_zero_copy(to, bytes)) && has_word(context, tag)) {
        return context << TAG_BITS | tag;
    }
    back_post(to, defers ? WORD_HEAD_DEFERRED : WORD_HEAD, &head,
              answer != 0 ? sizeof head : offsetof(wire_head, answer));
    return WORD_BODY;
}

static uint32_t announce_labelled(const request *r, uint32_t to, uint64_t answer, size_t bytes, bool defers)
{
    const labelled_head labelled = {
        .head = {.context = r->context, .tag = (uint32_t)r->tag, .answer = answer, .bytes = bytes}, .label = *r->label};

    back_post(to, defers ? WORD_HEAD_DEFERRED : WORD_HEAD, &labelled, sizeof labelled);
    return WORD_BODY;
}

/* Whether a message of this size differs from what is in the request's buffer. */
static inline bool needs_packing(const request *r, size_t bytes)
{
    return r->flat == 0 && (bytes < PACKED_BYTES || !contents_is_array(r->type));
}

static __attribute__((noinline)) void start_any_send(request *r)
{
    const uint32_t to = r->on->members[r->peer];
    const void *data = r->buffer;
    size_t bytes = (r->flat != 0 ? r->flat : types_size(r->type)) * r->count;
    cairn_copier *copier = NULL;
    uint64_t answer = 0;
    uint32_t word;

    if (needs_packing(r, bytes)) {
        if (bytes > BACK_SHORT_BYTES && !r->is_local && back_takes_pieces(to, bytes)) {
            copier = types_copier(r->buffer, bytes, r->type, true);
        }
        data = r->packed = copier != NULL ? copier : types_pack(r->buffer, r->count, r->type, &bytes);
    }
    if (r->synchronous || (r->strict && !was_stuck && !back_needs_buffering())) {
        strict_sends += !r->synchronous;
        r->answered.to = to;
        answer = match_send_begins(message_core, &r->answered);
        r->open++;
        await_pending++;
    }
    const bool defers = !r->buffered && back_is_congested(to, bytes);

    word = r->label != NULL ? announce_labelled(r, to, answer, bytes, defers)
                            : announce(to, r->context, (uint32_t)r->tag, answer, bytes, defers);
    r->sending = copier != NULL ? back_send_pieces(to, word, copier, bytes, defers)
                 : defers       ? back_send_deferred(to, word, data, bytes)
                                : (r->is_local ? back_send_local : back_send_begin)(to, word, data, bytes);
    if (r->sending != NULL) {
        r->open++;
    } else if (r->packed != NULL) {
        free(r->packed);
        r->packed = NULL;
    }
}

/* Most sends are short, and complete at once. */
static inline bool try_send(uint32_t to, uint32_t context, uint32_t tag, const void *data, size_t bytes)
{
    return bytes <= BACK_SHORT_BYTES && has_word(context, tag) &&
           back_try_send(to, context << TAG_BITS | tag, data, bytes);
}

inline void message_start_send(request *r)
{
    const bool is_plain = r->flat != 0 && !r->synchronous && !r->strict && r->label == NULL && r->packed == NULL;

    if (!is_plain || !try_send(r->on->members[r->peer], r->context, (uint32_t)r->tag, r->buffer, r->flat * r->count)) {
        start_any_send(r);
    }
}

bool message_is_short(uint32_t context)
{
    return context >> CONTEXT_BITS == 0;
}

bool message_try_send(const communicator *c, uint32_t context, const void *data, int64_t count, MPI_Datatype type,
                      int to, int tag)
{
    const size_t flat = types_flat(type);

    return to != MPI_PROC_NULL && flat != 0 &&
           try_send(c->members[to], context, (uint32_t)tag, data, flat * (size_t)count);
}

void message_post(uint32_t to, uint32_t context, uint32_t tag, const void *data, size_t bytes)
{
    back_post(to, announce(to, context, tag, 0, bytes, false), data, bytes);
}

/* ---------------------------------------------------------------- receiving */

/* For `cairn trace check --races`. Only what comes after a receive from anybody could have been
 * there instead, so other programs pay nothing. */
static void note_match(const match_head *head, bool any_source, bool any_tag)
{
    if (any_source || chooses) {
        chooses = back_trace_match(&(back_match){.from = head->from,
                                                 .context = head->context,
                                                 .tag = head->tag,
                                                 .number = head->number,
                                                 .any_source = any_source,
                                                 .any_tag = any_tag});
    }
}

/* For `cairn trace check`, which names the program's messages that no receive has matched. */
static void note_unmatched(const match_head *head, bool is_unmatched)
{
    static bool is_traced = true;

    if (is_traced && head->context % 2 == 0) { /* the odd ones are of collectives */
        is_traced = back_trace_unmatched(
            &(back_match){.from = head->from, .context = head->context, .tag = head->tag, .number = head->number},
            is_unmatched);
    }
}

static inline void finish(request *r, const match_head *head)
{
    message_acknowledge(head);
    r->open--;
    if (r->of != NULL) {
        schedule_arrived(r);
    }
}

static inline void set_outcome(request *r, const match_head *head, size_t bytes, size_t capacity)
{
    r->bytes = bytes < capacity ? bytes : capacity;
    r->error = bytes > capacity ? MPI_ERR_TRUNCATE : MPI_SUCCESS;
    r->source = r->peer >= 0 ? r->peer : roster_rank(r->on->roster, head->from);
    r->got_tag = (int)head->tag;
    if (r->nonblocking) {
        message_got(r);
    }
    if (r->of == NULL) {
        note_match(head, r->peer == MPI_ANY_SOURCE, r->tag == MPI_ANY_TAG);
    }
}

/* The bytes of a message for the receive that it is for. data NULL: back_fetch is to get
 * those of `waiting`. The receive may be among the landings after this, unless those are deferred. */
static __attribute__((noinline)) void hand_over_any(request *r, const match_head *head, size_t bytes, const void *data,
                                                    const back_message *waiting)
{
    const size_t room = (r->flat != 0 ? r->flat : types_size(r->type)) * r->count;
    const size_t taken = bytes < room ? bytes : room;
    void *aside = NULL;
    cairn_copier *copier = NULL;
    back_landing *coming = NULL;

    if (data == NULL && (bytes > room || needs_packing(r, bytes))) {
        copier = back_takes_pieces(head->from, bytes) ? types_copier(r->buffer, taken, r->type, false) : NULL;
        if (copier == NULL) {
            data = aside = memory_alloc(bytes);
            back_fetch(waiting, aside);
        }
    }
    if (copier != NULL) {
        coming = back_fetch_pieces(waiting, copier);
        aside = coming == NULL ? copier : NULL;
    } else if (data == NULL && waiting->deferred == NULL) {
        coming = back_fetch_begin(waiting, r->buffer);
    } else if (data == NULL) {
        back_fetch(waiting, r->buffer);
    } else if (r->flat == 0) {
        types_unpack(data, taken, r->buffer, r->count, r->type);
    } else if (taken > 0) {
        memcpy(r->buffer, data, taken);
    }
    if (aside != NULL) {
        free(aside);
    }
    set_outcome(r, head, bytes, room);
    if (coming == NULL) {
        finish(r, head);
        return;
    }
    *landings_end = memory_alloc(sizeof **landings_end);
    **landings_end = (landing){.bytes = coming, .copier = copier, .receive = r, .head = *head};
    landings_end = &(*landings_end)->next;
}

static inline void hand_over(request *r, const match_head *head, size_t bytes, const void *data,
                             const back_message *waiting)
{
    if (data == NULL || bytes == 0 || bytes > r->flat * r->count) {
        hand_over_any(r, head, bytes, data, waiting);
        return;
    }
    memcpy(r->buffer, data, bytes);
    set_outcome(r, head, bytes, bytes);
    finish(r, head);
}

void message_keep(const match_head *head, const audit_label *label, size_t bytes, const void *data,
                  const back_message *waiting)
{
    back_deferred *deferred = data == NULL && back_may_defer() ? waiting->deferred : NULL;
    message *m = memory_alloc(sizeof *m + (deferred != NULL ? 0 : bytes));

    m->match.head = *head;
    m->bytes = bytes;
    m->deferred = deferred;
    m->label = label != NULL ? memcpy(memory_alloc(sizeof *label), label, sizeof *label) : NULL;
    m->buffered = waiting != NULL && deferred == NULL && !back_is_replaying();
    if (m->buffered) {
        back_count_buffered(head->from, bytes, true);
    }
    if (data != NULL) {
        memcpy(m->data, data, m->bytes);
    } else if (deferred == NULL) {
        back_fetch(waiting, m->data);
    }
    match_keep(message_core, &m->match);
    if (finding_checks_mpi()) {
        audit_kept(m);
    }
}

void message_answered(uint32_t from, uint64_t answer)
{
    match_send *send = match_answered(message_core, from, answer);

    if (send != NULL) {
        request *r = (request *)(void *)((char *)send - offsetof(request, answered));

        r->open--;
        await_pending--;
        strict_sends -= !r->synchronous;
    }
}

/* The number of an answer is never used again, so that of an unused request does no harm. */
void message_release(request *r)
{
    if (r->kind == REQUEST_SEND && r->strict && r->open > 0) {
        message_answered(r->answered.to, r->answered.answer);
    }
}

/* The deadlock detector cannot see a cycle through a rank that polls, or that waits outside MPI. */
static bool are_sends_stuck(void)
{
    static uint64_t next_answer;
    static size_t open;
    static double since;

    if (next_answer != match_next_answer(message_core) || open != strict_sends) {
        next_answer = match_next_answer(message_core);
        open = strict_sends;
        since = cairn_monotonic();
    }
    was_stuck = was_stuck || cairn_monotonic() - since > STUCK_SECONDS;
    return was_stuck;
}

bool message_release_sends(void)
{
    if (strict_sends == 0 || !(back_needs_buffering() || are_sends_stuck())) {
        return false;
    }
    waits_retract();
    request_visit_all(message_release);
    return true;
}

/* One-sided calls of another process. data NULL: still in the channel. */
static __attribute__((noinline)) void serve(window *w, uint32_t from, const void *data, const back_message *waiting)
{
    void *aside = NULL;

    if (data == NULL) {
        data = aside = memory_alloc(waiting->bytes);
        back_fetch(waiting, aside);
    }
    window_serve(w, from, data);
    free(aside);
}

static bool is_in_slot(const back_message *m)
{
    return m->bytes <= sizeof slot && m->deferred == NULL;
}

/* Matches a message that has come. */
static void take_in(back_message *m)
{
    match_head head = {.from = m->from,
                       .context = (m->word & ~WORD_TAG) >> TAG_BITS,
                       .tag = m->word & WORD_TAG,
                       .number = (uint32_t)m->number};
    const void *data;
    match_receive *receive;
    window *asked;
    wire_head wire = {0};
    audit_label copy;
    const audit_label *label = NULL;

    if (m->word == WORD_ANSWER) {
        uint64_t answer;

        memcpy(&answer, slot, sizeof answer);
        message_answered(m->from, answer);
        return;
    }
    if (m->word == WORD_HEAD || m->word == WORD_HEAD_DEFERRED) {
        memcpy(&wire, slot, m->bytes < sizeof wire ? m->bytes : sizeof wire);
        if (m->bytes == sizeof(labelled_head)) {
            label = memcpy(&copy, slot + offsetof(labelled_head, label), sizeof copy);
        }
        head = (match_head){.from = m->from,
                            .context = wire.context,
                            .tag = wire.tag,
                            .number = (uint32_t)m->number,
                            .answer = wire.answer};
        m->bytes = wire.bytes;
        if (m->bytes <= sizeof slot || m->word == WORD_HEAD_DEFERRED) {
            back_take_next(m->from, slot, sizeof slot, m);
        }
    }
    data = is_in_slot(m) ? slot : NULL;
    asked = head.tag == 0 && windows_open() ? window_with(head.context) : NULL;
    if (asked != NULL) {
        serve(asked, m->from, data, m);
        return;
    }
    receive = match_arrive(message_core, &head);
    if (receive != NULL) {
        await_pending--;
        if (label != NULL) {
            audit_matched((request *)(void *)receive, &head, label);
        }
        hand_over((request *)(void *)receive, &head, m->bytes, data, m);
    } else {
        message_keep(&head, label, m->bytes, data, m);
        note_unmatched(&head, true);
    }
    CAIRN_CHECK_CORE(match_check, message_core);
}

/* Other messages are taken in meanwhile, so that their handshakes overlap. */
static __attribute__((noinline)) void finish_landings(void)
{
    back_message m;

    while (landings != NULL) {
        landing *first = landings;

        if (back_fetch_await(first->bytes)) {
            landings = first->next;
            landings_end = landings == NULL ? &landings : landings_end;
            finish(first->receive, &first->head);
            free(first->copier);
            free(first);
        } else if (back_poll(BACK_ANY, slot, sizeof slot, &m)) {
            take_in(&m);
        }
    }
}

static inline void arrived(back_message *m)
{
    waits_handlers++;
    take_in(m);
    if (landings != NULL) {
        finish_landings();
    }
    waits_handlers--;
}

bool message_poll(uint32_t from)
{
    back_message m;

    if (!back_poll(from, slot, sizeof slot, &m)) {
        return false;
    }
    arrived(&m);
    return true;
}

inline back_outcome message_await(back_need *need)
{
    back_message m;

    if (strict_sends > 0 && need->from == BACK_ANY) { /* only a wait for one rank ends for message_release_sends */
        need->from = back_rank();
    }
    const back_outcome outcome = back_await(need, slot, sizeof slot, &m);

    if (outcome == BACK_MESSAGE) {
        arrived(&m);
    }
    return outcome;
}

static __attribute__((noinline)) void receive_kept(message *m, request *r)
{
    const back_message waiting = {.from = m->match.head.from, .bytes = m->bytes, .deferred = m->deferred};

    if (m->buffered) {
        back_count_buffered(waiting.from, m->bytes, false);
    }
    note_unmatched(&m->match.head, false);
    if (m->label != NULL) {
        audit_matched(r, &m->match.head, m->label);
        free(m->label);
    }
    if (finding_checks_mpi() && r->peer == MPI_ANY_SOURCE && r->made_by != NULL) {
        audit_alternatives(r, waiting.from);
    }
    hand_over(r, &m->match.head, m->bytes, m->deferred != NULL ? NULL : m->data, &waiting);
    free(m);
}

inline void message_start_receive(request *r)
{
    match_message *m;

    r->receive.envelope = (match_envelope){.from = r->peer == MPI_ANY_SOURCE ? MATCH_ANY : r->on->members[r->peer],
                                           .context = r->context,
                                           .tag = r->tag == MPI_ANY_TAG ? MATCH_ANY : (uint32_t)r->tag};
    r->open = 1;
    m = match_post(message_core, &r->receive);
    if (m != NULL) {
        receive_kept((message *)(void *)m, r);
    } else {
        await_pending++;
    }
}

bool message_cancel_receive(request *r)
{
    if (!match_cancel(message_core, &r->receive)) {
        return false;
    }
    r->open--;
    await_pending--;
    return true;
}

/* Nothing else can get the next message of this rank, and nothing that has come is for this receive. */
static bool is_next(const match_envelope *envelope)
{
    return envelope->from != MATCH_ANY && await_is_alone(0) && match_probe(message_core, envelope) == NULL;
}

/* As it nearly always is: the next message is the one. */
static bool fits(const back_message *m, uint32_t from, const back_target *target)
{
    return m->from == from && ((m->word ^ target->word) & target->mask) == 0 && m->bytes <= target->capacity;
}

int message_receive_now(communicator *c, uint32_t context, void *buffer, int64_t count, MPI_Datatype type, int from,
                        int tag, MPI_Status *status)
{
    const match_envelope envelope = {.from = from < 0 ? MATCH_ANY : c->members[from],
                                     .context = context,
                                     .tag = tag == MPI_ANY_TAG ? MATCH_ANY : (uint32_t)tag};
    const size_t flat = types_flat(type);
    const uint32_t tags = (1U << TAG_BITS) - 1;
    const uint32_t wanted = envelope.tag == MATCH_ANY ? 0 : envelope.tag;
    const bool next = flat != 0 && has_word(context, wanted) && is_next(&envelope);
    const back_target direct = {.word = context << TAG_BITS | wanted,
                                .mask = envelope.tag == MATCH_ANY ? ~tags : UINT32_MAX,
                                .data = buffer,
                                .capacity = flat * (size_t)count};
    back_message m;
    request *r;
    int error;

    if (next) {
        bool is_here;

        {
            const back_need need = {.from = envelope.from, .is_exclusive = true, .target = &direct};
            WAIT_FOR_PEER(context == c->context ? BLOCKED_RECEIVE : BLOCKED_COLLECTIVE, c, from, tag);

            is_here = back_await(&need, slot, sizeof slot, &m) == BACK_PLACED;
        }
        if (is_here || fits(&m, envelope.from, &direct)) {
            if (!is_here && !is_in_slot(&m)) {
                back_fetch(&m, buffer);
            } else if (!is_here && m.bytes > 0) {
                memcpy(buffer, slot, m.bytes);
            }
            if (status != MPI_STATUS_IGNORE) {
                status->MPI_SOURCE = from;
                status->MPI_TAG = (int)(m.word & WORD_TAG);
                status_set(status, m.bytes, false);
            }
            if (chooses) {
                note_match(
                    &(match_head){
                        .from = m.from, .context = context, .tag = m.word & tags, .number = (uint32_t)m.number},
                    false, tag == MPI_ANY_TAG);
            }
            return MPI_SUCCESS;
        }
    }
    r = request_new(REQUEST_RECEIVE, c, buffer, count, type, from, tag);
    r->context = context;
    request_start(r);
    if (next) {
        arrived(&m);
    }
    request_wait(r);
    request_status(r, status);
    error = r->error;
    request_free(r);
    return error;
}

void message_describe_queued(cairn_blocked *record, uint32_t from, uint32_t word, const void *data, size_t bytes)
{
    wire_head wire = {.context = (word & ~WORD_TAG) >> TAG_BITS, .tag = word & WORD_TAG};

    if ((word == WORD_HEAD || word == WORD_HEAD_DEFERRED) && data != NULL && bytes >= offsetof(wire_head, answer)) {
        memcpy(&wire, data, offsetof(wire_head, answer));
    } else if (word >> TAG_BITS == WORD_HEAD >> TAG_BITS) {
        return;
    }
    waits_add_message(record, &(match_head){.from = from, .context = wire.context, .tag = wire.tag});
}

/* ---------------------------------------------------------------- probes */

message *message_find(const communicator *c, int source, int tag)
{
    const match_envelope envelope = {.from = source == MPI_ANY_SOURCE ? MATCH_ANY : c->members[source],
                                     .context = c->context,
                                     .tag = tag == MPI_ANY_TAG ? MATCH_ANY : (uint32_t)tag};
    match_message *found = match_probe(message_core, &envelope);

    if (found != NULL && source == MPI_ANY_SOURCE) {
        note_match(&found->head, true, tag == MPI_ANY_TAG);
    }
    return (message *)(void *)found;
}

void message_claim(message *m)
{
    match_take(message_core, &m->match);
    m->round = request_round;
    claims++;
}

unsigned message_claims(void)
{
    return claims;
}

void message_counts_undone(void)
{
    claims = 0;
    strict_sends = 0;
}

void message_give(message *m, request *r)
{
    if (m->round != request_round) {
        request_refuse("MPI_Mrecv");
        if (m->deferred != NULL) { /* its sender has gone back too */
            back_discard(m->deferred);
            m->deferred = NULL;
            m->bytes = 0;
        }
    }
    claims--;
    receive_kept(m, r);
}

void message_describe(const communicator *c, const message *m, MPI_Status *status)
{
    if (status != MPI_STATUS_IGNORE) {
        status->MPI_SOURCE = roster_rank(c->roster, m->match.head.from);
        status->MPI_TAG = (int)m->match.head.tag;
        status_set(status, m->bytes, false);
    }
}

/* ---------------------------------------------------------------- beginning */

void message_begin(void)
{
    const uint32_t count = back_size();

    message_core = match_init(memory_alloc(match_bytes(count)), count);
}
