/* The steps of collective calls that compute. All of them put operands together in the order of
 * ranks, but in a tree whose root is not rank 0, which is for operations that commute. The order
 * depends on the call and the number of processes alone, so that a repeated call has the same
 * bits. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"
#include "mpi/front/types.h"

#include <limits.h>

#define PART_BYTES 8192 /* operands with less for each process are not divided */

/* What is being summed up, and room for what comes. They change places, since MPI puts a result
 * where its second operand was. */
typedef struct operands {
    void *sum, *other;
    int count;
    MPI_Datatype type;
    MPI_Op op;
} operands;

static void swap(operands *o)
{
    void *sum = o->other;

    o->other = o->sum;
    o->sum = sum;
}

/* The other operand is of lower ranks, or of higher ones. */
static void add_lower(schedule *s, const operands *o)
{
    schedule_reduce(s, o->other, o->sum, o->count, o->type, o->op);
}

static void add_higher(schedule *s, operands *o)
{
    schedule_reduce(s, o->sum, o->other, o->count, o->type, o->op);
    swap(o);
}

static operands operands_of(schedule *s, const void *in, void *sum, int count, MPI_Datatype type, MPI_Op op)
{
    const operands o = {.sum = sum, .other = schedule_room(s, count, type), .count = count, .type = type, .op = op};

    if (in != MPI_IN_PLACE) {
        schedule_copy(s, in, count, type, sum, count, type);
    }
    return o;
}

/* A binomial tree. */
void collective_reduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root)
{
    const communicator *c = schedule_on(s);
    const int top = types_commutes(op) ? root : 0;
    const int place = (c->rank + c->size - top) % c->size;
    const void *mine = in == MPI_IN_PLACE ? out : in;
    operands o;

    if (c->local != NULL) {
        inter_reduce(s, in, out, count, type, op, root);
        return;
    }
    if (place % 2 == 1) {
        schedule_send(s, mine, count, type, (place - 1 + top) % c->size);
    } else {
        o = operands_of(s, mine, schedule_room(s, count, type), count, type, op);
        for (int bit = 1; bit < c->size; bit *= 2) {
            if ((place & bit) != 0) {
                schedule_send(s, o.sum, count, type, (place - bit + top) % c->size);
                break;
            }
            if (place + bit < c->size) {
                schedule_receive(s, o.other, count, type, (place + bit + top) % c->size);
                schedule_then(s);
                add_higher(s, &o);
            }
        }
        if (c->rank == top && root == top) {
            schedule_copy(s, o.sum, count, type, out, count, type);
        } else if (c->rank == top) {
            schedule_send(s, o.sum, count, type, root);
        }
    }
    if (c->rank == root && root != top) {
        schedule_then(s);
        schedule_receive(s, out, count, type, top);
    }
}

doubling collective_doubling(const communicator *c)
{
    doubling d = {.power = 1};

    while (2 * d.power <= c->size) {
        d.power *= 2;
    }
    d.pairs = c->size - d.power;
    if (c->rank >= 2 * d.pairs) {
        d.place = c->rank - d.pairs;
    } else {
        d.place = c->rank % 2 == 0 ? -1 : c->rank / 2;
    }
    return d;
}

int collective_doubling_rank(const doubling *d, int place)
{
    return place < d->pairs ? 2 * place + 1 : place + d->pairs;
}

static void double_up(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const doubling d = collective_doubling(c);
    operands o = operands_of(s, in, out, count, type, op);

    if (d.place < 0) {
        schedule_send(s, o.sum, count, type, c->rank + 1);
        schedule_then(s);
        schedule_receive(s, out, count, type, c->rank + 1);
        return;
    }
    if (c->rank < 2 * d.pairs) {
        schedule_receive(s, o.other, count, type, c->rank - 1);
        schedule_then(s);
        add_lower(s, &o);
    }
    for (int bit = 1; bit < d.power; bit *= 2) {
        const int partner = collective_doubling_rank(&d, d.place ^ bit);

        schedule_send(s, o.sum, count, type, partner);
        schedule_receive(s, o.other, count, type, partner);
        schedule_then(s);
        if (partner < c->rank) {
            add_lower(s, &o);
        } else {
            add_higher(s, &o);
        }
    }
    if (c->rank < 2 * d.pairs) {
        schedule_send(s, o.sum, count, type, c->rank - 1);
    }
    if (o.sum != out) {
        schedule_copy(s, o.sum, count, type, out, count, type);
    }
}

static int part_at(const communicator *c, int count, int rank)
{
    return (int)((int64_t)rank * count / c->size);
}

/* Each process gets all operands of one part, sums it up, and gives it to all. Processes wait for
 * each other twice only, which counts where they share cores. The operand of the last rank comes
 * where the sum is to be, unless the process's own one is there (MPI_IN_PLACE). */
static void exchange_parts(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const int mine_at = part_at(c, count, c->rank);
    const int mine = part_at(c, count, c->rank + 1) - mine_at;
    const void *given = in == MPI_IN_PLACE ? out : in;
    const void *own = types_at(given, mine_at, type);
    void *sum = types_at(out, mine_at, type);
    void *others = schedule_room(s, c->size * mine, type);
    const int last = c->size - 1;
    const bool has_last = c->rank == last || in != MPI_IN_PLACE; /* in `sum` */

    if (c->rank == last && in != MPI_IN_PLACE) {
        schedule_copy(s, own, mine, type, sum, mine, type);
    } else if (!has_last) {
        schedule_copy(s, own, mine, type, types_at(others, c->rank * mine, type), mine, type);
        own = types_at(others, c->rank * mine, type);
    }
    for (int i = 1; i < c->size; i++) {
        const int to = (c->rank + i) % c->size;
        const int at = part_at(c, count, to);

        schedule_send(s, types_at(given, at, type), part_at(c, count, to + 1) - at, type, to);
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + i) % c->size;

        schedule_receive(s, from == last && has_last ? sum : types_at(others, from * mine, type), mine, type, from);
    }
    schedule_then(s);
    if (!has_last) {
        schedule_copy(s, types_at(others, last * mine, type), mine, type, sum, mine, type);
    }
    for (int i = last - 1; i >= 0; i--) {
        schedule_reduce(s, i == c->rank ? own : types_at(others, i * mine, type), sum, mine, type, op);
    }
    for (int i = 1; i < c->size; i++) {
        schedule_send(s, sum, mine, type, (c->rank + i) % c->size);
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + i) % c->size;
        const int at = part_at(c, count, from);

        schedule_receive(s, types_at(out, at, type), part_at(c, count, from + 1) - at, type, from);
    }
}

void collective_allreduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);

    if (c->local != NULL) {
        inter_allreduce(s, in, out, count, type, op);
    } else if ((size_t)count * types_size(type) / (size_t)c->size >= PART_BYTES && c->size > 1 && count >= c->size &&
               count <= INT_MAX - c->size) {
        exchange_parts(s, in, out, count, type, op);
    } else {
        double_up(s, in, out, count, type, op);
    }
}

/* In round k the sum is that of 2^k ranks up to this one. */
void collective_scan(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, bool exclusive)
{
    const communicator *c = schedule_on(s);
    const void *mine = in == MPI_IN_PLACE ? out : in;
    const operands o = operands_of(s, mine, exclusive ? schedule_room(s, count, type) : out, count, type, op);

    for (int distance = 1; distance < c->size; distance *= 2) {
        if (c->rank + distance < c->size) {
            schedule_send(s, o.sum, count, type, c->rank + distance);
        }
        if (c->rank >= distance) {
            schedule_receive(s, o.other, count, type, c->rank - distance);
        }
        schedule_then(s);
        if (c->rank >= distance) {
            add_lower(s, &o);
        }
    }
    if (exclusive && c->rank + 1 < c->size) {
        schedule_send(s, o.sum, count, type, c->rank + 1);
    }
    if (exclusive && c->rank > 0) {
        schedule_receive(s, out, count, type, c->rank - 1);
    }
}

int collective_places(const communicator *c, const int *counts, int count, int *places)
{
    int64_t total = 0;

    for (int i = 0; i < c->size; i++) {
        places[i] = (int)total;
        total += counts == NULL ? count : counts[i];
        if (total > INT_MAX) {
            back_abort(CAIRN_EXIT_JOB_USAGE,
                       "libcairnmpi does not support MPI_Reduce_scatter of 2^31 or more elements in total");
        }
    }
    return (int)total;
}

/* Rank 0 has the whole sum, and deals it out. */
void collective_reduce_scatter(schedule *s, const void *in, void *out, const int *counts, int count, MPI_Datatype type,
                               MPI_Op op)
{
    const communicator *c = schedule_on(s);
    int *places = schedule_room(s, c->size, MPI_INT);
    pieces sum = {.type = type, .count = count, .counts = counts, .places = places};
    int total;

    if (c->local != NULL) {
        inter_reduce_scatter(s, in, out, counts, count, type, op);
        return;
    }
    total = collective_places(c, counts, count, places);
    sum.buffer = c->rank == 0 ? schedule_room(s, total, type) : NULL;
    collective_reduce(s, in == MPI_IN_PLACE ? out : in, sum.buffer, total, type, op, 0);
    schedule_then(s);
    collective_scatter(s, &sum, out, counts == NULL ? count : counts[c->rank], type, 0);
}

void collective_union(communicator *c, uint64_t *words, int count)
{
    schedule *s = schedule_new(c);

    collective_allreduce(s, MPI_IN_PLACE, words, count, MPI_UINT64_T, MPI_BOR);
    (void)schedule_do(s, "making a communicator");
}
