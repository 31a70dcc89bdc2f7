#include "transparent/remote/direct.h"

#include "foundation/os/time.h"
#include "transparent/remote/pairs.h"
#include "transparent/remote/remote.h"

/* A pair whose handshake is not complete after both of these is reported. */
#define SILENT_PIECES  256U
#define SILENT_SECONDS 10.0

static const kept_limits limits = {.pair = 4U << 20,
                                   .copies = 16U << 20,
                                   .reserve = 32U << 10,
                                   .unasked = 128U << 10,
                                   .failures = 2,
                                   .generations = 8};

/* ---------------------------------------------------------------- the lane as a whole */

void direct_open(const direct_user *callbacks, uint16_t own_session)
{
    pairs.user = *callbacks;
    pairs.session = own_session;
    pairs.own = (kept_rank){.limits = limits, .rank = back_rank()};
}

void direct_finish(void)
{
    pairs.own.is_finishing = true;
    pairs.is_wanted = false;
    if (pairs.peers != NULL) {
        pairs_ask_all();
    }
}

void direct_close(void)
{
    if (pairs.peers != NULL) {
        fabric_close();
    }
}

bool direct_is_in_use(void)
{
    return pairs.peers != NULL;
}

bool direct_reaches(uint32_t rank)
{
    if (pairs.peers == NULL || pairs.needs_companion || pairs.own.is_finishing) {
        return false;
    }
    return rank == BACK_ANY ? pairs.lately_relayed == 0 : pairs.peers[rank].pair.is_open;
}

cairn_route direct_route(uint32_t rank)
{
    if (!pairs_review() || !kept_is_allowed(&pairs.own, &pairs.peers[rank].pair)) {
        return CAIRN_ROUTE_COMPANIONS;
    }
    return pairs.peers[rank].pair.is_open ? CAIRN_ROUTE_FABRIC : CAIRN_ROUTE_PENDING;
}

bool direct_is_busy(void)
{
    return pairs_are_busy() || fabric_is_sending();
}

bool direct_keeps_pieces(void)
{
    return pairs.own.pieces > 0;
}

/* ---------------------------------------------------------------- sending */

/* A piece for this peer goes through the companions, although it could go directly. */
static void invite(peer *p)
{
    if (!p->is_invited) {
        p->is_invited = true;
        pairs.is_wanted = !fabric_is_open();
        pairs_mark_busy(p);
    } else if (p->pair.has_address && p->relayed <= SILENT_PIECES && ++p->relayed > SILENT_PIECES) {
        if (cairn_monotonic() - p->addressed_at > SILENT_SECONDS) {
            pairs_warn_silent(p);
        } else {
            p->relayed = SILENT_PIECES;
        }
    }
}

static void keep(peer *p, const port_piece *piece, const void *body, uint32_t bytes)
{
    const bool is_lent = fabric_is_bulk(bytes);
    outgoing *const out = memory_alloc(sizeof *out + (is_lent ? 0 : bytes));

    *out = (outgoing){.kept = {.number = piece->number, .bytes = bytes, .is_lent = is_lent},
                      .body = is_lent ? body : out + 1,
                      .frame = {.bytes = bytes, .piece = *piece}};
    if (!is_lent && bytes > 0) {
        memcpy(out + 1, body, bytes);
    }
    kept_add(&pairs.own, &p->pair, &out->kept);
}

kept_way direct_put(const port_piece *piece, const void *body, uint32_t bytes)
{
    const bool is_usable = pairs_review();

    if (pairs.peers == NULL) {
        return KEPT_RELAYED;
    }
    peer *const p = &pairs.peers[piece->peer];
    const kept_way way = kept_choose(&pairs.own, &p->pair);

    if (way == KEPT_DIRECT) {
        keep(p, piece, body, bytes);
    } else if (way == KEPT_RELAYED && is_usable && !pairs.own.is_finishing && kept_is_allowed(&pairs.own, &p->pair) &&
               remote_port.addresses[piece->peer].pid == 0) {
        invite(p);
    }
    (void)pairs_serve(p);
    if (kept_must_ask_all(&pairs.own)) {
        pairs_ask_all();
    }
    return way;
}

bool direct_holds(uint32_t to, uint32_t number)
{
    return pairs.peers != NULL && kept_holds(&pairs.peers[to].pair, number);
}

uint64_t direct_releases(void)
{
    return pairs.releases;
}

/* ---------------------------------------------------------------- receiving */

void direct_note_relayed(const port_piece *piece, uint32_t bytes)
{
    pairs.lately_relayed = RELAYED_MEMORY;
    if (piece->kind == PIECE_LANE && pairs_review()) {
        pairs_read_note(piece, bytes);
    }
}

static bool is_well_formed(const fabric_arrival *arrival)
{
    const fabric_frame *const frame = arrival->frame;

    if (arrival->bytes < sizeof frame->head || frame->head.from >= back_size()) {
        return false;
    }
    return arrival->bytes == sizeof frame->head ||
           (arrival->bytes >= sizeof *frame && frame->bytes <= PORT_PIECE_MAX &&
            arrival->bytes == sizeof *frame + (fabric_is_bulk(frame->bytes) ? 0 : frame->bytes));
}

/* Returns false if the frame has to wait for this rank to record. */
static bool read_frame(fabric_arrival *arrival)
{
    const kept_frame *const head = &arrival->frame->head;
    const uint64_t stamp = atomic_load(&remote_port.header->stamp);
    const uint64_t key = pairs_key(atomic_load(&remote_port.header->lane_key));
    const kept_turn turn = is_well_formed(arrival) ? kept_frame_turn(&pairs.own, head, stamp, key) : KEPT_PAST;

    if (turn == KEPT_DUE) {
        kept_read(&pairs.peers[head->from].pair, head);
        pairs_mark_busy(&pairs.peers[head->from]);
        arrival->state = ARRIVAL_READ;
    }
    if (turn == KEPT_PAST || (turn == KEPT_DUE && arrival->bytes == sizeof *head)) {
        fabric_release(arrival);
    }
    return turn != KEPT_EARLY;
}

bool direct_poll(void)
{
    bool has_moved = false;

    if (pairs_review() && pairs.is_wanted) {
        pairs.is_wanted = false;
        if (!pairs_open()) {
            return true;
        }
    }
    if (fabric_is_open()) {
        has_moved = fabric_poll();
        pairs.needs_companion = false;
        for (fabric_arrival *arrival = fabric_arrivals, *next; arrival != NULL; arrival = next) {
            next = arrival->next;
            if (arrival->state == ARRIVAL_UNREAD) {
                const bool is_read = read_frame(arrival);

                has_moved = has_moved || is_read;
                pairs.needs_companion = pairs.needs_companion || !is_read;
            }
        }
    }
    if (!has_moved && pairs.own.pieces > 0) {
        pairs_watch();
    }
    return pairs_serve_busy() || has_moved || fabric_failure() != NULL;
}

fabric_arrival *direct_due(void)
{
    for (fabric_arrival *arrival = fabric_arrivals, *next; arrival != NULL; arrival = next) {
        next = arrival->next;
        if (arrival->state == ARRIVAL_READ || arrival->state == ARRIVAL_LANDED) {
            const kept_turn turn =
                kept_piece_turn(arrival->frame->piece.number, pairs.user.taken(arrival->frame->head.from));

            if (turn == KEPT_DUE) {
                return arrival;
            }
            if (turn == KEPT_PAST) {
                fabric_release(arrival);
            }
        }
    }
    return NULL;
}

const void *direct_land(fabric_arrival *arrival, char *place)
{
    if (arrival->state == ARRIVAL_LANDED) {
        return arrival->place;
    }
    (void)fabric_land(arrival, place);
    return NULL;
}

void direct_taken(fabric_arrival *arrival)
{
    peer *const p = &pairs.peers[arrival->frame->head.from];

    pairs.lately_relayed -= pairs.lately_relayed > 0;
    if (arrival->state != ARRIVAL_FREE) {
        kept_took(&p->pair, &arrival->frame->head);
        fabric_release(arrival);
        (void)pairs_serve(p);
    }
}
