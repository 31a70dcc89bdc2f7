#include "mpi/front/waits.h"

#include "foundation/os/thread.h"
#include "mpi/front/finding.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/rma/window.h"

#include <stdio.h>

_Static_assert(MATCH_ANY == BLOCKED_ANY, "tags are copied");

#define KEPT_MAX 4096 /* unmatched messages that are examined */

/* Appends an item to a list of the record. */
#define ADD(list, ...)                                                                                                 \
    (memory_require(CAIRN_RESERVE((list).items, (list).capacity, (size_t)(list).count + 1)),                           \
     (list).items[(list).count++] = (__typeof__(*(list).items)){__VA_ARGS__})

/* What only the waiting thread can tell. */
typedef struct wait_note {
    bool is_recorded;
    pid_t thread; /* 0 until that thread has filled this in */
    char site[CAIRN_SITE_BYTES];
} wait_note;

unsigned waits_handlers;

static bool has_record;

/* ---------------------------------------------------------------- frames */

void waits_retract(void)
{
    if (has_record) {
        has_record = false;
        back_wait_ends();
    }
}

void waits_forget(wait_frame *frame)
{
    if (frame->note->is_recorded) {
        waits_retract();
    }
    free(frame->note);
}

void waits_undone(void)
{
    waits_handlers = 0;
    has_record = false;
}

/* MPI_Waitall completes one request after the other, but it waits for all of them. */
static wait_frame *whole(wait_frame *frame)
{
    wait_frame *outer = frame != NULL && frame->kind == WAIT_REQUEST ? frame->outer : NULL;

    for (int i = 0; outer != NULL && outer->kind == WAIT_ALL && i < outer->several.count; i++) {
        if (request_of(outer->several.handles[i]) == frame->request) {
            return outer;
        }
    }
    return frame;
}

static void fill_note(const wait_frame *frame)
{
    if (frame != NULL && frame->note != NULL && frame->note->thread == 0) {
        frame->note->thread = cairn_thread_id();
        cairn_site_stack(frame->note->site, sizeof frame->note->site);
    }
}

void waits_rest(void)
{
    for (const wait_frame *frame = threads_wait; frame != NULL; frame = frame->outer) {
        fill_note(frame);
    }
    threads_rest();
}

/* ---------------------------------------------------------------- terms */

static void add_members(cairn_blocked *b, const communicator *c)
{
    for (int i = 0; i < c->peers;) {
        const uint32_t *from = &c->members[i];
        const uint32_t left = (uint32_t)(c->peers - i);
        const uint32_t stride = left > 1 ? from[1] - from[0] : 0;
        uint32_t count = 1;

        while (count < left && from[count] - from[count - 1] == stride) {
            count++;
        }
        ADD(b->runs, from[0], count, (int32_t)stride);
        i += (int)count;
    }
}

/* Returns its index. A group that makes a collective call by itself has its parent's context, and
 * is listed as that. */
static uint32_t add_communicator(cairn_blocked *b, const communicator *c)
{
    for (uint32_t i = 0; i < b->communicators.count; i++) {
        if (b->communicators.items[i].context == c->context) {
            return i;
        }
    }
    const communicator *listed = communicator_with(c->context);
    const window *w = window_with(c->context);
    cairn_blocked_communicator entry = {.context = c->context, .is_window = w != NULL, .members.first = b->runs.count};
    char name[MPI_MAX_OBJECT_NAME] = "";
    int length;

    c = listed != NULL ? listed : c;
    if (w != NULL) {
        (void)PMPI_Win_get_name(w->handle, name, &length);
    } else if (!c->freed && c->own != MPI_COMM_NULL) {
        (void)PMPI_Comm_get_name(c->own, name, &length);
    }
    (void)snprintf(entry.name, sizeof entry.name, "%.*s", BLOCKED_KEY_BYTES - 1, name);
    add_members(b, c);
    entry.members.count = b->runs.count - entry.members.first;
    ADD(b->communicators, 0);
    b->communicators.items[b->communicators.count - 1] = entry;
    return b->communicators.count - 1;
}

/* The tag of a collective call also says which function it is. Its number is what a receive matches. */
static uint32_t without_stamp(uint32_t tag)
{
    return tag != MATCH_ANY && (tag & MATCH_STAMPED) != 0 ? tag & ~(MATCH_STAMPED | MATCH_STAMP) : tag;
}

/* A term that is a request of its own. */
static cairn_blocked_term *add_term(cairn_blocked *b, cairn_blocked_need need, const communicator *c, int rank, int tag)
{
    const uint32_t index = add_communicator(b, c);
    const uint32_t at = b->terms.count;

    ADD(b->terms, .need = need, .request = at, .peer = rank < 0 ? BLOCKED_ANY : c->members[rank],
        .local_peer = rank < 0 ? BLOCKED_ANY : (uint32_t)rank,
        .tag = tag == MPI_ANY_TAG ? BLOCKED_ANY : without_stamp((uint32_t)tag), .communicator = index);
    return &b->terms.items[at];
}

static cairn_blocked_term *add_receive(cairn_blocked *b, const request *r)
{
    const bool is_collective = r->context != r->on->context;
    const bool is_reply = !is_collective && window_with(r->context) != NULL;
    const cairn_blocked_need need = is_collective ? BLOCKED_COLLECTIVE : is_reply ? BLOCKED_REPLY : BLOCKED_RECEIVE;
    cairn_blocked_term *term = add_term(b, need, r->on, r->peer, r->tag);

    term->is_strict = r->strict;
    return term;
}

static const request *next_posted(const request *r)
{
    return (const request *)(const void *)match_next_posted(message_core, r == NULL ? NULL : &r->receive);
}

/* Returns false if it needs no message. */
static bool add_schedule(cairn_blocked *b, const schedule *s)
{
    const uint32_t first = b->terms.count;
    uint32_t at = 0;

    for (const request *r; (r = schedule_next_receive(s, &at)) != NULL;) {
        add_receive(b, r)->request = first;
    }
    return b->terms.count > first;
}

/* Returns false if it needs nothing. */
static bool add_request(cairn_blocked *b, const request *r)
{
    if (request_is_void(r)) {
        return false;
    }
    if (r->kind == REQUEST_SCHEDULE) {
        return add_schedule(b, r->of);
    }
    if (r->kind == REQUEST_GENERAL) {
        if (general_is_complete(r->general)) {
            return false;
        }
        /* Without MPI_THREAD_MULTIPLE other threads are not examined, but programs complete it there. */
        (void)add_term(b, BLOCKED_GENERALIZED, r->on, threads_many ? r->on->rank : MPI_ANY_SOURCE, MPI_ANY_TAG);
    } else if (r->kind == REQUEST_RECEIVE && r->receive.posted) {
        (void)add_receive(b, r);
    } else if (r->kind == REQUEST_SEND && r->open > 0) {
        const bool needs_match = (r->synchronous || r->strict) && r->of == NULL && r->open > (r->sending != NULL);

        add_term(b, needs_match ? BLOCKED_SYNCHRONOUS : BLOCKED_TRANSFER, r->on, r->peer, r->tag)->is_strict =
            needs_match && r->strict;
    } else {
        return false;
    }
    return true;
}

static void add_requests(cairn_blocked *b, const wait_frame *frame)
{
    const uint32_t first = b->terms.count;

    for (int i = 0; i < frame->several.count; i++) {
        MPI_Request handle = frame->several.handles[i];
        const request *r = request_of(handle);

        if (handle != MPI_REQUEST_NULL && r->active && !add_request(b, r) && frame->kind == WAIT_ANY) {
            b->terms.count = first;
            return;
        }
    }
}

static void add_replies(cairn_blocked *b, const window *w, int rank, uint64_t replies)
{
    const window_peer *peer = &w->peers[rank];
    const bool is_lock = peer->lock == LOCK_REQUESTED && peer->lock_reply == peer->received + 1;

    if (peer->received < replies && peer->first->receive->open > 0) {
        const cairn_blocked_need lock = peer->is_exclusive ? BLOCKED_LOCK_EXCLUSIVE : BLOCKED_LOCK_SHARED;

        (void)add_term(b, is_lock ? lock : BLOCKED_REPLY, w->all, rank, MPI_ANY_TAG);
    }
}

static void add_epoch(cairn_blocked *b, const window *w, cairn_blocked_need need)
{
    for (int i = 0; i < w->all->size; i++) {
        const window_peer *peer = &w->peers[i];

        if (need == BLOCKED_POST ? peer->posts < 0 : peer->posted && peer->completes == 0) {
            (void)add_term(b, need, w->all, i, MPI_ANY_TAG);
        }
    }
}

/* Another thread may have taken in what a probe waits for. */
static void add_peer(cairn_blocked *b, const wait_frame *frame)
{
    const cairn_blocked_term *term = add_term(b, frame->peer.need, frame->peer.on, frame->peer.rank, frame->peer.tag);
    const match_envelope envelope = {.from = term->peer, .context = frame->peer.on->context, .tag = term->tag};

    if (term->need == BLOCKED_PROBE && match_probe(message_core, &envelope) != NULL) {
        b->terms.count--;
    }
}

static void add_terms(cairn_blocked *b, const wait_frame *frame)
{
    switch (frame->kind) {
    case WAIT_PEER:
        add_peer(b, frame);
        break;
    case WAIT_REQUEST:
        (void)add_request(b, frame->request);
        break;
    case WAIT_SCHEDULE:
        (void)add_schedule(b, frame->schedule);
        break;
    case WAIT_ALL:
    case WAIT_ANY:
        add_requests(b, frame);
        break;
    case WAIT_REPLIES:
        add_replies(b, frame->window.of, frame->window.rank, frame->window.replies);
        break;
    case WAIT_POSTS:
    case WAIT_COMPLETES:
        add_epoch(b, frame->window.of, frame->kind == WAIT_POSTS ? BLOCKED_POST : BLOCKED_COMPLETE);
        break;
    }
}

/* ---------------------------------------------------------------- the record */

/* Adds a thread's wait if it has lasted since the last look. */
static void add_wait(cairn_blocked *b, const char *call, wait_frame *frame)
{
    if (frame != NULL && frame->note == NULL) {
        frame->note = memory_zeroed(sizeof *frame->note);
    }
    if (frame == NULL || frame->note->thread == 0) {
        b->is_active = 1;
        return;
    }
    const uint32_t first = b->terms.count;

    add_terms(b, frame);
    ADD(b->waits, .thread = (uint32_t)frame->note->thread, .needs_one = frame->kind == WAIT_ANY,
        .terms = {first, b->terms.count - first});
    cairn_blocked_wait *wait = &b->waits.items[b->waits.count - 1];

    (void)snprintf(wait->call, sizeof wait->call, "%s", call != NULL ? call : "MPI_Init");
    memcpy(wait->site, frame->note->site, sizeof wait->site);
    frame->note->is_recorded = true;
}

/* Goes through this thread and the resting ones by the addresses of their frames, so that the record
 * does not depend on the thread that makes it. */
static const threads_absent *next_thread(const threads_absent *own, const threads_absent *after)
{
    const threads_absent *next = NULL;

    for (const threads_absent *t = own; t != NULL; t = t == own ? threads_resting() : t->next) {
        if (t->wait != NULL && (after == NULL || (uintptr_t)t->wait > (uintptr_t)after->wait) &&
            (next == NULL || (uintptr_t)t->wait < (uintptr_t)next->wait)) {
            next = t;
        }
    }
    return next;
}

static void add_waits(cairn_blocked *b)
{
    const threads_absent own = {.call = threads_call, .wait = threads_wait};

    b->is_active |= threads_wait == NULL;
    for (const threads_absent *t = threads_resting(); t != NULL; t = t->next) {
        b->is_active |= t->wait == NULL;
    }
    for (const threads_absent *t = next_thread(&own, NULL); t != NULL; t = next_thread(&own, t)) {
        add_wait(b, t->call, whole(t->wait));
    }
    fill_note(whole(threads_wait));
}

/* The receives of one collective call are adjacent, as one request. */
static void add_posted(cairn_blocked *b)
{
    b->posted.first = b->terms.count;
    for (const request *r = next_posted(NULL); r != NULL; r = next_posted(r)) {
        if (r->of == NULL) {
            (void)add_receive(b, r);
        } else if (r == schedule_next_receive(r->of, &(uint32_t){0})) {
            (void)add_schedule(b, r->of);
        }
    }
    b->posted.count = b->terms.count - b->posted.first;
}

static void add_locks(cairn_blocked *b)
{
    for (const window *w = windows_first(); w != NULL; w = w->next) {
        for (int i = 0; w->epochs.locks > 0 && i < w->all->size; i++) {
            if (w->peers[i].lock == LOCK_HELD) {
                ADD(b->window_locks, w->all->context, w->all->members[i], w->peers[i].is_exclusive);
            }
        }
    }
}

static bool is_awaited(const cairn_blocked *b, const match_head *head)
{
    for (uint32_t i = 0; i < b->terms.count; i++) {
        const cairn_blocked_term *t = &b->terms.items[i];
        const uint32_t context = b->communicators.items[t->communicator].context + (t->need == BLOCKED_COLLECTIVE);

        if (t->need <= BLOCKED_COLLECTIVE && context == head->context &&
            (t->peer == head->from || t->peer == BLOCKED_ANY) &&
            (t->tag == without_stamp(head->tag) || t->tag == BLOCKED_ANY)) {
            return true;
        }
    }
    return false;
}

static bool has_posted_receive(const match_head *head)
{
    const request *r = next_posted(NULL);

    while (r != NULL && !match_fits(&r->receive.envelope, head)) {
        r = next_posted(r);
    }
    return r != NULL;
}

void waits_add_message(cairn_blocked *record, const match_head *head)
{
    /* Cairn's own waits match no MPI messages. A strict send to such a rank is only late. */
    if (has_posted_receive(head)) {
        record->is_active |= finding_checks_mpi();
        return;
    }
    if (record->unmatched.count == BLOCKED_UNMATCHED_MAX || window_with(head->context) != NULL) {
        return;
    }
    const communicator *c = communicator_with(head->context);
    const uint32_t index = c == NULL ? BLOCKED_NONE : add_communicator(record, c);
    const uint32_t is_collective = head->context & 1U;
    const uint32_t tag = without_stamp(head->tag);

    for (uint32_t i = 0; i < record->unmatched.count; i++) {
        cairn_blocked_message *m = &record->unmatched.items[i];

        if (m->from == head->from && m->tag == tag && m->communicator == index && m->is_collective == is_collective) {
            m->count++;
            return;
        }
    }
    if (!is_awaited(record, head)) {
        const int local = c == NULL ? MPI_UNDEFINED : roster_rank(c->roster, head->from);

        ADD(record->unmatched, .from = head->from, .local_from = local < 0 ? head->from : (uint32_t)local, .tag = tag,
            .communicator = index, .is_collective = is_collective, .count = 1);
    }
}

bool waits_describe(cairn_blocked *record, bool waits_in_cairn)
{
    if (message_core == NULL) {
        return false;
    }
    record->is_active = waits_handlers > 0 || schedule_stalled != NULL || schedule_pauses > 0 || threads_are_entering();
    if (waits_in_cairn && threads_wait == NULL) {
        record->is_active |= threads_resting() != NULL;
    } else {
        add_waits(record);
        if (record->waits.count == 0) {
            return false;
        }
        record->by = BLOCKED_BY_MPI;
        record->has_windows = windows_open();
        add_posted(record);
        has_record = true;
    }
    add_locks(record);

    const match_message *m = match_first(message_core);

    for (int i = 0; m != NULL && i < KEPT_MAX; i++, m = m->next) {
        waits_add_message(record, &m->head);
    }
    return true;
}
