#include "world.h"

#include <string.h>

static void add_call(world *w, call_kind kind, uint32_t rank, message *m, uint64_t duration)
{
    w->calls[w->call_count++] = (call){.kind = kind, .rank = rank, .message = m, .duration = duration};
}

static message *add_send(world *w, uint32_t from, uint32_t to, uint64_t bytes, bool blocks)
{
    message *m = &w->messages[w->message_count++];

    *m = (message){.from = from, .to = to, .bytes = bytes};
    w->longest = bytes > w->longest ? bytes : w->longest;
    add_call(w, BEGIN_SEND, from, m, 0);
    if (blocks) {
        add_call(w, END_SEND, from, m, 0);
    }
    return m;
}

static uint64_t draw_length(chance *c)
{
    static const uint64_t lengths[] = {8, 40000, FC_SHORT_BYTES, 200000, 1 << 20, 3 << 20, 9 << 20};

    return lengths[chance_below(c, sizeof lengths / sizeof *lengths)];
}

static call_kind draw_receive(const world *w, chance *c)
{
    return (call_kind)chance_between(c, RECEIVE, w->has_polls ? POLL : RECEIVE_ANY);
}

/* Bursts of sends, whose receives come at any later place and in any order. */
static void draw_buffering(world *w, chance *c)
{
    message *open[MESSAGES_MAX];
    bool blocks[MESSAGES_MAX];
    uint32_t open_count = 0;
    const uint32_t total = (uint32_t)chance_between(c, 10, 200);
    const uint32_t first = (uint32_t)chance_below(c, w->count);
    const uint32_t active = (uint32_t)chance_between(c, 2, w->count < 6 ? w->count : 6);

    while (w->message_count < total || open_count > 0) {
        const uint32_t sender = (uint32_t)chance_below(c, active);
        const uint32_t from = (first + sender) % w->count;
        const uint32_t to = (first + (sender + (uint32_t)chance_between(c, 1, active - 1)) % active) % w->count;
        const uint64_t bytes = draw_length(c);
        const bool is_blocking = !chance_one_in(c, 4);

        for (uint64_t i = w->message_count < total ? chance_scale(c, 1, 40) : 0; i > 0; i--) {
            blocks[w->message_count] = is_blocking;
            open[open_count++] = add_send(w, from, to, bytes, is_blocking);
        }
        for (uint64_t i = chance_below(c, open_count + 1); i > 0; i--) {
            const uint64_t at = chance_below(c, open_count);
            message *m = open[at];

            open[at] = open[--open_count];
            if (w->has_files && blocks[m - w->messages] && chance_one_in(c, 20)) {
                add_call(w, AWAIT_FILE, m->to, m, 0);
            } else if (chance_one_in(c, 20)) {
                add_call(w, COMPUTE, m->to, NULL, chance_below(c, SECOND / 4));
            }
            add_call(w, draw_receive(w, c), m->to, m, 0);
            if (!blocks[m - w->messages]) {
                add_call(w, END_SEND, m->from, m, 0);
            }
        }
    }
}

/* Senders flood a receiver, which computes, or waits for a rank that does. No buffering is
 * needed. */
static void draw_flood(world *w, chance *c)
{
    const uint32_t receiver = (uint32_t)chance_below(c, w->count);
    const uint32_t slow = (receiver + 1) % w->count;
    const uint32_t senders = (uint32_t)chance_between(c, 1, w->count - 2);
    const uint64_t bytes = draw_length(c);
    const bool blocks = !chance_one_in(c, 4);

    for (uint32_t i = (uint32_t)chance_between(c, 50, 500); i > 0; i--) {
        message *m = add_send(w, (slow + 1 + i % senders) % w->count, receiver, bytes, blocks);

        if (w->message_count == 1 || chance_one_in(c, 100)) {
            if (bytes > 4096 && chance_one_in(c, 3)) {
                add_call(w, COMPUTE_AND_POLL, receiver, m, chance_below(c, SECOND * 7 / 10));
            } else {
                add_call(w, COMPUTE, slow, NULL, chance_below(c, (uint64_t)3 * SECOND));
                add_call(w, draw_receive(w, c), receiver, add_send(w, slow, receiver, 0, true), 0);
            }
        }
        add_call(w, RECEIVE, receiver, m, 0);
    }
    for (uint32_t i = 0; i < w->message_count && !blocks; i++) {
        add_call(w, END_SEND, w->messages[i].from, &w->messages[i], 0);
    }
}

void world_draw(world *w, chance *c)
{
    memset(w, 0, offsetof(world, messages));
    w->message_count = w->call_count = 0;
    w->count = (uint32_t)chance_between(c, 3, chance_one_in(c, 8) ? RANKS_MAX : 8);
    w->needs_buffering = chance_one_in(c, 2);
    w->has_polls = chance_one_in(c, 3);
    w->has_files = w->needs_buffering && chance_one_in(c, 16);
    w->has_threads = chance_one_in(c, 2);
    w->oversize = w->has_threads || w->has_files ? UINT64_MAX : 1 << 20;
    (w->needs_buffering ? draw_buffering : draw_flood)(w, c);
}
