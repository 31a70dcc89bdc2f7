/* A restore needs no care here until it is noticed, by the port's new key: the endpoint's calls
 * fail, no frame of the old key is read, and pieces are kept as usual.
 *
 * When a pair fails, the endpoint is closed, and the next piece for another host opens a new one.
 * A rank whose endpoint fails as a whole opens none until the next rollback or launch. */
#include "transparent/remote/pairs.h"

#include "foundation/os/time.h"
#include "mpi/route.h"
#include "transparent/remote/remote.h"

#include <stdio.h>

#define NOTICE_BYTES (ENDPOINT_TEXT_BYTES + 128)
#define TICK_SECONDS 2.0
#define RETRY_SHARE  (1.0 / 8) /* of the time since the address came, between two tries to connect */

pairs_state pairs;

static peer *busy;
static bool is_given_up;
static bool has_named_pair; /* that cannot connect: one for a rank is enough, where a host is cut off */
static char last_loss[ENDPOINT_TEXT_BYTES];
static double tick_at;

static struct {
    port_piece piece;
    char text[NOTICE_BYTES]; /* "": there is none to be put */
} notice;

static uint32_t rank_of(const peer *p)
{
    return (uint32_t)(p - pairs.peers);
}

void pairs_mark_busy(peer *p)
{
    if (!p->is_busy) {
        p->is_busy = true;
        p->next_busy = busy;
        busy = p;
    }
}

/* ---------------------------------------------------------------- warnings */

static void put_notice(void)
{
    if (pairs.user.relay(&notice.piece, notice.text, (uint32_t)strlen(notice.text))) {
        notice.text[0] = '\0';
    }
}

/* `p` is NULL if the warning concerns all other hosts. Both ranks of a pair write the same words,
 * which are then printed once. */
static void warn(const peer *p, const char *effect, const char *cause, bool may_be_death)
{
    const uint32_t own = pairs.own.rank;
    char parties[48] = "hosts";

    if (p != NULL) {
        const uint32_t other = rank_of(p);

        (void)snprintf(parties, sizeof parties, "ranks %u and %u", own < other ? own : other,
                       own < other ? other : own);
    }
    notice.piece = (port_piece){.kind = PIECE_NOTICE, .peer = own, .word = may_be_death};
    (void)snprintf(notice.text, sizeof notice.text, "messages between %s %s: %s", parties, effect, cause);
    put_notice();
}

static void warn_of_pair(const peer *p, const char *cause, bool may_be_death)
{
    if (!has_named_pair) {
        has_named_pair = true;
        warn(p, ROUTE_SLOWER, cause, may_be_death);
    }
}

void pairs_warn_silent(const peer *p)
{
    static const char cause[] = "the ranks cannot connect to each other; is there a firewall?";

    for (uint32_t i = 0; i < back_size(); i++) {
        if (pairs.peers[i].pair.is_open) {
            warn_of_pair(p, cause, true);
            return;
        }
    }
    warn(NULL, ROUTE_SLOWER, cause, true);
}

/* ---------------------------------------------------------------- opening and closing */

static void note_loss(uint32_t rank, const char *cause)
{
    peer *const p = &pairs.peers[rank];

    (void)snprintf(last_loss, sizeof last_loss, "%s", cause);
    kept_doubt(&p->pair);
    pairs_mark_busy(p);
}

bool pairs_open(void)
{
    return fabric_is_open() || fabric_open(note_loss);
}

static void close_endpoint(bool withdraws)
{
    fabric_close();
    pairs.is_wanted = false;
    pairs.needs_companion = false;
    pairs.lately_relayed = RELAYED_MEMORY;
    for (uint32_t i = 0; i < back_size(); i++) {
        peer *const p = &pairs.peers[i];

        if (p->is_busy || p->is_invited || p->pair.has_told || p->pair.has_heard || p->pair.first != NULL ||
            p->pair.failures > 0) {
            kept_closed(&pairs.own, &p->pair, withdraws);
            p->half_sent = NULL;
            p->is_invited = false;
            p->relayed = 0;
            pairs_mark_busy(p);
        }
    }
}

/* The core has begun a new generation. */
static void end_generation(void)
{
    close_endpoint(true);
    if (!kept_is_allowed(&pairs.own, NULL)) {
        warn(NULL, ROUTE_SLOWER, "the network has failed too often", false);
    }
}

/* The peer has just replied, so its death is not the cause. */
static void fail_pair(peer *p, const char *cause)
{
    kept_failed(&pairs.own, &p->pair);
    warn(p, kept_is_allowed(&pairs.own, &p->pair) ? ROUTE_AGAIN : ROUTE_SLOWER, cause, false);
    end_generation();
}

bool pairs_review(void)
{
    const char *const failure = fabric_failure(); /* before the key, since a restore makes calls fail too */
    const uint64_t key = atomic_load(&remote_port.header->lane_key);

    if (key != pairs.port_key) {
        pairs.peers = pairs.peers != NULL ? pairs.peers : memory_zeroed(back_size() * sizeof *pairs.peers);
        close_endpoint(false);
        pairs.port_key = key;
        pairs.own.generation = 0;
        is_given_up = false;
        has_named_pair = false;
    } else if (failure != NULL) {
        if (!pairs.own.is_finishing) { /* or else a peer has merely ended */
            warn(NULL, ROUTE_SLOWER, failure, fabric_is_open());
        }
        kept_failed(&pairs.own, NULL);
        close_endpoint(true);
        is_given_up = true;
    }
    return pairs.port_key != 0 && !is_given_up && kept_is_allowed(&pairs.own, NULL);
}

static void add_address(peer *p, const endpoint_address *address)
{
    if (pairs_open() && fabric_add(rank_of(p), address)) {
        kept_addressed(&pairs.own, &p->pair, rank_of(p));
        p->addressed_at = cairn_monotonic();
    } else if (fabric_failure() == NULL) {
        kept_refused(&pairs.own, &p->pair);
        warn_of_pair(p, last_loss, false);
    }
}

void pairs_read_note(const port_piece *piece, uint32_t bytes)
{
    const kept_note note = {.step = (kept_step)piece->word, .taken = piece->number, .key = piece->value};
    peer *const p = &pairs.peers[piece->peer];
    kept_news news = KEPT_NO_NEWS;

    while ((news = kept_read_note(&pairs.own, &p->pair, &note, pairs_key(pairs.port_key))) == KEPT_OUTDATED) {
        end_generation();
    }
    if (news == KEPT_BROKEN) {
        fail_pair(p, last_loss);
    } else if (news == KEPT_ADDRESS && bytes == sizeof(endpoint_address)) {
        add_address(p, (const endpoint_address *)(piece + 1));
    }
    pairs_mark_busy(p);
}

/* ---------------------------------------------------------------- the steps of a pair */

static bool relay_step(const peer *p, kept_step step, uint32_t taken)
{
    const kept_note note = kept_note_for(&pairs.own, step, pairs_key(pairs.port_key), taken);
    const port_piece piece = {.kind = PIECE_LANE,
                              .peer = rank_of(p),
                              .word = note.step,
                              .value = note.key,
                              .number = note.taken,
                              .session = (uint16_t)(pairs.session - PORT_LANE_SKEW)};

    return pairs.user.relay(&piece, fabric_address(), step == KEPT_TELL ? sizeof(endpoint_address) : 0);
}

static kept_frame head_for(const peer *p, uint32_t taken)
{
    return kept_frame_for(&pairs.own, &p->pair, pairs_key(pairs.port_key), taken,
                          atomic_load(&remote_port.header->stamp));
}

static bool send_piece(peer *p, uint32_t taken)
{
    outgoing *const out = (outgoing *)p->pair.unsent;
    const bool is_bulk = fabric_is_bulk(out->frame.bytes);

    out->frame.head = head_for(p, taken);
    if (!fabric_send(rank_of(p), &out->frame, sizeof out->frame + (is_bulk ? 0 : out->frame.bytes))) {
        return false;
    }
    p->half_sent = is_bulk ? out : NULL;
    return true;
}

/* Some providers connect anew at each try, for as long as the peer cannot be reached. */
static bool send_signal(peer *p, uint32_t taken)
{
    const kept_frame head = head_for(p, taken);

    if (!p->pair.has_heard) {
        const double now = cairn_monotonic();

        if (now < p->retry_at) {
            return false;
        }
        p->retry_at = now + ((now - p->addressed_at) * RETRY_SHARE);
    }
    return fabric_send(rank_of(p), &head, sizeof head);
}

static bool make_step(peer *p, kept_step step, uint32_t taken)
{
    const outgoing *const first = (const outgoing *)p->pair.first;

    switch (step) {
    case KEPT_RELEASE:
        return true;
    case KEPT_REPEAT:
        return pairs.user.relay(&first->frame.piece, first->body, first->frame.bytes);
    case KEPT_SEND:
        return send_piece(p, taken);
    case KEPT_SIGNAL:
        return send_signal(p, taken);
    default:
        return relay_step(p, step, taken);
    }
}

bool pairs_serve(peer *p)
{
    const uint32_t taken = pairs.user.taken(rank_of(p));

    for (bool has_moved = false;; has_moved = true) {
        if (p->half_sent != NULL && fabric_send_bulk(rank_of(p), &p->half_sent->frame, p->half_sent->body)) {
            p->half_sent = NULL;
        }
        const kept_step step = kept_next(&p->pair, taken);

        if (step == KEPT_NOTHING && p->half_sent == NULL) {
            return has_moved;
        }
        const bool needs_fabric = step == KEPT_NOTHING || step == KEPT_SEND || step == KEPT_SIGNAL;

        if ((p->half_sent != NULL && needs_fabric) || !make_step(p, step, taken)) {
            pairs_mark_busy(p);
            return has_moved;
        }
        kept_piece *const done = kept_done(&pairs.own, &p->pair, step, taken);

        pairs.releases += done != NULL && done->is_lent;
        free(done);
    }
}

bool pairs_serve_busy(void)
{
    peer *next = busy;
    bool has_moved = false;

    if (notice.text[0] != '\0') {
        put_notice();
    }
    for (busy = NULL; next != NULL;) {
        peer *const p = next;

        next = p->next_busy;
        p->is_busy = false;
        if (p->is_invited && fabric_is_open()) {
            kept_invite(&pairs.own, &p->pair);
        }
        has_moved = pairs_serve(p) || has_moved;
    }
    return has_moved;
}

bool pairs_are_busy(void)
{
    return busy != NULL || notice.text[0] != '\0';
}

void pairs_ask_all(void)
{
    for (uint32_t i = 0; i < back_size(); i++) {
        if (pairs.peers[i].pair.first != NULL) {
            kept_ask(&pairs.own, &pairs.peers[i].pair);
            (void)pairs_serve(&pairs.peers[i]);
        }
    }
}

void pairs_watch(void)
{
    const double now = cairn_monotonic();

    if (now < tick_at) {
        return;
    }
    tick_at = now + TICK_SECONDS;
    for (uint32_t i = 0; i < back_size(); i++) {
        if (!kept_tick(&pairs.own, &pairs.peers[i].pair)) {
            fail_pair(&pairs.peers[i], "the network has lost messages");
        } else if (pairs.peers[i].pair.first != NULL) {
            pairs_mark_busy(&pairs.peers[i]);
        }
    }
}
