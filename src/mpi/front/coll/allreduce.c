/* Allreduce. It has two orders of combination, each with several algorithms:
 *
 *     less than PART_BYTES a rank    the pairs of `doubling`, then its places in a binary tree
 *     more                           0 op (1 op (2 op ...)) */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/operands.h"

#define PART_BYTES   8192
#define HALVE_BYTES  16384 /* two places divide an operand of this size between them */
#define DIRECT_RANKS 8     /* so many, each on its own host, exchange parts with each other */
#define GATHER_RANKS 256   /* one rank combines the operands of so many scattered ranks, */
#define GATHER_BYTES 256   /* if they are so short */

#define SLICE_BYTES ((size_t)16 << 20) /* of an operand, whose parts are exchanged at once */

/* ---------------------------------------------------------------- in a tree */

doubling collective_doubling(const communicator *c)
{
    const int hosts = placement_of(c)->hosts;
    doubling d = {.power = 1, .group = 1};

    while (d.power <= c->size / 2) {
        d.power *= 2;
    }
    while (d.group <= d.power / 2 / hosts) {
        d.group *= 2;
    }
    d.pairs = c->size - d.power;
    if (c->rank >= 2 * d.pairs) {
        d.place = c->rank - d.pairs;
    } else {
        d.place = c->rank % 2 == 0 ? -1 : c->rank / 2;
    }
    return d;
}

/* At a level of the tree, the elements for which a rank stays responsible, and those for which its
 * partner does. They are the same if both compute. */
typedef struct level {
    int partner;
    bool is_shared;
    range kept, given;
} level;

static void send_range(schedule *s, const void *buffer, range part, MPI_Datatype type, int to)
{
    if (part.count > 0) {
        schedule_send(s, types_at(buffer, part.first, type), part.count, type, to);
    }
}

static void receive_range(schedule *s, void *buffer, range part, MPI_Datatype type, int from)
{
    if (part.count > 0) {
        schedule_receive(s, types_at(buffer, part.first, type), part.count, type, from);
    }
}

/* Long operands are halved, as in Rabenseifner's algorithm. Short ones go to the lower partner within
 * a group, and are exchanged between groups. */
static level divide(const doubling *d, int bit, range own, MPI_Datatype type)
{
    const bool halves = own.count > 1 && (size_t)own.count * types_size(type) >= HALVE_BYTES;
    const int64_t cut = halves ? operands_cut(own.count / 2, type) : own.count;
    const range lower = {own.first, cut};
    const range upper = {own.first + cut, own.count - cut};
    const int partner = collective_doubling_rank(d, d->place ^ bit);

    if (!halves && bit >= d->group) {
        return (level){partner, true, own, own};
    }
    return (d->place & bit) == 0 ? (level){partner, false, lower, upper} : (level){partner, false, upper, lower};
}

static void double_up(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const doubling d = collective_doubling(c);
    range own = {0, count};
    level levels[32];
    int depth = 0;

    if (d.place < 0) {
        schedule_send(s, in == MPI_IN_PLACE ? out : in, count, type, c->rank + 1);
        schedule_then(s);
        schedule_receive(s, out, count, type, c->rank + 1);
        return;
    }
    operands o = operands_of(s, in, out, count, type, op);

    if (c->rank < 2 * d.pairs) {
        schedule_receive(s, o.other, count, type, c->rank - 1);
        schedule_then(s);
        operands_add(s, &o, own, true);
    }
    for (int bit = 1; bit < d.power && own.count > 0; bit *= 2) {
        const level l = levels[depth++] = divide(&d, bit, own, type);

        own = l.kept;
        send_range(s, o.sum, l.given, type, l.partner);
        receive_range(s, o.other, own, type, l.partner);
        schedule_then(s);
        operands_add(s, &o, own, l.partner < c->rank);
    }
    if (o.sum != out) {
        schedule_copy(s, types_at(o.sum, own.first, type), own.count, type, types_at(out, own.first, type), own.count,
                      type);
    }
    while (depth-- > 0) {
        if (!levels[depth].is_shared) {
            send_range(s, out, levels[depth].kept, type, levels[depth].partner);
            receive_range(s, out, levels[depth].given, type, levels[depth].partner);
            schedule_then_received(s);
        }
    }
    if (c->rank < 2 * d.pairs) {
        schedule_send(s, out, count, type, c->rank - 1);
    }
}

/* If the ranks of a host are not consecutive, the tree's lowest edges run between hosts. So rank 0
 * gathers the operands host by host, and computes the tree alone. A subtree's result lands in the
 * operand of its last rank. */
static void gather_and_combine(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const doubling d = collective_doubling(c);
    const pieces all = {
        .buffer = c->rank == 0 ? schedule_room(s, c->size * count, type) : NULL, .type = type, .count = count};

    collective_gather(s, in == MPI_IN_PLACE ? out : in, count, type, &all, 0);
    schedule_then(s);
    if (c->rank == 0) {
        for (int i = 0; i < d.pairs; i++) {
            schedule_reduce(s, pieces_at(&all, 2 * i), pieces_at(&all, 2 * i + 1), count, type, op);
        }
        for (int bit = 1; bit < d.power; bit *= 2) {
            for (int last = 2 * bit - 1; last < d.power; last += 2 * bit) {
                schedule_reduce(s, pieces_at(&all, collective_doubling_rank(&d, last - bit)),
                                pieces_at(&all, collective_doubling_rank(&d, last)), count, type, op);
            }
        }
        schedule_copy(s, pieces_at(&all, c->size - 1), count, type, out, count, type);
    }
    collective_broadcast(s, out, count, type, 0);
}

/* ---------------------------------------------------------------- one after the other */

static range part_of(int64_t parts, int64_t count, MPI_Datatype type, int64_t index)
{
    const int64_t first = operands_cut(index * count / parts, type);

    return (range){first, (index + 1 == parts ? count : operands_cut((index + 1) * count / parts, type)) - first};
}

/* Each process gets all operands of one part, sums it up, and gives it to all. Processes wait for
 * each other twice only, which counts where they share cores. The sum begins with the operand of
 * the last rank, in the place of the result unless the process's own one is there (MPI_IN_PLACE).
 * `others` holds the own part once for each rank, and is free again for the next steps. */
static void exchange_parts(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op,
                           void *others)
{
    const communicator *c = schedule_on(s);
    const range part = part_of(c->size, count, type, c->rank);
    const int64_t mine = part.count;
    const void *given = in == MPI_IN_PLACE ? out : in;
    const void *own = types_at(given, part.first, type);
    void *result = types_at(out, part.first, type);
    const int last = c->size - 1;
    void *sum = c->rank == last || in != MPI_IN_PLACE ? result : types_at(others, last * mine, type);

    if (c->rank == last && in != MPI_IN_PLACE) {
        schedule_copy(s, own, mine, type, sum, mine, type);
    }
    for (int i = 1; i < c->size; i++) {
        const int to = (c->rank + i) % c->size;

        send_range(s, given, part_of(c->size, count, type, to), type, to);
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + i) % c->size;

        schedule_receive(s, from == last ? sum : types_at(others, from * mine, type), mine, type, from);
    }
    schedule_then(s); /* a send that is still open would stand still during the reduction */
    for (int i = last - 1; i >= 0; i--) {
        schedule_reduce(s, i == c->rank ? own : types_at(others, i * mine, type), sum, mine, type, op);
    }
    if (sum != result) {
        schedule_copy(s, sum, mine, type, result, mine, type);
    }
    for (int i = 1; i < c->size; i++) {
        schedule_send(s, result, mine, type, (c->rank + i) % c->size);
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + i) % c->size;

        receive_range(s, out, part_of(c->size, count, type, from), type, from);
    }
}

static void exchange_slices(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const size_t wanted = (((size_t)count * types_size(type)) + SLICE_BYTES - 1) / SLICE_BYTES;
    const int64_t most = count / c->size; /* no part may be empty */
    const int64_t slices = wanted < (size_t)most ? (int64_t)wanted : most;
    int64_t longest = 0;

    for (int64_t i = 0; i < slices; i++) {
        const int64_t mine = part_of(c->size, part_of(slices, count, type, i).count, type, c->rank).count;

        longest = mine > longest ? mine : longest;
    }
    void *others = schedule_room(s, c->size * longest, type);

    for (int64_t i = 0; i < slices; i++) {
        const range slice = part_of(slices, count, type, i);

        exchange_parts(s, in == MPI_IN_PLACE ? in : types_at(in, slice.first, type), types_at(out, slice.first, type),
                       slice.count, type, op, others);
    }
}

/* Segments flow from the last rank to rank 0, which broadcasts the result. With PART_BYTES a rank
 * there are enough of them to fill so long a pipeline. */
static void pass_along_chain(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const int64_t each = operands_in(collective_segment((size_t)count * types_size(type), c->size), type);
    const bool is_last = c->rank == c->size - 1;
    const void *own = in == MPI_IN_PLACE ? out : in;
    void *aside = in == MPI_IN_PLACE && !is_last ? schedule_room(s, each, type) : NULL;

    for (int64_t i = 0; i <= (count - 1) / each; i++) {
        const range part = operands_segment(count, each, i);
        void *place = types_at(out, part.first, type);
        void *sum = in == MPI_IN_PLACE ? aside : place;

        if (!is_last) {
            schedule_receive(s, sum, part.count, type, c->rank + 1);
            schedule_then_received(s);
            schedule_reduce(s, types_at(own, part.first, type), sum, part.count, type, op);
        }
        if (!is_last && in == MPI_IN_PLACE) {
            schedule_copy(s, sum, part.count, type, place, part.count, type);
        }
        if (c->rank > 0) {
            send_range(s, is_last ? own : out, part, type, c->rank - 1);
        }
    }
    schedule_then(s);
    collective_broadcast(s, out, count, type, 0);
}

void collective_allreduce(schedule *s, const void *in, void *out, int64_t count, MPI_Datatype type, MPI_Op op)
{
    const communicator *c = schedule_on(s);
    const placement *p = placement_of(c);
    const size_t bytes = (size_t)count * types_size(type);

    if (c->local != NULL) {
        inter_allreduce(s, in, out, count, type, op);
    } else if (bytes / (size_t)c->size >= PART_BYTES && c->size > 1 && count >= c->size) {
        const bool is_direct = placement_is_small(p) || (p->hosts == c->size && c->size <= DIRECT_RANKS);

        (is_direct ? exchange_slices : pass_along_chain)(s, in, out, count, type, op);
    } else if (p->order != NULL && c->size <= GATHER_RANKS && bytes <= GATHER_BYTES) {
        gather_and_combine(s, in, out, count, type, op);
    } else {
        double_up(s, in, out, count, type, op);
    }
}
