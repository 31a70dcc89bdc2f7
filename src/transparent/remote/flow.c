/* Flow control between two programs, whatever way their pieces take.
 *
 * A sender may have a window of bytes under way or buffered at the receiver, which returns credit
 * as its program receives them. A message that does not fit is offered: its bytes stay with the
 * sender until a receive has matched it, or until the receiver is idle and has capacity for them.
 *
 * A program may rely on more buffering than that. So a sender that is blocked on an offer sends a
 * probe to the receiver, and a rank that is blocked too passes it to the rank that it waits for. If
 * the probe returns, the waits form a cycle, and the sender enlarges its window. A rank that waits
 * for any rank, or polls, cannot tell: it returns the probe after a time that grows with the new
 * window. */
#include "transparent/remote/remote.h"

#define WINDOWS_ALL    (16U << 20) /* of all senders to a rank */
#define WINDOW_MIN     (256U << 10)
#define WINDOW_MAX     (1U << 20)
#define OVERHEAD       512U                /* what a buffered message costs beside its bytes */
#define LONG_BYTES     (64U << 10)         /* longer messages leave a quarter of the window to the others */
#define STALL_SECONDS  0.01                /* before a probe is sent or passed on */
#define PROBE_SECONDS  1.0                 /* at most, between two probes */
#define BYTES_A_SECOND (4.0 * 1024 * 1024) /* the growth of a window without a proven cycle */

typedef struct account {
    /* As a sender. */
    uint64_t window, owed;
    /* As a receiver. */
    uint64_t granted, buffered;
    back_deferred *offers, **offers_end; /* not requested yet, oldest first */
    struct account *next_offering;
    bool is_offering; /* it is in that list */
} account;

typedef struct probe {
    uint64_t window; /* that the origin needs */
    uint64_t stall;  /* the origin's number for it */
    uint32_t origin, receiver;
    uint32_t hops;
    uint32_t unused;
} probe;

static account *accounts; /* by rank; each is filled in at its first use */
static uint32_t first_window;
static account *offering;
static size_t open_offers;
static bool is_finishing;

static struct {
    uint64_t number;
    double since; /* 0: the program has sent or received since */
    double probe_at;
    probe *probes; /* of other ranks, one for each origin */
    size_t count, capacity;
} stall;

static uint64_t cost_of(uint64_t bytes)
{
    return bytes + OVERHEAD;
}

void flow_open(void)
{
    const uint32_t share = WINDOWS_ALL / back_size();
    const uint32_t capped = share < WINDOW_MAX ? share : WINDOW_MAX;

    first_window = capped > WINDOW_MIN ? capped : WINDOW_MIN;
    accounts = memory_zeroed(back_size() * sizeof *accounts);
}

static inline account *account_of(uint32_t peer)
{
    account *a = &accounts[peer];

    if (__builtin_expect(a->window == 0, 0)) {
        *a = (account){.window = first_window, .granted = first_window, .offers_end = &a->offers};
    }
    return a;
}

void flow_finish(void)
{
    is_finishing = true;
}

static void end_stall(void)
{
    stall.number++;
    stall.since = 0;
    stall.count = 0;
}

/* ---------------------------------------------------------------- credit */

bool flow_is_congested(uint32_t to, size_t bytes)
{
    const account *a = account_of(to);

    return to != back_rank() && a->owed + cost_of(bytes) > (bytes > LONG_BYTES ? a->window / 4 * 3 : a->window);
}

void flow_sent(uint32_t to, size_t bytes)
{
    account_of(to)->owed += cost_of(bytes);
    end_stall();
}

void flow_credited(uint32_t from, uint64_t credit)
{
    account_of(from)->owed -= credit;
}

/* Credit travels with any piece. It gets one of its own only if the traffic is one-sided. */
static void add_credit(uint32_t to, int64_t bytes)
{
    if (to != back_rank() && routes_add_credit(to, bytes) > (int64_t)(account_of(to)->granted / 2) && !is_finishing) {
        outbox_post(to, PIECE_CREDIT, 0, 0, NULL, 0);
    }
}

void flow_received(const back_message *message)
{
    end_stall();
    if (message->deferred == NULL) {
        add_credit(message->from, (int64_t)cost_of(message->bytes));
    }
}

void flow_buffered(uint32_t from, size_t bytes, bool begins)
{
    const int64_t change = begins ? (int64_t)cost_of(bytes) : -(int64_t)cost_of(bytes);

    account_of(from)->buffered += (uint64_t)change;
    add_credit(from, -change);
}

/* ---------------------------------------------------------------- offers */

back_sending *flow_offer(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    back_sending *sending = memory_alloc(sizeof *sending);
    const uint64_t handle = (uintptr_t)sending;

    *sending = (back_sending){.state = SENDING_OFFERED, .kind = PIECE_PAYLOAD, .to = to, .data = data, .left = bytes};
    open_offers++;
    end_stall();
    outbox_post(to, PIECE_OFFER, word, bytes, &handle, sizeof handle);
    return sending;
}

bool flow_has_offers(void)
{
    return open_offers > 0;
}

static void send_payload(const port_piece *request, const void *body)
{
    back_sending *sending = (back_sending *)(uintptr_t)request->value; // NOLINT(performance-no-int-to-ptr): own handle

    memcpy(&sending->value, body, sizeof sending->value);
    sending->is_requested = true;
    open_offers--;
    end_stall();
    if (!outbox_try(sending)) {
        outbox_queue(sending);
    }
}

back_deferred *flow_offered(uint32_t from, const port_piece *piece, const void *body)
{
    account *a = account_of(from);
    back_deferred *deferred = memory_alloc(sizeof *deferred);

    *deferred = (back_deferred){.link = a->offers_end, .from = from, .bytes = piece->value};
    memcpy(&deferred->handle, body, sizeof deferred->handle);
    *a->offers_end = deferred;
    a->offers_end = &deferred->next;
    if (!a->is_offering) {
        a->is_offering = true;
        a->next_offering = offering;
        offering = a;
    }
    return deferred;
}

void flow_request(back_deferred *deferred, void *data)
{
    const uint64_t handle = (uintptr_t)deferred;

    if (deferred->link == NULL) {
        return;
    }
    *deferred->link = deferred->next;
    *(deferred->next != NULL ? &deferred->next->link : &account_of(deferred->from)->offers_end) = deferred->link;
    deferred->link = NULL;
    deferred->data = data;
    outbox_post(deferred->from, PIECE_REQUEST, 0, deferred->handle, &handle, sizeof handle);
}

void flow_fetched(back_deferred *deferred, void *data)
{
    if (deferred->is_prefetched) {
        if (deferred->bytes > 0) {
            memcpy(data, deferred->data, deferred->bytes);
        }
        account_of(deferred->from)->buffered -= cost_of(deferred->bytes);
        free(deferred->data);
    }
    free(deferred);
    end_stall();
}

/* Requests each sender's oldest offers, as far as its window has capacity for them. */
static void prefetch(void)
{
    for (account **at = &offering; *at != NULL;) {
        account *a = *at;

        while (a->offers != NULL && a->buffered + cost_of(a->offers->bytes) <= a->granted) {
            back_deferred *first = a->offers;

            a->buffered += cost_of(first->bytes);
            first->is_prefetched = true;
            first->data = memory_alloc(first->bytes);
            flow_request(first, first->data);
        }
        a->is_offering = a->offers != NULL;
        if (a->is_offering) {
            at = &a->next_offering;
        } else {
            *at = a->next_offering;
        }
    }
}

/* ---------------------------------------------------------------- cycles */

static void post_probe(uint32_t to, const probe *p)
{
    outbox_post(to, PIECE_PROBE, 0, 0, p, sizeof *p);
}

static void take_probe(const probe *p)
{
    size_t i = 0;

    if (p->origin == back_rank()) {
        if (p->stall == stall.number && p->window > account_of(p->receiver)->window) {
            account_of(p->receiver)->window = p->window;
            outbox_post(p->receiver, PIECE_WINDOW, 0, p->window, NULL, 0);
            stall.since = 0; /* if that is not enough, the next probe follows soon */
        }
        return;
    }
    while (i < stall.count && stall.probes[i].origin != p->origin) {
        i++;
    }
    memory_require(CAIRN_RESERVE(stall.probes, stall.capacity, i + 1));
    stall.probes[i] = *p;
    stall.count += i == stall.count;
}

void flow_control(uint32_t from, const port_piece *piece, const void *body)
{
    probe p;

    if (piece->kind == PIECE_REQUEST) {
        send_payload(piece, body);
    } else if (piece->kind == PIECE_WINDOW) {
        account_of(from)->granted = piece->value;
    } else {
        memcpy(&p, body, sizeof p);
        take_probe(&p);
    }
}

static void pass_probes(uint32_t awaited, double elapsed)
{
    size_t kept = 0;

    for (size_t i = 0; i < stall.count; i++) {
        probe *p = &stall.probes[i];

        if (awaited != BACK_ANY && awaited != back_rank()) {
            if (++p->hops < back_size()) { /* or else it circles in a cycle without its origin */
                post_probe(awaited, p);
            }
        } else if (elapsed * BYTES_A_SECOND > (double)p->window) {
            post_probe(p->origin, p);
        } else {
            stall.probes[kept++] = *p;
        }
    }
    stall.count = kept;
}

static void send_probe(const flow_stall *s, double elapsed)
{
    const uint64_t window = account_of(s->offer->to)->window;
    const uint64_t cost = cost_of(s->offer->left);
    const probe p = {.window = window + (cost > window ? cost : window),
                     .stall = stall.number,
                     .origin = back_rank(),
                     .receiver = s->offer->to};

    if (s->awaited != BACK_ANY || elapsed * BYTES_A_SECOND > (double)p.window) {
        post_probe(p.receiver, &p);
        stall.probe_at = s->now + (elapsed < PROBE_SECONDS ? elapsed : PROBE_SECONDS);
    }
}

void flow_stalled(const flow_stall *s)
{
    prefetch();
    if (stall.since <= 0) {
        stall.since = s->now;
        stall.probe_at = s->now;
    }
    const double elapsed = s->now - stall.since;

    if (elapsed < STALL_SECONDS) {
        return;
    }
    pass_probes(s->awaited, elapsed);
    if (s->offer != NULL && s->offer->state == SENDING_OFFERED && s->now >= stall.probe_at) {
        send_probe(s, elapsed);
    }
}
