/* Goal: a token that finds a cycle of waits without its origin returns only if nobody in that cycle
 * can end it. Method: ranks 0 and 1 wait for each other, and the test carries the token of rank 2.
 * One such cycle is enough for all windows that fill before any rank receives. */
#include "protocols/flow/flow.h"

#include "support/unit.h"

enum { RANKS = 3, ORIGIN = 2, HOPS_MAX = 10 };

static fc_frame sent;
static bool has_sent;

static void send_frame(void *context, uint32_t to, const fc_frame *frame)
{
    (void)context;
    (void)to;
    sent = *frame;
    has_sent = true;
}

/* Whether the token returns that enters the cycle at rank 1. */
static bool returns(fc_wait wait_of_0, fc_wait wait_of_1)
{
    static const fc_driver driver = {.send_frame = send_frame};
    const uint64_t activity = 0;

    sent = (fc_frame){.kind = FC_TOKEN, .origin = ORIGIN, .receiver = 1, .landmark = ORIGIN};
    has_sent = true;
    for (uint32_t hops = 0; has_sent && sent.kind == FC_TOKEN && hops < HOPS_MAX; hops++) {
        const uint32_t self = 1 - (hops % 2);
        fc_held tokens[RANKS];
        fc_core core = {
            .driver = &driver, .self = self, .count = RANKS, .activity = &activity, .tokens = tokens, .waits_since = 1};

        has_sent = false;
        fc_take_frame(&core, 1 - self, &sent);
        fc_waits(&core, self == 0 ? wait_of_0 : wait_of_1, 1 - self, 2);
    }
    CU_ASSERT(!has_sent || sent.kind == FC_CYCLE); /* it does not go round for ever */
    return has_sent;
}

static void a_cycle_of_receivers_returns_the_token(void)
{
    CU_ASSERT(returns(FC_RECEIVES, FC_RECEIVES));
    CU_ASSERT(returns(FC_POLLS, FC_POLLS));
}

static void a_cycle_with_a_blocked_sender_drops_it(void)
{
    CU_ASSERT(!returns(FC_SENDS, FC_RECEIVES));
    CU_ASSERT(!returns(FC_RECEIVES, FC_SENDS));
}

static fc_peer peers[RANKS];

static fc_peer *peer_of(void *context, uint32_t rank)
{
    (void)context;
    return &peers[rank];
}

static void send_payload(void *context, fc_send *send, bool is_fetched)
{
    (void)context;
    (void)send;
    (void)is_fetched;
}

static void fill_and_defer(fc_core *core, fc_send *send)
{
    while (!fc_is_full(fc_window_of(&peers[send->to], send->bytes))) {
        fc_charge(&peers[send->to], send->bytes);
    }
    fc_defer(core, &peers[send->to], send);
}

/* Whether a send to rank 1 goes out at once, after a cycle has enlarged the window to rank 0. */
static bool follows_cycle(bool gets_credit)
{
    static const fc_driver driver = {.peer = peer_of, .send_frame = send_frame, .send_payload = send_payload};
    const uint64_t activity = 0;
    fc_held tokens[RANKS];
    fc_core core = {.driver = &driver, .self = ORIGIN, .count = RANKS, .activity = &activity, .tokens = tokens};
    fc_send first = {.sequence = 1, .bytes = 8, .to = 0};
    fc_send second = {.sequence = 1, .bytes = 8, .to = 1};

    fc_begin(&core);
    for (uint32_t rank = 0; rank < RANKS; rank++) {
        peers[rank] = (fc_peer){0};
        fc_peer_open(&core, &peers[rank]);
    }
    fill_and_defer(&core, &first);
    fc_take_frame(&core, 0, &(fc_frame){.kind = FC_CYCLE, .number = first.sequence, .receiver = 0});
    CU_ASSERT_PTR_NULL(first.link);
    if (gets_credit) {
        fc_take_frame(&core, 0, &(fc_frame){.kind = FC_CREDIT_SHORT, .number = FC_OVERHEAD});
    }
    fill_and_defer(&core, &second);
    fc_send_waits(&core, &second, 1, 300);
    return second.link == NULL;
}

static void other_windows_follow_a_cycle_until_credit_comes(void)
{
    CU_ASSERT(follows_cycle(false));
    CU_ASSERT(!follows_cycle(true));
}

UNIT_MAIN("flow_cycles", {"a cycle of receivers returns the token", a_cycle_of_receivers_returns_the_token},
          {"a cycle with a blocked sender drops it", a_cycle_with_a_blocked_sender_drops_it},
          {"other windows follow a cycle until credit comes", other_windows_follow_a_cycle_until_credit_comes})
