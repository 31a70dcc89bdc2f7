/* Captured state on its way into a cut. In the cut's arena it follows the arrays. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/base/text.h"
#include "foundation/os/memory/available.h"
#include "foundation/os/time.h"
#include "rank/membership/launch_history.h"

#include <inttypes.h>
#include <stdlib.h>

struct cairn_capture {
    cairn_process *process;
    cut *cut;
    size_t bytes;
    bool reserved, failed;
};

/* The arrays that the cut has already move with the arena. */
static bool grow_cut(cut *c, size_t bytes)
{
    const uintptr_t before = (uintptr_t)c->arena;
    sized_arena arena = {c->arena, c->arena_bytes};
    const bool grown = cairn_arena_grow(&arena, bytes);

    c->arena = arena.data;
    c->arena_bytes = arena.bytes;
    for (size_t i = 0; i < c->state_count; i++) {
        cairn_state *s = &c->states[i];

        if (s->kind != CAIRN_STATE_BYTES && s->bytes != 0) {
            s->data = c->arena + ((uintptr_t)s->data - before);
        }
    }
    return grown;
}

cairn_status cairn_captured_begin(cairn_process *p, cut *c, uint64_t attempt)
{
    struct captured *own = p->checkpoint->captured;

    cairn_captured_release(p);
    own->prepare_until = 0.0;
    if (c != NULL) {
        const sized_arena arena = cairn_next_arena_take(&own->next);
        const size_t estimate = own->hooks->estimate == NULL ? 0 : own->hooks->estimate(own->context);

        c->arena = arena.data;
        c->arena_bytes = arena.bytes;
        c->estimate = estimate;
        (void)grow_cut(c, cairn_array_bytes(p) + cairn_captured_expect(own, estimate)); /* or in the capture */
    }
    return own->hooks->begin(own->context, attempt);
}

void *cairn_capture_reserve(cairn_capture *capture, size_t bytes)
{
    const size_t offset = cairn_array_bytes(capture->process);

    capture->bytes = bytes;
    capture->reserved = bytes < PTRDIFF_MAX - offset && grow_cut(capture->cut, offset + (bytes == 0 ? 1 : bytes));
    capture->failed = !capture->reserved;
    return capture->reserved ? capture->cut->arena + offset : NULL;
}

static void report_memory(cairn_process *p, const cairn_capture *capture)
{
    struct captured *own = p->checkpoint->captured;
    char needed[CAIRN_SIZE_TEXT_BYTES];
    char available[CAIRN_SIZE_TEXT_BYTES];

    if (!own->short_of_memory) {
        fprintf(stderr,
                "cairn: rank %" PRIu32 ": snapshot %" PRIu64 " not taken: not enough memory for a copy of the program "
                "(%s; %s available to this host's ranks); a job needs %s times its program's memory\n",
                p->self, capture->cut->head.number, cairn_format_bytes(needed, capture->bytes),
                cairn_format_bytes(available, cairn_memory_available("") + capture->cut->arena_bytes),
                p->copies != NULL ? "up to 5"
                : p->recover      ? "3"
                                  : "2");
    }
    own->short_of_memory = true;
}

static void add_state(cairn_process *p, const cairn_capture *capture)
{
    struct captured *own = p->checkpoint->captured;
    cut *c = capture->cut;
    const size_t offset = cairn_array_bytes(p);
    sized_arena arena = {c->arena, c->arena_bytes};
    cairn_state *s = &c->states[c->state_count++];

    *s = p->checkpoint->captured_region->state;
    s->data = capture->reserved ? c->arena + offset : NULL;
    s->bytes = capture->bytes;
    s->shape[0] = capture->bytes;
    cairn_arena_trim(&arena, offset + capture->bytes + 1);
    c->arena_bytes = arena.bytes;
    own->last_bytes = capture->bytes;
    own->last_estimate = c->estimate;
    own->short_of_memory = false;
}

void cairn_captured_finish(cairn_process *p, cut *c, uint64_t attempt, cairn_status status)
{
    struct captured *own = p->checkpoint->captured;
    cairn_capture capture = {.process = p, .cut = c};
    const bool is_alive = c != NULL && !c->dead;

    if (status == CAIRN_OK && is_alive) {
        status = own->hooks->capture(own->context, &capture);
    }
    own->hooks->end(own->context);
    own->awaits_others = true;
    if (is_alive && capture.failed) {
        report_memory(p, &capture);
        status = CAIRN_E_NOMEM;
    }
    if (status == CAIRN_OK && is_alive) {
        add_state(p, &capture);
        return;
    }
    if (is_alive) {
        c->dead = true;
        c->refused = true;
    }
    cairn_notice_refuse(p, attempt, status == CAIRN_E_AGAIN ? REFUSAL_TEMPORARY : REFUSAL_LASTING);
}

void cairn_captured_recorded(cairn_process *p)
{
    struct captured *own = p->checkpoint->captured;

    if (own->awaits_others) {
        own->awaits_others = false;
        own->hooks->all_recorded(own->context);
        cairn_launch_history_paused(cairn_monotonic() - p->checkpoint->recorded_at);
    }
}

void cairn_captured_free(cairn_process *p)
{
    struct captured *own = p->checkpoint->captured;

    cairn_captured_release(p);
    cairn_next_arena_free(&own->next);
    free(own);
    p->checkpoint->captured = NULL;
}
