/* MPI_Allreduce of a few numbers, for which iterative solvers wait in each step. It sends the
 * messages of double_up (allreduce.c), and adds in the same order, but makes no schedule. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/doubling.h"
#include "mpi/front/finding.h"
#include "mpi/front/types.h"

#include <string.h>

#define MOST_BYTES 256

typedef struct numbers {
    communicator *on;
    int tag;
    int64_t count;
    MPI_Datatype type;
    MPI_Op op;
    size_t bytes;
    char *sum, *other;
    int error;
} numbers;

static void note_error(numbers *n, int error)
{
    n->error = error == MPI_SUCCESS ? n->error : error;
}

/* No rank gets far ahead of another in these calls, so they need no flow control. */
static void give(const numbers *n, int to)
{
    message_post(n->on->members[to], n->on->context + 1, (uint32_t)n->tag, n->sum, n->bytes);
}

static void get(numbers *n, void *into, int from)
{
    MPI_Status status;

    note_error(n, message_receive_now(n->on, n->on->context + 1, into, n->count, n->type, from, n->tag, &status));
    if (stamp_differs((uint32_t)n->tag, (uint32_t)status.MPI_TAG)) {
        stamp_refuse(n->on, (uint32_t)n->tag, (uint32_t)status.MPI_TAG, n->on->members[from], true);
    }
}

/* MPI puts a result where its second operand was. */
static void add(numbers *n, bool other_is_lower)
{
    char *result = other_is_lower ? n->sum : n->other;

    note_error(n, types_reduce(other_is_lower ? n->other : n->sum, result, (size_t)n->count, n->type, n->op));
    n->other = other_is_lower ? n->other : n->sum;
    n->sum = result;
}

static void double_up(numbers *n, void *out)
{
    const int rank = n->on->rank;
    const doubling d = collective_doubling(n->on);
    int bit = 1;

    if (d.place < 0) {
        give(n, rank + 1);
        get(n, out, rank + 1);
        return;
    }
    if (rank < 2 * d.pairs) {
        get(n, n->other, rank - 1);
        add(n, true);
    }
    for (; bit < d.power; bit *= 2) {
        const int partner = collective_doubling_rank(&d, d.place ^ bit);

        if (bit >= d.group || partner < rank) {
            give(n, partner);
        }
        if (bit < d.group && partner < rank) {
            get(n, n->sum, partner);
            break;
        }
        get(n, n->other, partner);
        add(n, partner < rank);
    }
    for (bit = (bit < d.group ? bit : d.group) / 2; bit > 0; bit /= 2) {
        give(n, collective_doubling_rank(&d, d.place + bit));
    }
    if (rank < 2 * d.pairs) {
        give(n, rank - 1);
    }
    memcpy(out, n->sum, n->bytes);
}

bool collective_allreduce_now(const char *call, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op,
                              communicator *c, int *code)
{
    _Alignas(16) char room[2][MOST_BYTES];
    numbers n = {.on = c, .count = count, .type = type, .op = op, .sum = room[0], .other = room[1]};

    if (threads_many || finding_checks_mpi() || schedule_under_way() || c->local != NULL || count <= 0 ||
        (ABI_REFUSES_ALIASES && in == out) || (ABI_REFUSES_NULL_BUFFERS && (in == NULL || out == NULL)) ||
        count > MOST_BYTES || !message_is_short(c->context + 1)) {
        return false;
    }
    n.bytes = types_flat(type) * (size_t)count;
    if (n.bytes == 0 || n.bytes > MOST_BYTES || placement_of(c)->order != NULL) {
        return false;
    }
    back_trace_call(call);
    n.tag = (int)(schedule_next_tag(c) | stamp_of(KIND_ALLREDUCE, 0, op));
    memcpy(n.sum, in == MPI_IN_PLACE ? out : in, n.bytes);
    double_up(&n, out);
    *code = n.error == MPI_SUCCESS ? MPI_SUCCESS : communicator_error(c, n.error, call);
    return true;
}
