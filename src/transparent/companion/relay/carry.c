/* Each piece is one message of a channel. A long one is sent straight from `up`, and its space is
 * released when MPI has read it.
 *
 * Channels buffer without bound, and a program may be slower than the network. So a companion
 * confirms what it has put into `down`, and a sender stops at a window of unconfirmed bytes. A
 * receiver takes all pieces whenever it waits in MPI, so this cannot deadlock. The accounts start
 * at zero after a restore.
 *
 * A full window stops the pieces for all ranks, since they share `up`. So it is larger than the two
 * windows of the programs' flow control, and a program that computes does not fill it. */
#include "transparent/companion/relay/parts.h"

#include "foundation/base/array.h"
#include "protocols/flow/flow.h"
#include "rank/channel/bell.h"

#define WINDOW_BYTES   ((uint64_t)3 * FC_WINDOW_MAX)
#define CONFIRM_BYTES  (1U << 20)
#define PIECE_COST     128U         /* beside its bytes */
#define DOWN_FIRST     (256U << 10) /* the limit of `down`, which doubles when it is full */
#define NOTICE_SECONDS 10.0         /* a rollback comes sooner, if a rank's death has caused the notice */

enum { TAG_PIECE = CAIRN_RELAY_FIRST_TAG, TAG_CONFIRM };

static void drop_first_parcel(cairn_relay *relay)
{
    relay_parcel *parcel = relay->backlog;

    relay->backlog = parcel->next;
    free(parcel);
}

void relay_reset(cairn_relay *relay)
{
    while (relay->backlog != NULL) {
        drop_first_parcel(relay);
    }
    relay->first_send = 0;
    relay->send_count = 0;
    relay->has_stack = false;
    relay->notice[0] = '\0';
    relay->cursor = 0;
    relay->down = (stamped_writer){.lane = relay->own.down, .limit = DOWN_FIRST};
    memset(relay->accounts, 0, relay->count * sizeof *relay->accounts);
}

/* ---------------------------------------------------------------- from the program */

static void release_up(cairn_relay *relay, uint32_t end)
{
    _Atomic uint32_t *waits = &relay->own.up.control->writer_waits;

    stamped_release(&relay->own.up, end);
    atomic_thread_fence(memory_order_seq_cst);
    relay->must_wake = (atomic_load(waits) != 0 && atomic_exchange(waits, 0) != 0) || relay->must_wake;
}

static cairn_status finish_sends(cairn_relay *relay)
{
    for (; relay->first_send < relay->send_count; relay->first_send++) {
        relay_send *send = &relay->sends[relay->first_send];
        const cairn_status status = cairn_test(relay->process, &send->request, NULL);

        if (status == CAIRN_E_AGAIN) {
            break;
        }
        if (status != CAIRN_OK) {
            return status;
        }
        release_up(relay, send->end);
        relay->has_moved = true;
    }
    if (relay->first_send > 0 && relay->first_send >= relay->send_count / 2) {
        relay->send_count -= relay->first_send;
        memmove(relay->sends, relay->sends + relay->first_send, relay->send_count * sizeof *relay->sends);
        relay->first_send = 0;
    }
    return CAIRN_OK;
}

static cairn_status send_piece(cairn_relay *relay, const port_piece *piece, const stamped_record *record)
{
    cairn_request *request = NULL;
    cairn_status status = CAIRN_OK;

    if (!CAIRN_RESERVE(relay->sends, relay->send_capacity, relay->send_count + 1)) {
        return RELAY_FAIL(relay, CAIRN_E_NOMEM, "no memory for the program's messages");
    }
    if (piece->kind == PIECE_LABEL) {
        relay_take_label(relay, (const char *)(piece + 1), record->bytes - sizeof *piece);
    } else if (piece->kind == PIECE_FINDING) {
        if (!relay_take_finding(relay, piece, record->bytes - sizeof *piece)) {
            return RELAY_FAIL(relay, CAIRN_E_IO, "a mistake in the use of MPI cannot be recorded in %s",
                              relay->process->dir);
        }
    } else if (piece->kind == PIECE_NOTICE) {
        (void)snprintf(relay->notice, sizeof relay->notice, "%.*s", (int)(record->bytes - sizeof *piece),
                       (const char *)(piece + 1));
        relay->notice_due = piece->word != 0 ? cairn_monotonic() + NOTICE_SECONDS : 0;
    } else if (piece->kind == PIECE_STACK) {
        if (piece->word == relay->own.header->stack_request) {
            cairn_pack_bytes(&relay->stack, piece + 1, record->bytes - sizeof *piece);
            relay->has_stack = piece->value == 0 && cairn_pack_ok(&relay->stack);
        }
    } else {
        relay->accounts[piece->peer].unconfirmed += record->bytes + PIECE_COST;
        status = record->bytes <= cairn_link_frame_max(relay->process->link)
                     ? cairn_send(relay->process, piece->peer, TAG_PIECE, piece, record->bytes)
                     : cairn_isend(relay->process, piece->peer, TAG_PIECE, piece, record->bytes, &request);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (request != NULL) {
        relay->sends[relay->send_count++] = (relay_send){.request = request, .end = record->end};
    } else if (relay->first_send < relay->send_count) {
        relay->sends[relay->send_count - 1].end = record->end;
    } else {
        release_up(relay, record->end);
    }
    relay->cursor = record->end;
    relay->has_moved = true;
    return CAIRN_OK;
}

/* The loop ends, since no space is released behind a send that is open, and the window fills. */
static cairn_status forward(cairn_relay *relay)
{
    cairn_status status = CAIRN_OK;
    stamped_record record;

    relay_collect_events(relay);
    while (status == CAIRN_OK && stamped_peek(&relay->own.up, relay->cursor, &record) != STAMPED_EMPTY) {
        const port_piece *piece = (const port_piece *)(const void *)record.data;

        if (record.stage != STAMPED_FOUND || record.bytes < sizeof *piece ||
            record.bytes > sizeof *piece + PORT_PIECE_MAX || piece->peer >= relay->count) {
            return RELAY_FAIL(relay, CAIRN_E_STATE, "the program has overwritten the memory that carries its messages");
        }
        if (relay->accounts[piece->peer].unconfirmed >= WINDOW_BYTES) {
            break;
        }
        status = send_piece(relay, piece, &record);
    }
    return status == CAIRN_OK ? finish_sends(relay) : status;
}

bool cairn_relay_take_notice(cairn_relay *relay, char text[CAIRN_RELAY_NOTICE_BYTES])
{
    if (relay->notice[0] == '\0' ||
        (relay->own.header->phase != PORT_FINALIZED && cairn_monotonic() < relay->notice_due)) {
        return false;
    }
    memcpy(text, relay->notice, sizeof relay->notice);
    relay->notice[0] = '\0';
    return true;
}

/* With the port's random key, a reply that a snapshot has brought back fits no request. */
void cairn_relay_request_stack(cairn_relay *relay, uint32_t request)
{
    port_header *const header = relay->own.header;

    free(relay->stack.data);
    relay->stack = (cairn_pack){0};
    relay->has_stack = false;
    header->stack_request = request == 0 ? 0 : (((uint32_t)header->key + request) << 1U) | 1U;
    cairn_futex_wake(&header->sleeps);
}

const cairn_pack *cairn_relay_stack(const cairn_relay *relay)
{
    return relay->has_stack ? &relay->stack : NULL;
}

bool cairn_relay_is_drained(const cairn_relay *relay)
{
    return relay->send_count == 0 && stamped_head(&relay->own.up) == relay->cursor;
}

/* ---------------------------------------------------------------- to the program */

bool relay_queue(cairn_relay *relay, const port_piece *piece, const void *body, uint32_t bytes)
{
    relay_parcel *parcel = malloc(sizeof *parcel + bytes);

    if (parcel == NULL) {
        return false;
    }
    *parcel = (relay_parcel){.bytes = bytes, .piece = *piece};
    memcpy(parcel->body, body, bytes);
    *(relay->backlog == NULL ? &relay->backlog : &relay->last_parcel->next) = parcel;
    relay->last_parcel = parcel;
    return true;
}

/* A program that has called MPI_Finalize takes no more pieces, but their sender must not be
 * stopped. */
static bool is_unwanted(const cairn_relay *relay, const port_piece *piece)
{
    const port_header *header = relay->own.header;
    const uint16_t session = (uint16_t)atomic_load(&header->session);

    return atomic_load(&header->phase) == PORT_FINALIZED && (int16_t)(uint16_t)(piece->session - session) <= 0;
}

static bool put_down(cairn_relay *relay, const port_piece *piece, const void *body, uint32_t bytes)
{
    stamped_writer *down = &relay->down;

    while (down->limit / 4 < bytes) {
        down->limit *= 2;
    }
    stamped_put_stage outcome = stamped_put(down, piece, sizeof *piece, body, bytes);

    if (outcome != STAMPED_DONE && atomic_exchange(&down->lane.control->writer_waits, 1) == 0) {
        down->limit = down->limit < down->lane.span ? 2 * down->limit : down->limit;
        outcome = stamped_put(down, piece, sizeof *piece, body, bytes);
    }
    relay->must_wake = relay->must_wake || outcome == STAMPED_DONE;
    return outcome == STAMPED_DONE || is_unwanted(relay, piece);
}

static cairn_status confirm(cairn_relay *relay, uint32_t from, uint32_t body_bytes)
{
    relay_account *account = &relay->accounts[from];
    const uint64_t delivered = account->delivered + sizeof(port_piece) + body_bytes + PIECE_COST;

    relay->has_moved = true;
    account->delivered = delivered < CONFIRM_BYTES ? delivered : 0;
    return delivered < CONFIRM_BYTES ? CAIRN_OK
                                     : cairn_send(relay->process, from, TAG_CONFIRM, &delivered, sizeof delivered);
}

static cairn_status deliver_backlog(cairn_relay *relay)
{
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && relay->backlog != NULL &&
           put_down(relay, &relay->backlog->piece, relay->backlog->body, relay->backlog->bytes)) {
        status = confirm(relay, relay->backlog->piece.peer, relay->backlog->bytes);
        drop_first_parcel(relay);
    }
    return status;
}

static cairn_status take_piece(cairn_relay *relay, const cairn_message *message, const char *payload)
{
    const uint32_t bytes = (uint32_t)(message->bytes - sizeof(port_piece));
    port_piece piece;

    memcpy(&piece, payload, sizeof piece);
    piece.peer = message->from;
    if (relay->backlog == NULL && put_down(relay, &piece, payload + sizeof piece, bytes)) {
        return confirm(relay, message->from, bytes);
    }
    return relay_queue(relay, &piece, payload + sizeof piece, bytes)
               ? CAIRN_OK
               : RELAY_FAIL(relay, CAIRN_E_NOMEM, "no memory for the program's messages");
}

cairn_status relay_carry(cairn_relay *relay)
{
    cairn_status status = forward(relay);

    if (status == CAIRN_OK) {
        status = deliver_backlog(relay);
    }
    if (relay->must_wake) {
        relay->must_wake = false;
        cairn_futex_wake(&relay->own.header->sleeps);
    }
    return status;
}

/* The program is woken when no more messages are waiting, or `down` is full: it may take the
 * core. */
cairn_status cairn_relay_receive(cairn_relay *relay, const cairn_message *message, const void *payload)
{
    uint64_t *unconfirmed = &relay->accounts[message->from].unconfirmed;
    cairn_status status = CAIRN_OK;
    uint64_t confirmed = 0;

    if (message->tag == TAG_CONFIRM && message->bytes == sizeof confirmed) {
        memcpy(&confirmed, payload, sizeof confirmed);
        *unconfirmed -= confirmed < *unconfirmed ? confirmed : *unconfirmed;
    } else if (message->tag == TAG_PIECE && message->bytes >= sizeof(port_piece) &&
               message->bytes <= sizeof(port_piece) + PORT_PIECE_MAX) {
        status = take_piece(relay, message, payload);
    } else {
        return RELAY_FAIL(relay, CAIRN_E_PEER, "rank %u has sent a message that is not of its program", message->from);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return relay->backlog != NULL ? relay_carry(relay) : forward(relay);
}
