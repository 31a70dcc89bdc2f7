/* A greeting is a piece that its receiver answers with an empty credit, behind all that it has sent
 * so far. It has two uses. Before the first offer it shows whether the other rank knows flow control.
 * In MPI_Finalize it finds out that a rank has sent its last message, and the answer then waits until
 * that rank calls MPI_Finalize too. A rank that was restored from an image of release 0.5.0 or
 * earlier answers both kinds at once. */
#include "transparent/remote/remote.h"

enum { ANSWER_NOW, ANSWER_AT_END }; /* the word of a PIECE_WINDOW */

typedef struct greeted {
    uint8_t unanswered; /* greetings to this rank */
    bool was_asked;     /* for its end */
    bool is_asking;     /* it waits for the end of this one */
} greeted;

static greeted *ranks;
static bool has_ended;

void greetings_open(void)
{
    ranks = memory_zeroed(back_size() * sizeof *ranks);
}

static void greet(uint32_t to, uint32_t word)
{
    ranks[to].unanswered++;
    outbox_post(to, PIECE_WINDOW, word, INT64_MAX, NULL, 0);
}

static void answer(uint32_t to)
{
    const fc_frame empty = {.kind = FC_CREDIT_SHORT};

    outbox_post(to, PIECE_CREDIT, 1, 0, &empty, sizeof empty);
}

void greetings_send(uint32_t to)
{
    greet(to, ANSWER_NOW);
}

void greetings_take(uint32_t from, const port_piece *piece)
{
    if (piece->word == ANSWER_AT_END && !has_ended) {
        ranks[from].is_asking = true;
    } else {
        answer(from);
    }
}

void greetings_take_frame(uint32_t from, const fc_frame *frame)
{
    if (frame->kind == FC_CREDIT_SHORT && frame->size == 0 && ranks[from].unanswered > 0) {
        ranks[from].unanswered--;
    }
}

void greetings_end(void)
{
    if (has_ended) {
        return;
    }
    has_ended = true;
    for (uint32_t rank = 0; rank < back_size(); rank++) {
        if (ranks[rank].is_asking) {
            answer(rank);
        }
    }
}

void greetings_ask_for_end(uint32_t rank)
{
    if (rank != back_rank() && !ranks[rank].was_asked) {
        ranks[rank].was_asked = true;
        greet(rank, ANSWER_AT_END);
    }
}

bool greetings_are_answered(uint32_t rank)
{
    return ranks[rank].unanswered == 0;
}
