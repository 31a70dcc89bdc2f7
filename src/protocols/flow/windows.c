/* Flow control (flow.h): windows, credit and deferred payloads. */
#include "protocols/flow/flow.h"

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

void fc_begin(fc_core *core)
{
    core->first_window = larger(smaller(FC_ALL_WINDOWS / core->count, FC_WINDOW_MAX), FC_WINDOW_MIN);
    core->unassigned[0] = core->unassigned[1] = FC_ALL_WINDOWS;
    core->cycle_limit[0] = core->cycle_limit[1] = 0;
}

void fc_peer_open(const fc_core *core, fc_peer *pair)
{
    for (fc_window *w = pair->windows; w < pair->windows + 2; w++) {
        w->size = core->first_window > 0 ? core->first_window : INT64_MAX;
        w->limit = w->size;
        w->owed = 0;
        w->credit = 0;
        w->end = &w->deferred;
    }
}

bool fc_check(const fc_peer *pair, const char **broken)
{
    for (const fc_window *w = pair->windows; w < pair->windows + 2; w++) {
        const fc_send *s = w->deferred;

        if (s != NULL && s->next != NULL && s->sequence >= s->next->sequence) {
            *broken = "deferred sends are out of order";
            return false;
        }
        if (s != NULL && !s->is_oversize && !fc_is_full(w)) {
            *broken = "a send waits for credit that its window has";
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the sender */

void fc_cancel(fc_peer *pair, fc_send *send)
{
    *send->link = send->next;
    *(send->next != NULL ? &send->next->link : &fc_window_of(pair, send->bytes)->end) = send->link;
    send->link = NULL;
}

static void send_payload(fc_core *core, fc_peer *pair, fc_send *send, bool is_fetched)
{
    fc_cancel(pair, send);
    fc_charge(pair, send->bytes);
    core->driver->send_payload(core->context, send, is_fetched);
}

static void fill_window(fc_core *core, fc_peer *pair, const fc_window *w)
{
    for (fc_send *s = w->deferred, *next; s != NULL && !fc_is_full(w); s = next) {
        next = s->next;
        if (!s->is_oversize) {
            send_payload(core, pair, s, false);
        }
    }
}

void fc_defer(fc_core *core, fc_peer *pair, fc_send *send)
{
    fc_window *w = fc_window_of(pair, send->bytes);

    send->link = w->end;
    *w->end = send;
    w->end = &send->next;
    if (!send->is_oversize && !fc_is_full(w)) {
        send_payload(core, pair, send, false);
    }
}

void fc_send_up_to(fc_core *core, fc_peer *pair, uint64_t sequence)
{
    for (const fc_window *w = pair->windows; w < pair->windows + 2; w++) {
        for (fc_send *s = w->deferred, *next; s != NULL && s->sequence <= sequence; s = next) {
            next = s->next;
            send_payload(core, pair, s, true);
        }
    }
}

void fc_overdraw(fc_core *core, fc_send *send)
{
    fc_peer *pair = core->driver->peer(core->context, send->to);
    fc_window *w = fc_window_of(pair, send->bytes);

    send_payload(core, pair, send, false);
    w->owed = 0;
    fill_window(core, pair, w);
}

/* NULL: its payload is on its way. */
static fc_send *find_send(const fc_peer *pair, uint64_t sequence)
{
    for (const fc_window *w = pair->windows; w < pair->windows + 2; w++) {
        for (fc_send *s = w->deferred; s != NULL && s->sequence <= sequence; s = s->next) {
            if (s->sequence == sequence) {
                return s;
            }
        }
    }
    return NULL;
}

/* The program relies on this much buffering, and is likely to do so again. */
static void end_cycle(fc_core *core, fc_peer *pair, fc_send *send)
{
    fc_window *w = fc_window_of(pair, send->bytes);

    if (fc_is_full(w)) {
        w->limit = 2 * w->owed;
        core->cycle_limit[send->bytes > FC_SHORT_BYTES] = w->limit;
    }
    pair->needed_bytes = send->bytes > pair->needed_bytes ? send->bytes : pair->needed_bytes;
    send_payload(core, pair, send, false);
    fill_window(core, pair, w);
}

/* A program that sends to many ranks before it receives fills their windows one after the other, and
 * would wait for a cycle at each. So until some rank receives, they get what the first one needed.
 * Returns whether the send's window has grown. */
bool fc_follow_cycle(fc_core *core, fc_send *send)
{
    fc_peer *pair = core->driver->peer(core->context, send->to);
    fc_window *w = fc_window_of(pair, send->bytes);
    const int64_t limit = core->cycle_limit[send->bytes > FC_SHORT_BYTES];

    if (send->is_oversize || limit <= w->limit) {
        return false;
    }
    w->limit = limit;
    fill_window(core, pair, w);
    return true;
}

void fc_window_frame(fc_core *core, uint32_t from, const fc_frame *frame)
{
    fc_peer *pair = core->driver->peer(core->context, frame->kind == FC_CYCLE ? frame->receiver : from);

    if (frame->kind <= FC_CREDIT_LONG) {
        fc_window *w = &pair->windows[frame->kind == FC_CREDIT_LONG];

        core->cycle_limit[frame->kind == FC_CREDIT_LONG] = 0;
        w->limit = larger(w->limit, frame->size);
        /* Messages that a snapshot has put back, or an overdraft has written off, are not owed. */
        w->owed = larger(w->owed - (int64_t)frame->number, 0);
        fill_window(core, pair, w);
    } else if (frame->kind == FC_FETCH_UP_TO) {
        fc_send_up_to(core, pair, frame->number);
    } else {
        fc_send *send = find_send(pair, frame->number);

        if (send != NULL && frame->kind == FC_FETCH) {
            send_payload(core, pair, send, true);
        } else if (send != NULL) {
            end_cycle(core, pair, send);
        }
    }
}

/* ---------------------------------------------------------------- the receiver */

/* A window that is used doubles, so that the neighbours in a large job get as much as in a small one. */
void fc_return_credit(fc_core *core, uint32_t to, uint64_t bytes)
{
    const bool is_long = bytes > FC_SHORT_BYTES;
    fc_window *w = fc_window_of(core->driver->peer(core->context, to), bytes);
    const int64_t more = smaller(w->size, FC_WINDOW_MAX - w->size);
    fc_frame frame = {.kind = is_long ? FC_CREDIT_LONG : FC_CREDIT_SHORT, .number = (uint64_t)w->credit};

    w->credit = 0;
    if (to == core->self) {
        return;
    }
    if (more <= core->unassigned[is_long]) {
        core->unassigned[is_long] -= more;
        w->size += more;
    }
    frame.size = w->size;
    core->driver->send_frame(core->context, to, &frame);
}

void fc_await(fc_peer *pair, fc_awaited *message)
{
    message->next = NULL;
    *(pair->awaited != NULL ? &pair->last_awaited->next : &pair->awaited) = message;
    pair->last_awaited = message;
}

fc_awaited *fc_take_awaited(fc_peer *pair, uint64_t sequence)
{
    fc_awaited *before = NULL;
    fc_awaited *m = pair->awaited;

    for (; m != NULL && m->sequence != sequence; m = m->next) {
        before = m;
    }
    if (m != NULL) {
        *(before != NULL ? &before->next : &pair->awaited) = m->next;
        pair->last_awaited = pair->last_awaited == m ? before : pair->last_awaited;
    }
    return m;
}

void fc_fetch(fc_core *core, uint32_t from, uint64_t sequence, bool and_earlier)
{
    const fc_frame frame = {.kind = and_earlier ? FC_FETCH_UP_TO : FC_FETCH, .number = sequence};

    core->driver->send_frame(core->context, from, &frame);
}
