/* Flow control (flow.h): credit, deferred payloads, and the search for cycles of waits.
 *
 * A program may rely on buffering: its receiver waits, perhaps through others, for a sender that
 * waits for credit. So a blocked sender sends a token along the waits, as in the edge chasing of
 * Chandy, Misra and Haas. A process that runs drops it. One that waits for anybody sends it round all
 * processes. If the token comes back, nobody will make room, and the sender doubles its window. A
 * stale token therefore costs memory, and never changes a result. */
#include "process/runtime/runtime_parts.h"

#include <math.h>
#include <string.h>

enum {
    ALL_WINDOWS_BYTES = 16 << 20, /* to one receiver, for each of the two lengths */
    WINDOW_MAX = 4 << 20,
    WINDOW_MIN = 256 << 10,
    CREDITS_A_WINDOW = 4,
    EAGER_BYTES = 4096 /* Open MPI buffers no longer message on one host */
};

#define QUIET_SECONDS     0.02 /* of waiting, without a message or a safe point */
#define POLL_SECONDS      1.0  /* the same of polling, for a message that Open MPI would not buffer */
#define TOKEN_SECONDS_MIN 0.005
#define TOKEN_SECONDS_MAX 1.0

typedef struct flow_token {
    uint64_t sequence; /* of the deferred message; 0: no token */
    uint64_t bytes;    /* its length */
    int64_t window;    /* its limit */
    uint32_t origin, receiver;
    uint32_t hops;
    uint32_t round_left; /* processes that it has yet to visit on its way round all; 0: it follows waits */
} flow_token;

static void tell(cairn_process *p, uint32_t to, enum flow_frame what, uint64_t number, const flow_token *token)
{
    const cairn_outgoing frame = {
        .kind = CAIRN_KIND_FLOW, .tag = what, .number = number, .payload = token, .bytes = token ? sizeof *token : 0};

    if (to != p->self && cairn_send_frame(p, to, &frame) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "flow control: sending to process %u", to);
    }
}

/* ---------------------------------------------------------------- the sender */

void cairn_flow_add_send(cairn_process *p, cairn_request *r)
{
    flow_window *w = flow_window_of(p, r->peer, r->capacity);

    r->transfer = cairn_transfer_pending();
    r->deferred_link = w->last_link;
    *w->last_link = r;
    w->last_link = &r->next_deferred;
}

void cairn_flow_remove_send(cairn_process *p, cairn_request *r)
{
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): this takes r off the list that callers go through
    *r->deferred_link = r->next_deferred;
    if (r->next_deferred != NULL) {
        r->next_deferred->deferred_link = r->deferred_link;
    } else {
        flow_window_of(p, r->peer, r->capacity)->last_link = r->deferred_link;
    }
    r->deferred_link = NULL;
}

static void send_payload(cairn_process *p, cairn_request *r)
{
    const cairn_envelope e = {.sequence = r->sequence,
                              .bytes = r->capacity,
                              .incarnation = p->incarnation,
                              .tag = FLOW_PAYLOAD,
                              .kind = CAIRN_KIND_FLOW,
                              .vector = (uint16_t)(p->vector != NULL ? p->count : 0),
                              .magic = CAIRN_MAGIC};

    cairn_flow_remove_send(p, r);
    if (!cairn_link_takes(p->link, r->peer)) {
        return; /* the request ends with the loss of its receiver */
    }
    flow_charge(p, r->peer, r->capacity);
    r->done = r->capacity <= cairn_link_frame_max(p->link);
    const cairn_status status = r->done
                                    ? cairn_link_send(p->link, r->peer, &e, p->vector, r->data)
                                    : cairn_link_send_announced(p->link, r->peer, &e, p->vector, r->data, &r->transfer);

    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "send of %zu bytes to process %u", r->capacity, r->peer);
    }
}

static void fill_window(cairn_process *p, flow_window *w)
{
    while (w->deferred != NULL && !cairn_flow_is_full(w)) {
        send_payload(p, w->deferred);
    }
}

static void send_up_to(cairn_process *p, uint32_t to, uint64_t sequence)
{
    flow_window *both = flow_window_of(p, to, 0);

    for (flow_window *w = both; w < both + 2; w++) {
        while (w->deferred != NULL && w->deferred->sequence <= sequence) {
            send_payload(p, w->deferred);
        }
    }
}

/* NULL: its payload is on its way. */
static cairn_request *find_send(const cairn_process *p, uint32_t to, uint64_t sequence)
{
    const flow_window *both = flow_window_of(p, to, 0);

    for (const flow_window *w = both; w < both + 2; w++) {
        for (cairn_request *r = w->deferred; r != NULL && r->sequence <= sequence; r = r->next_deferred) {
            if (r->sequence == sequence) {
                return r;
            }
        }
    }
    return NULL;
}

/* Messages that a snapshot has put back were never charged. */
static void take_credit(cairn_process *p, flow_window *w, int64_t credit)
{
    w->owed = w->owed > credit ? w->owed - credit : 0;
    fill_window(p, w);
}

static void widen(cairn_process *p, const flow_token *token)
{
    cairn_request *r = find_send(p, token->receiver, token->sequence);

    if (r != NULL) {
        flow_window *w = flow_window_of(p, r->peer, r->capacity);

        w->limit = 2 * (w->owed > w->limit ? w->owed : w->limit);
        send_payload(p, r);
        fill_window(p, w);
    }
}

/* ---------------------------------------------------------------- the receiver */

void cairn_flow_return_credit(cairn_process *p, uint32_t from, uint64_t bytes)
{
    flow_window *w = flow_window_of(p, from, bytes);

    tell(p, from, bytes > FLOW_SHORT_BYTES ? FLOW_CREDIT_LONG : FLOW_CREDIT_SHORT, (uint64_t)w->credit, NULL);
    w->credit = 0;
}

void cairn_flow_add_awaited(cairn_process *p, node *n)
{
    channel *c = &runtime_of(p)->channels[n->from];

    n->deferred = true;
    n->transfer = cairn_transfer_pending();
    n->next_awaited = NULL;
    n->references++;
    *(c->awaited != NULL ? &c->awaited_last->next_awaited : &c->awaited) = n;
    c->awaited_last = n;
}

node *cairn_flow_take_awaited(cairn_process *p, uint32_t from, uint64_t sequence)
{
    channel *c = &runtime_of(p)->channels[from];
    node *before = NULL;
    node *n = c->awaited;

    for (; n != NULL && n->sequence != sequence; n = n->next_awaited) {
        before = n;
    }
    if (n != NULL) {
        *(before != NULL ? &before->next_awaited : &c->awaited) = n->next_awaited;
        c->awaited_last = c->awaited_last == n ? before : c->awaited_last;
    }
    return n;
}

void cairn_flow_request(cairn_process *p, uint32_t from, uint64_t sequence, bool and_earlier)
{
    tell(p, from, and_earlier ? FLOW_FETCH_UP_TO : FLOW_FETCH, sequence, NULL);
}

/* ---------------------------------------------------------------- cycles */

/* A process that has done something since a token came was running: the token is dropped. */
static void note_activity(cairn_process *p)
{
    flow *f = &runtime_of(p)->flow;

    if (f->activity != p->activity) {
        f->activity = p->activity;
        f->waits_since = 0.0;
        if (f->has_tokens) {
            memset(f->tokens, 0, p->count * sizeof *f->tokens);
            f->has_tokens = false;
        }
    }
}

static void return_token(cairn_process *p, const flow_token *token)
{
    if (token->origin == p->self) {
        widen(p, token);
    } else {
        tell(p, token->origin, FLOW_CYCLE, 0, token);
    }
}

static void pass_token(cairn_process *p, flow_token token, uint32_t awaited)
{
    bool is_cycle;

    if (token.round_left > 0) {
        is_cycle = --token.round_left == 0;
    } else if (awaited >= p->count || awaited == p->self) {
        token.round_left = p->count - 1;
        is_cycle = false;
    } else {
        is_cycle = awaited == token.origin || ++token.hops >= p->count;
    }
    if (is_cycle) {
        return_token(p, &token);
    } else {
        tell(p, token.round_left > 0 ? (p->self + 1) % p->count : awaited, FLOW_TOKEN, 0, &token);
    }
}

/* What is here or on its way may end the wait. */
static bool may_end_wait(const cairn_process *p, uint32_t awaited)
{
    const runtime *own = runtime_of(p);

    return own->incoming_count > 0 || (awaited < p->count && (own->channels[awaited].box[0].first != NULL ||
                                                              own->channels[awaited].held.first != NULL));
}

/* Seconds for which this process must have waited before it passes a token on. A program that polls
 * may only be computing, so the wider the window is already, the longer it has to poll. Few
 * programs rely on the buffering of long messages, so for these it has to poll much longer. */
static double quiet_seconds(const flow_token *token, enum flow_wait how, uint32_t awaited)
{
    if (how == FLOW_POLLS) {
        return (token->bytes > EAGER_BYTES ? POLL_SECONDS : QUIET_SECONDS) *
               fmax(1.0, (double)token->window / WINDOW_MAX);
    }
    const bool is_direct = token->hops == 0 && token->round_left == 0 && awaited == token->origin;

    return how == FLOW_RECEIVES && is_direct ? 0.0 : QUIET_SECONDS;
}

void cairn_flow_waits(cairn_process *p, enum flow_wait how, uint32_t awaited)
{
    flow *f = &runtime_of(p)->flow;

    note_activity(p);
    f->waits_since = f->waits_since > 0.0 ? f->waits_since : cairn_monotonic();
    if (!f->has_tokens || (how != FLOW_SENDS && may_end_wait(p, awaited))) {
        return;
    }
    const double waited = cairn_monotonic() - f->waits_since;

    f->has_tokens = false;
    for (flow_token *token = f->tokens; token < f->tokens + p->count; token++) {
        if (token->sequence != 0 && waited >= quiet_seconds(token, how, awaited)) {
            pass_token(p, *token, awaited);
            token->sequence = 0;
        }
        f->has_tokens = f->has_tokens || token->sequence != 0;
    }
}

void cairn_flow_send_waits(cairn_process *p, cairn_request *r)
{
    flow *f = &runtime_of(p)->flow;
    flow_window *w = flow_window_of(p, r->peer, r->capacity);
    const double now = cairn_monotonic();

    r->waits_since = r->waits_since > 0.0 ? r->waits_since : now;
    const double waited = now - r->waits_since;

    /* A wait outside MPI is one that no token can follow. Flow control is never to time a send out. */
    if (p->stopped || waited > p->deadline / 2) {
        send_payload(p, r);
        take_credit(p, w, w->owed);
        return;
    }
    if (waited > TOKEN_SECONDS_MIN && now > f->token_at + fmin(waited / 2, TOKEN_SECONDS_MAX)) {
        const flow_token token = {
            .sequence = r->sequence, .bytes = r->capacity, .window = w->limit, .origin = p->self, .receiver = r->peer};

        f->token_at = now;
        tell(p, r->peer, FLOW_TOKEN, 0, &token);
    }
    cairn_flow_waits(p, FLOW_SENDS, r->peer);
}

static void take_token(cairn_process *p, const cairn_frame *frame)
{
    flow *f = &runtime_of(p)->flow;
    flow_token token;

    memcpy(&token, frame->payload, sizeof token);
    if (frame->envelope->tag == FLOW_CYCLE) {
        widen(p, &token);
    } else {
        note_activity(p);
        f->tokens[token.origin] = token;
        f->has_tokens = true;
    }
}

void cairn_flow_frame(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    cairn_request *r;

    switch ((enum flow_frame)e->tag) {
    case FLOW_CREDIT_SHORT:
    case FLOW_CREDIT_LONG:
        take_credit(p, flow_window_of(p, frame->from, 0) + (e->tag == FLOW_CREDIT_LONG), (int64_t)e->sequence);
        break;
    case FLOW_FETCH:
        r = find_send(p, frame->from, e->sequence);
        if (r != NULL) {
            send_payload(p, r);
        }
        break;
    case FLOW_FETCH_UP_TO:
        send_up_to(p, frame->from, e->sequence);
        break;
    case FLOW_TOKEN:
    case FLOW_CYCLE:
        take_token(p, frame);
        break;
    case FLOW_PAYLOAD: /* dispatch.c */
        break;
    }
}

/* ---------------------------------------------------------------- all channels at once */

void cairn_flow_cut(cairn_process *p)
{
    const channel *channels = runtime_of(p)->channels;

    for (uint32_t i = 0; i < p->count; i++) {
        send_up_to(p, i, UINT64_MAX);
        if (channels[i].awaited != NULL) {
            cairn_flow_request(p, i, channels[i].awaited_last->sequence, true);
        }
    }
}

void cairn_flow_reset(cairn_process *p)
{
    const runtime *own = runtime_of(p);

    for (size_t i = 0; i < 2 * (size_t)p->count; i++) {
        flow_window *w = &own->flow.windows[i];

        for (cairn_request *r = w->deferred; r != NULL; r = r->next_deferred) {
            r->done = true;
            r->deferred_link = NULL;
        }
        w->deferred = NULL;
        w->last_link = &w->deferred;
        w->owed = 0;
        w->credit = 0;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        while (own->channels[i].awaited != NULL) {
            release(p, cairn_flow_take_awaited(p, i, own->channels[i].awaited->sequence));
        }
    }
}

bool cairn_flow_open(cairn_process *p)
{
    flow *f = &runtime_of(p)->flow;

    f->credit_step = INT64_MAX;
    f->windows = calloc(2 * (size_t)p->count, sizeof *f->windows);
    f->tokens = calloc(p->count, sizeof *f->tokens);
    for (size_t i = 0; f->windows != NULL && i < 2 * (size_t)p->count; i++) {
        f->windows[i].limit = INT64_MAX;
        f->windows[i].last_link = &f->windows[i].deferred;
    }
    return f->windows != NULL && f->tokens != NULL;
}

const flow_window *cairn_flow_begin(cairn_process *p)
{
    flow *f = &runtime_of(p)->flow;
    const int64_t share = ALL_WINDOWS_BYTES / p->count;
    const int64_t limit = share > WINDOW_MAX ? WINDOW_MAX : (share < WINDOW_MIN ? WINDOW_MIN : share);

    cairn_enter(p);
    f->credit_step = limit / CREDITS_A_WINDOW;
    for (size_t i = 0; i < 2 * (size_t)p->count; i++) {
        f->windows[i].limit = i / 2 == p->self ? INT64_MAX : limit;
    }
    cairn_exit_call(p);
    return f->windows;
}

void cairn_flow_buffers(cairn_process *p, uint32_t from, uint64_t bytes, bool begins)
{
    cairn_enter(p);
    if (begins) {
        flow_window_of(p, from, bytes)->credit -= (int64_t)bytes + FLOW_OVERHEAD;
    } else {
        flow_release(p, from, bytes);
        p->activity++;
    }
    cairn_exit_call(p);
}

void cairn_flow_polls(cairn_process *p, uint32_t from)
{
    cairn_enter(p);
    cairn_flow_waits(p, FLOW_POLLS, from);
    cairn_exit_call(p);
}
