/* Flow control (flow.h): the search for cycles of waits.
 *
 * A program may rely on buffering: its receiver waits, perhaps through others, for a sender that
 * waits for credit. So a blocked sender sends a token along the waits, as in the edge chasing of
 * Chandy, Misra and Haas. A rank that runs drops it. If the token comes back, nobody will return
 * credit, and the sender doubles its window. A stale token therefore costs memory, and never changes
 * a result.
 *
 * A rank that waits for any rank keeps the token, and requests a census: a wave down the spanning
 * tree and back that finds out whether all ranks wait. One census serves all tokens. */
#include "protocols/flow/flow.h"

#include "protocols/spanning/spanning.h"

#define EAGER_BYTES       4096 /* Open MPI buffers no longer message on one host */
#define QUIET_SECONDS     0.02 /* of waiting, without any activity */
#define POLL_SECONDS      1.0  /* the same of polling, for a message that Open MPI would not buffer */
#define TOKEN_SECONDS_MIN 0.005
#define TOKEN_SECONDS_MAX 1.0

static void send_frame(fc_core *core, uint32_t to, fc_frame frame)
{
    core->driver->send_frame(core->context, to, &frame);
}

static void return_token(fc_core *core, fc_frame token)
{
    token.kind = FC_CYCLE;
    if (token.origin == core->self) {
        fc_window_frame(core, core->self, &token);
    } else {
        send_frame(core, token.origin, token);
    }
}

/* ---------------------------------------------------------------- the census */

/* Returns their number. */
static uint32_t send_to_children(fc_core *core, fc_frame frame)
{
    const spanning_tree tree = spanning_of(core->count);
    uint32_t count = 0;

    for (uint32_t at = core->self; (at = spanning_next_child(&tree, core->self, at)) != SPANNING_NONE; count++) {
        send_frame(core, at, frame);
    }
    return count;
}

static void send_to_parent(fc_core *core, fc_frame frame)
{
    const spanning_tree tree = spanning_of(core->count);

    send_frame(core, spanning_parent(&tree, core->self), frame);
}

static void open_census(fc_core *core, double poll_seconds)
{
    const uint32_t children = send_to_children(core, (fc_frame){.kind = FC_CENSUS, .poll_seconds = poll_seconds});

    core->census =
        (struct fc_census){.poll_seconds = poll_seconds, .missing = children, .is_undecided = true, .all_wait = true};
    for (fc_held *held = core->tokens; held < core->tokens + core->token_count; held++) {
        held->is_in_census = held->awaits_census && held->token.poll_seconds <= poll_seconds;
    }
}

static void request_census(fc_core *core, double poll_seconds)
{
    if (poll_seconds <= core->census.requested) {
        return;
    }
    core->census.requested = poll_seconds;
    if (core->self != 0) {
        send_to_parent(core, (fc_frame){.kind = FC_CENSUS_REQUEST, .poll_seconds = poll_seconds});
    } else if (core->census.poll_seconds <= 0.0) {
        open_census(core, poll_seconds);
    }
}

static void all_wait(fc_core *core)
{
    (void)send_to_children(core, (fc_frame){.kind = FC_ALL_WAIT});
    for (uint32_t i = core->token_count; i-- > 0;) {
        if (core->tokens[i].is_in_census) {
            return_token(core, core->tokens[i].token);
            core->tokens[i] = core->tokens[--core->token_count];
        }
    }
}

/* Counts the answer of a child, or this rank's own. */
static void count_answer(fc_core *core, bool waits)
{
    struct fc_census *census = &core->census;

    census->all_wait = census->all_wait && waits;
    if (census->missing > 0 || census->is_undecided) {
        return;
    }
    census->poll_seconds = 0.0;
    if (core->self != 0) {
        send_to_parent(core, (fc_frame){.kind = FC_CENSUS_ANSWER, .number = census->all_wait});
        return;
    }
    if (census->all_wait) {
        all_wait(core);
    }
    if (census->requested > 0.0) {
        open_census(core, census->requested);
    }
}

static void answer_census(fc_core *core, bool waits)
{
    if (core->census.is_undecided) {
        core->census.is_undecided = false;
        count_answer(core, waits);
    }
}

/* ---------------------------------------------------------------- tokens */

/* A rank that has done something since a token or a census came was running. */
static void note_activity(fc_core *core)
{
    if (core->seen_activity != *core->activity) {
        core->seen_activity = *core->activity;
        core->waits_since = 0.0;
        core->token_count = 0;
        answer_census(core, false);
    }
}

/* Its origin repeats a token. A repetition stays in the census of the first one, which may take
 * longer than their interval. */
static void hold_token(fc_core *core, const fc_frame *token)
{
    fc_held *held = core->tokens;

    while (held < core->tokens + core->token_count && held->token.origin != token->origin) {
        held++;
    }
    const bool is_first = held == core->tokens + core->token_count;

    if (is_first || held->token.number != token->number || held->token.receiver != token->receiver) {
        *held = (fc_held){.token = *token};
    }
    held->is_new = true;
    core->token_count += is_first;
}

/* A cycle without the origin concerns the origin only if no blocked sender is in it. Such a sender
 * has its own token. It and its receiver also seem to form a cycle whenever they take turns on one
 * core, since the token then crosses the payloads that end the receiver's wait. */
static void pass_token(fc_core *core, fc_frame token, fc_wait how, uint32_t awaited)
{
    token.senders += how == FC_SENDS;
    if (awaited == token.origin || (awaited == token.landmark && token.senders == 0)) {
        return_token(core, token);
        return;
    }
    if (awaited == token.landmark) {
        return;
    }
    token.hops++;
    if ((token.hops & (token.hops - 1)) == 0) {
        token.landmark = core->self;
        token.senders = how == FC_SENDS;
    }
    send_frame(core, awaited, token);
}

/* Seconds for which this rank must have waited before it passes a token on. */
static double quiet_seconds(const fc_frame *token, fc_wait how, uint32_t awaited)
{
    if (how == FC_POLLS) {
        return token->poll_seconds;
    }
    return how == FC_RECEIVES && token->hops == 0 && awaited == token->origin ? 0.0 : QUIET_SECONDS;
}

void fc_waits(fc_core *core, fc_wait how, uint32_t awaited, double now)
{
    note_activity(core);
    core->waits_since = core->waits_since > 0.0 ? core->waits_since : now;
    const double waited = now - core->waits_since;

    for (uint32_t i = core->token_count; i-- > 0;) {
        fc_held *held = &core->tokens[i];

        if (!held->is_new || waited < quiet_seconds(&held->token, how, awaited)) {
            continue;
        }
        if (awaited < core->count && awaited != core->self) {
            pass_token(core, held->token, how, awaited);
            *held = core->tokens[--core->token_count];
        } else {
            held->is_new = false;
            held->awaits_census = true;
            request_census(core, held->token.poll_seconds);
        }
    }
    if (waited >= (how == FC_POLLS ? core->census.poll_seconds : QUIET_SECONDS)) {
        answer_census(core, true);
    }
}

/* A program that polls may only be computing, so the more memory is at stake, the longer it has to
 * poll. Few programs rely on the buffering of long messages, so for these it has to poll much
 * longer. */
static double poll_seconds_for(const fc_core *core, const fc_send *send)
{
    const int64_t limit = fc_window_of(core->driver->peer(core->context, send->to), send->bytes)->limit;
    const double windows = (send->is_oversize ? (double)send->bytes : (double)limit) / FC_WINDOW_MAX;

    return (send->bytes > EAGER_BYTES ? POLL_SECONDS : QUIET_SECONDS) * (windows > 1.0 ? windows : 1.0);
}

void fc_send_waits(fc_core *core, fc_send *send, double now, double timeout)
{
    if (fc_follow_cycle(core, send)) {
        return;
    }
    send->waits_since = send->waits_since > 0.0 ? send->waits_since : now;
    const double waited = now - send->waits_since;
    const double interval = waited / 2 < TOKEN_SECONDS_MAX ? waited / 2 : TOKEN_SECONDS_MAX;

    /* No token can follow a wait outside MPI. */
    if (waited >= timeout && (!send->is_oversize || send->bytes <= FC_WINDOW_MAX)) {
        fc_overdraw(core, send);
        return;
    }
    if (waited > TOKEN_SECONDS_MIN && now > core->token_at + interval) {
        core->token_at = now;
        send_frame(core, send->to,
                   (fc_frame){.kind = FC_TOKEN,
                              .number = send->sequence,
                              .poll_seconds = poll_seconds_for(core, send),
                              .origin = core->self,
                              .receiver = send->to,
                              .landmark = core->self});
    }
    fc_waits(core, FC_SENDS, send->to, now);
}

void fc_take_frame(fc_core *core, uint32_t from, const fc_frame *frame)
{
    note_activity(core);
    if (frame->kind <= FC_CYCLE) {
        fc_window_frame(core, from, frame);
    } else if (frame->kind == FC_TOKEN) {
        hold_token(core, frame);
    } else if (frame->kind == FC_CENSUS_REQUEST) {
        request_census(core, frame->poll_seconds);
    } else if (frame->kind == FC_CENSUS) {
        open_census(core, frame->poll_seconds);
    } else if (frame->kind == FC_CENSUS_ANSWER) {
        core->census.missing--;
        count_answer(core, frame->number != 0);
    } else {
        all_wait(core);
    }
}
