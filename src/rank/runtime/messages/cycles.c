/* Flow control (flow.h): the search for cycles of waits.
 *
 * A program may rely on buffering: its receiver waits, perhaps through others, for a sender that
 * waits for credit. So a blocked sender sends a token along the waits, as in the edge chasing of
 * Chandy, Misra and Haas. A process that runs drops it. If the token comes back, nobody will return
 * credit, and the sender doubles its window. A stale token therefore costs memory, and never changes
 * a result.
 *
 * A process that waits for anybody keeps the token, and requests a census: a wave down the spanning
 * tree and back that finds out whether all processes wait. One census serves all tokens. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/base/array.h"
#include "protocols/spanning/spanning.h"

#include <math.h>
#include <string.h>

#define EAGER_BYTES       4096 /* Open MPI buffers no longer message on one host */
#define QUIET_SECONDS     0.02 /* of waiting, without a message or a safe point */
#define POLL_SECONDS      1.0  /* the same of polling, for a message that Open MPI would not buffer */
#define TOKEN_SECONDS_MIN 0.005
#define TOKEN_SECONDS_MAX 1.0

typedef struct flow_token {
    uint64_t sequence;   /* of the deferred message */
    double poll_seconds; /* for so long a program must have polled to count as waiting */
    uint32_t origin, receiver;
    uint32_t hops;
    uint32_t landmark; /* where it was after 1, 2, 4, ... hops: Brent's test for a cycle without the origin */
} flow_token;

typedef struct held_token {
    flow_token token;
    bool is_new;        /* neither passed on, nor has a census been requested for it */
    bool awaits_census; /* this process waits for anybody */
    bool is_in_census;  /* the latest one began after it came */
} held_token;

static void return_token(cairn_process *p, const flow_token *token)
{
    if (token->origin == p->self) {
        cairn_flow_widen(p, token->receiver, token->sequence);
    } else {
        cairn_flow_tell(p, token->origin, FLOW_CYCLE, 0, token, sizeof *token);
    }
}

/* ---------------------------------------------------------------- the census */

/* A recovery drops the frames of a census, so it ends with its incarnation. */
static struct census *census_of(const cairn_process *p)
{
    struct census *census = &runtime_of(p)->cycles.census;

    if (census->incarnation != p->incarnation) {
        *census = (struct census){.incarnation = p->incarnation};
    }
    return census;
}

/* Returns their number. */
static uint32_t tell_children(cairn_process *p, enum flow_frame what, double seconds)
{
    const spanning_tree tree = spanning_of(p->count);
    uint32_t count = 0;

    for (uint32_t child = p->self; (child = spanning_next_child(&tree, p->self, child)) != SPANNING_NONE; count++) {
        cairn_flow_tell(p, child, what, 0, &seconds, sizeof seconds);
    }
    return count;
}

static void tell_parent(cairn_process *p, enum flow_frame what, uint64_t number, double seconds)
{
    const spanning_tree tree = spanning_of(p->count);

    cairn_flow_tell(p, spanning_parent(&tree, p->self), what, number, &seconds, sizeof seconds);
}

static void open_census(cairn_process *p, double poll_seconds)
{
    const cycle_search *search = &runtime_of(p)->cycles;

    *census_of(p) = (struct census){.incarnation = p->incarnation,
                                    .poll_seconds = poll_seconds,
                                    .missing = tell_children(p, FLOW_CENSUS, poll_seconds),
                                    .is_undecided = true,
                                    .all_wait = true};
    for (uint32_t i = 0; i < search->token_count; i++) {
        held_token *held = &search->tokens[i];

        held->is_in_census = held->awaits_census && held->token.poll_seconds <= poll_seconds;
    }
}

static void request_census(cairn_process *p, double poll_seconds)
{
    struct census *census = census_of(p);

    if (poll_seconds <= census->requested) {
        return;
    }
    census->requested = poll_seconds;
    if (p->self != 0) {
        tell_parent(p, FLOW_CENSUS_REQUEST, 0, poll_seconds);
    } else if (census->poll_seconds <= 0.0) {
        open_census(p, poll_seconds);
    }
}

static void all_wait(cairn_process *p)
{
    cycle_search *search = &runtime_of(p)->cycles;

    (void)tell_children(p, FLOW_ALL_WAIT, 0.0);
    for (uint32_t i = search->token_count; i-- > 0;) {
        if (search->tokens[i].is_in_census) {
            return_token(p, &search->tokens[i].token);
            search->tokens[i] = search->tokens[--search->token_count];
        }
    }
}

static void close_census_if_complete(cairn_process *p)
{
    struct census *census = census_of(p);

    if (census->poll_seconds <= 0.0 || census->missing > 0 || census->is_undecided) {
        return;
    }
    census->poll_seconds = 0.0;
    if (p->self != 0) {
        tell_parent(p, FLOW_CENSUS_ANSWER, census->all_wait, 0.0);
        return;
    }
    if (census->all_wait) {
        all_wait(p);
    }
    if (census->requested > 0.0) {
        open_census(p, census->requested);
    }
}

static void answer_census(cairn_process *p, bool waits)
{
    struct census *census = census_of(p);

    if (census->is_undecided) {
        census->is_undecided = false;
        census->all_wait = census->all_wait && waits;
        close_census_if_complete(p);
    }
}

/* ---------------------------------------------------------------- tokens */

/* A process that has done something since a token or a census came was running. */
static void note_activity(cairn_process *p)
{
    cycle_search *search = &runtime_of(p)->cycles;

    if (search->activity != p->activity) {
        search->activity = p->activity;
        search->waits_since = 0.0;
        search->token_count = 0;
        answer_census(p, false);
    }
}

/* Its origin repeats a token, so it may be dropped if there is no memory. A repetition stays in the
 * census of the first one, which may take longer than their interval. */
static void hold_token(cycle_search *search, const flow_token *token)
{
    uint32_t at = 0;

    while (at < search->token_count && search->tokens[at].token.origin != token->origin) {
        at++;
    }
    if (at < search->token_count && search->tokens[at].token.sequence == token->sequence &&
        search->tokens[at].token.receiver == token->receiver) {
        search->tokens[at].is_new = true;
    } else if (at < search->token_count ||
               CAIRN_APPEND(search->tokens, search->token_count, search->token_capacity) != NULL) {
        search->tokens[at] = (held_token){.token = *token, .is_new = true};
    }
}

static void pass_token(cairn_process *p, flow_token token, uint32_t awaited)
{
    if (awaited == token.origin || awaited == token.landmark) {
        return_token(p, &token);
        return;
    }
    token.hops++;
    token.landmark = (token.hops & (token.hops - 1)) == 0 ? p->self : token.landmark;
    cairn_flow_tell(p, awaited, FLOW_TOKEN, 0, &token, sizeof token);
}

/* What is here or on its way may end the wait. */
static bool may_end_wait(const cairn_process *p, uint32_t awaited)
{
    const runtime *own = runtime_of(p);
    const channel *c = awaited < p->count ? table_find(&own->channels, awaited) : NULL;

    return own->incoming_count > 0 || (c != NULL && (c->box[0].first != NULL || c->held.first != NULL));
}

/* Seconds for which this process must have waited before it passes a token on. */
static double quiet_seconds(const flow_token *token, enum flow_wait how, uint32_t awaited)
{
    if (how == FLOW_POLLS) {
        return token->poll_seconds;
    }
    return how == FLOW_RECEIVES && token->hops == 0 && awaited == token->origin ? 0.0 : QUIET_SECONDS;
}

void cairn_flow_waits(cairn_process *p, enum flow_wait how, uint32_t awaited)
{
    cycle_search *search = &runtime_of(p)->cycles;

    note_activity(p);
    if (search->token_count == 0 && !search->census.is_undecided && search->waits_since > 0.0) {
        return;
    }
    const double now = cairn_monotonic();

    search->waits_since = search->waits_since > 0.0 ? search->waits_since : now;
    if (how != FLOW_SENDS && may_end_wait(p, awaited)) {
        return;
    }
    for (uint32_t i = search->token_count; i-- > 0;) {
        held_token *held = &search->tokens[i];

        if (!held->is_new || now - search->waits_since < quiet_seconds(&held->token, how, awaited)) {
            continue;
        }
        if (awaited < p->count && awaited != p->self) {
            pass_token(p, held->token, awaited);
            *held = search->tokens[--search->token_count];
        } else {
            held->is_new = false;
            held->awaits_census = true;
            request_census(p, held->token.poll_seconds);
        }
    }
    if (now - search->waits_since >= (how == FLOW_POLLS ? search->census.poll_seconds : QUIET_SECONDS)) {
        answer_census(p, true);
    }
}

void cairn_flow_polls(cairn_process *p, uint32_t from)
{
    cairn_enter(p);
    cairn_flow_waits(p, FLOW_POLLS, from);
    cairn_exit_call(p);
}

/* A program that polls may only be computing, so the wider the window is already, the longer it has
 * to poll. Few programs rely on the buffering of long messages, so for these it has to poll much longer. */
static double poll_seconds_for(const cairn_process *p, const cairn_request *r)
{
    const int64_t window = flow_window_of(channel_of(p, r->peer), r->capacity)->limit;

    return (r->capacity > EAGER_BYTES ? POLL_SECONDS : QUIET_SECONDS) * fmax(1.0, (double)window / FLOW_WINDOW_MAX);
}

void cairn_flow_send_waits(cairn_process *p, cairn_request *r)
{
    cycle_search *search = &runtime_of(p)->cycles;
    const double now = cairn_monotonic();

    r->waits_since = r->waits_since > 0.0 ? r->waits_since : now;
    const double waited = now - r->waits_since;

    /* A wait outside MPI is one that no token can follow. Flow control is never to time a send out. */
    if (p->stopped || waited > p->deadline / 2) {
        cairn_flow_overdraw(p, r);
        return;
    }
    if (waited > TOKEN_SECONDS_MIN && now > search->token_at + fmin(waited / 2, TOKEN_SECONDS_MAX)) {
        const flow_token token = {.sequence = r->sequence,
                                  .poll_seconds = poll_seconds_for(p, r),
                                  .origin = p->self,
                                  .receiver = r->peer,
                                  .landmark = p->self};

        search->token_at = now;
        cairn_flow_tell(p, r->peer, FLOW_TOKEN, 0, &token, sizeof token);
    }
    cairn_flow_waits(p, FLOW_SENDS, r->peer);
}

void cairn_cycles_frame(cairn_process *p, const cairn_frame *frame)
{
    const uint32_t what = frame->envelope->tag;
    union {
        flow_token token;
        double seconds;
    } payload;

    memcpy(&payload, frame->payload, what <= FLOW_CYCLE ? sizeof payload.token : sizeof payload.seconds);
    note_activity(p);
    if (what == FLOW_TOKEN) {
        hold_token(&runtime_of(p)->cycles, &payload.token);
    } else if (what == FLOW_CYCLE) {
        return_token(p, &payload.token);
    } else if (what == FLOW_CENSUS_REQUEST) {
        request_census(p, payload.seconds);
    } else if (what == FLOW_CENSUS) {
        open_census(p, payload.seconds);
    } else if (what == FLOW_CENSUS_ANSWER) {
        struct census *census = census_of(p);

        census->missing--;
        census->all_wait = census->all_wait && frame->envelope->sequence != 0;
        close_census_if_complete(p);
    } else {
        all_wait(p);
    }
}
