/* Messages and pieces of copies on their way. Pieces have buffers of their own on both sides: MPI
 * may hold on to a buffer whose other end has died, and such a buffer is left to it. The owner
 * makes a checksum of each piece. The holder compares it, and so does who gets the piece back. */
#include "rank/recovery/partner/parts.h"
#include "rank/recovery/recover_parts.h"

#include <stdlib.h>
#include <string.h>

#define WINDOW        2 /* pieces on their way while the job computes */
#define WINDOW_SERVED 8 /* in a recovery */
#define POOL          8 /* buffers that are kept for the next time */

static piece *new_piece(copies *c)
{
    piece *x = c->pool;

    if (x == NULL) {
        return malloc(sizeof *x + PIECE_BYTES);
    }
    c->pool = x->next;
    c->pooled--;
    return x;
}

static void free_piece(copies *c, piece *x)
{
    if (c->pooled == POOL) {
        free(x);
        return;
    }
    x->next = c->pool;
    c->pool = x;
    c->pooled++;
}

static bool has_bytes(const pc_message *m)
{
    return m->kind == PC_PIECE || m->kind == PC_BACK;
}

/* ---------------------------------------------------------------- sending */

static void send_note(cairn_process *p, uint32_t to, const copy_note *note)
{
    const cairn_outgoing frame = {
        .kind = CAIRN_KIND_COPY, .tag = note->message.kind, .payload = note, .bytes = sizeof *note};

    (void)cairn_send_frame(p, to, &frame);
}

static void send_small(cairn_process *p, const pc_send *s)
{
    copy_note note = {.message = s->message};

    if (s->message.kind == PC_BEGIN) {
        note.total = own_total(p->copies, s->message.number);
    } else if (s->message.kind == PC_HAVE) {
        note.total = held_total(p->copies, s->to, s->message.number);
    }
    send_note(p, s->to, &note);
}

static bool read_piece(const cairn_process *p, uint32_t to, const pc_message *m, piece *x)
{
    const copies *c = p->copies;
    uint32_t at;

    if (m->kind == PC_PIECE) {
        return own_read(c, m->number, pc_piece_at(c->core, p->self, to, m->index), x);
    }
    if (c->group_size == 0) {
        return held_read(c, to, m->number, m->index, x);
    }
    return pc_served(c->core, to, m->index, &at) ? own_read(c, m->number, at, x) : held_read(c, to, m->number, at, x);
}

static void send_piece(cairn_process *p, const pc_send *s, piece *x)
{
    copies *c = p->copies;

    x->note = (copy_note){.message = s->message};
    x->peer = s->to;
    x->dropped = false;
    if (!cairn_link_takes(p->link, s->to) || !read_piece(p, s->to, &s->message, x)) {
        free_piece(c, x); /* there will be another view */
        return;
    }
    send_note(p, s->to, &x->note);
    if (cairn_link_send_long(p->link, s->to, x->data, x->note.bytes, &x->transfer) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "sending a copy to rank %u", s->to);
        free_piece(c, x);
        return;
    }
    x->next = c->out;
    c->out = x;
    c->out_count++;
}

/* While the job computes, one piece each time that anything is driven. When all wait for somebody's
 * state, as many as the window has room for. */
void transfer_send(cairn_process *p)
{
    copies *c = p->copies;
    bool calm = rc_running(&p->recovery->core);
    uint32_t window = calm ? WINDOW : WINDOW_SERVED;
    bool bulk = true;
    pc_send s;

    for (;;) {
        piece *x = bulk && c->out_count < window ? new_piece(c) : NULL;
        bool any = pc_next(c->core, x != NULL, &s);

        if (x != NULL && any && has_bytes(&s.message)) {
            send_piece(p, &s, x);
            bulk = !calm;
            continue;
        }
        if (x != NULL) {
            free_piece(c, x);
        }
        if (!any) {
            return;
        }
        send_small(p, &s);
    }
}

void transfer_reap_sent(cairn_process *p)
{
    copies *c = p->copies;
    piece **at = &c->out;

    while (*at != NULL) {
        piece *x = *at;

        if (!cairn_transfer_done(p->link, x->transfer)) {
            at = &x->next;
            continue;
        }
        *at = x->next;
        c->out_count--;
        /* A process that waits while it sends a part must not sleep between two pieces. */
        cairn_note_progress(p);
        free_piece(c, x);
    }
}

/* ---------------------------------------------------------------- receiving */

static void receive_piece(cairn_process *p, uint32_t from, const copy_note *note, bool dropped)
{
    copies *c = p->copies;
    piece *x = note->bytes <= PIECE_BYTES ? new_piece(c) : NULL;

    if (x == NULL || cairn_link_receive_long(p->link, from, x->data, note->bytes, &x->transfer) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "a piece of a copy from rank %u", from);
        return;
    }
    x->next = NULL;
    x->note = *note;
    x->peer = from;
    x->dropped = dropped;
    *c->in_end = x;
    c->in_end = &x->next;
}

/* An owner has begun to send a copy that the core wants: there has to be memory for it. */
static void begin_copy(cairn_process *p, uint32_t owner, uint64_t number, uint64_t total)
{
    copies *c = p->copies;
    pc_event none = {.kind = PC_NO_ROOM, .peer = owner, .number = number};
    bool wanted =
        pc_copy(c->core, owner, false) == number || (c->group_size != 0 && pc_copy(c->core, owner, true) == number);

    if (number != 0 && wanted && !held_make(c, owner, number, total)) {
        copies_report_short(p);
        (void)copies_step(p, &none);
    }
}

void cairn_copies_frame(cairn_process *p, const cairn_frame *frame, bool dropped)
{
    copies *c = p->copies;
    pc_event event = {.kind = PC_MESSAGE, .peer = frame->from};
    bool from_process = frame->from < p->count;
    copy_note note;

    if (c == NULL || frame->envelope->bytes != sizeof note) {
        return;
    }
    memcpy(&note, frame->payload, sizeof note);
    if (has_bytes(&note.message)) {
        receive_piece(p, frame->from, &note, dropped);
        return;
    }
    if (dropped) {
        return;
    }
    event.message = note.message;
    event.rank = from_process ? p->ranks[frame->from] : PC_NONE;
    if (note.message.kind == PC_HAVE && from_process && !rebuild_note_offer(c, frame->from, note.total)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "copies in memory");
    }
    if (note.message.kind == PC_HAVE && note.total != 0 && c->fetching &&
        note.message.view == rc_current(&p->recovery->core)->number && !rebuild_reserve(c, note.total)) {
        c->unfitted = note.total;
        event.message.kind = PC_LACK;
    }
    if (note.message.kind == PC_HAVE || note.message.kind == PC_BEGIN) {
        event.message.whole = pieces_of(note.total);
        event.message.pieces = c->group_size != 0 ? note.message.pieces : event.message.whole;
    }
    (void)copies_step(p, &event);
    if (note.message.kind == PC_BEGIN && from_process) {
        begin_copy(p, frame->from, note.message.number, note.total);
    }
}

/* The bytes are those that the owner had, and as many as belong there. */
static bool is_good(const cairn_process *p, const piece *x)
{
    copies *c = p->copies;
    bool fits = x->note.message.kind == PC_PIECE ? held_fits(c, p->self, x) : rebuild_fits(c, x);

    return fits && cairn_digest_equal(cairn_digest_of(x->data, x->note.bytes), x->note.digest);
}

static void take_piece(cairn_process *p, const piece *x)
{
    pc_event event = {.kind = PC_MESSAGE, .peer = x->peer, .message = x->note.message};

    if (x->dropped || x->peer >= p->count || x->note.message.view != rc_current(&p->recovery->core)->number) {
        return;
    }
    event.rank = p->ranks[x->peer];
    event.good = x->note.message.number != 0 && is_good(p, x);
    if (event.good && x->note.message.kind == PC_PIECE && !held_claim(p->copies, x)) {
        copies_report_short(p);
        event.good = false;
    }
    if (!copies_step(p, &event)) {
        return;
    }
    if (x->note.message.kind == PC_PIECE) {
        held_store(p->copies, x);
    } else {
        rebuild_store(p->copies, x);
    }
}

static bool is_first_of_peer(const copies *c, const piece *x)
{
    const piece *first = c->in;

    while (first->peer != x->peer) {
        first = first->next;
    }
    return first == x;
}

/* Pieces of one peer are taken in their order. */
void transfer_take_arrived(cairn_process *p)
{
    copies *c = p->copies;
    piece **at = &c->in;

    while (*at != NULL) {
        piece *x = *at;

        if (!is_first_of_peer(c, x) || !cairn_transfer_done(p->link, x->transfer)) {
            at = &x->next;
            continue;
        }
        *at = x->next;
        if (*at == NULL) {
            c->in_end = at;
        }
        cairn_note_progress(p);
        take_piece(p, x);
        free_piece(c, x);
    }
}

/* ---------------------------------------------------------------- ends */

void cairn_copies_lost(cairn_process *p, uint32_t peer)
{
    copies *c = p->copies;
    piece **at;

    if (c == NULL) {
        return;
    }
    for (at = &c->out; *at != NULL;) {
        if ((*at)->peer == peer) {
            *at = (*at)->next;
            c->out_count--;
        } else {
            at = &(*at)->next;
        }
    }
    for (at = &c->in; *at != NULL;) {
        if ((*at)->peer == peer) {
            *at = (*at)->next;
        } else {
            at = &(*at)->next;
        }
    }
    c->in_end = at;
}

/* What is still on its way is left to MPI. */
void transfer_free(copies *c)
{
    while (c->pool != NULL) {
        piece *next = c->pool->next;

        free(c->pool);
        c->pool = next;
    }
}
