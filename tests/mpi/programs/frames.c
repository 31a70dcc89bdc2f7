/* Frames between runtimes may have any length. They arrive whole, once and in order, also when they
 * are spread over the tree.
 *
 *   frames COUNT */
#include "rank/runtime/runtime.h"
#include "support/program.h"

#define TAG     1000 /* of no control message */
#define LENGTHS 6

static const cairn_hooks *true_hooks;
static uint64_t *received; /* [count] by origin */

static size_t length_of(const cairn_process *p, uint64_t number)
{
    const size_t max = cairn_link_frame_max(p->link);
    const size_t lengths[LENGTHS] = {max + 1, 0, max, 50 * max, max - 1, 2 * max};

    return lengths[number % LENGTHS];
}

static uint8_t byte_at(uint32_t origin, uint64_t number, size_t index)
{
    return (uint8_t)((index % 251) + (index / 251) + origin + number);
}

static bool take_frame(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    const uint8_t *bytes = frame->payload;
    size_t wrong = 0;

    if (e->kind != CAIRN_KIND_CONTROL || e->tag != TAG) {
        return true_hooks->frame(p, frame);
    }
    CHECK(e->sequence == received[frame->from]++);
    CHECK(e->bytes == length_of(p, e->sequence));
    for (size_t i = 0; i < e->bytes; i++) {
        wrong += bytes[i] != byte_at(frame->from, e->sequence, i);
    }
    CHECK(wrong == 0);
    return true;
}

/* All ranks send at once, so that the pieces of several senders are mixed. */
static void exchange(cairn_process *p, uint32_t to)
{
    static cairn_hooks hooks;
    waiting w = {0};

    cairn_enter(p);
    true_hooks = p->hooks;
    hooks = *true_hooks;
    hooks.frame = take_frame;
    p->hooks = &hooks;
    received = memset(program_memory(p->count * sizeof *received), 0, p->count * sizeof *received);
    cairn_exit_call(p);
    MUST(cairn_barrier(p));

    cairn_enter(p);
    for (uint64_t number = 0; number < LENGTHS; number++) {
        const size_t length = length_of(p, number);
        uint8_t *bytes = program_memory(length);

        for (size_t i = 0; i < length; i++) {
            bytes[i] = byte_at(p->self, number, i);
        }
        cairn_send_control_bytes(p, to, TAG, number, bytes, length);
        free(bytes);
    }
    for (uint32_t from = 0; from < p->count; from++) {
        while (from != p->self && received[from] < LENGTHS) {
            MUST(cairn_pause(p, &w));
        }
    }
    p->hooks = true_hooks;
    free(received);
    cairn_exit_call(p);
}

static void direct(cairn_process *p)
{
    exchange(p, CAIRN_TO_PROCESSES);
}

static void spread(cairn_process *p)
{
    exchange(p, CAIRN_SPREAD_PROCESSES);
}

int main(int argc, char **argv)
{
    static const program_test tests[] = {{"direct", direct}, {"spread", spread}};

    return program_main(argc, argv, tests, sizeof tests / sizeof tests[0]);
}
