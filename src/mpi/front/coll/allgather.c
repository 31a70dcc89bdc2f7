/* Allgather. Each host receives each piece once. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"

#define AT_ONCE_BYTES 4096   /* in a small communicator, pieces up to this size go straight to all */
#define RING_BYTES    131072 /* in any other, pieces of this size on average go round a ring */
#define RING_SKEW     4      /* if the largest is at most so many times that: it sets the pace */

static void send_to_all(schedule *s, const pieces *out)
{
    const communicator *c = schedule_on(s);

    for (int i = 1; i < c->size; i++) {
        pieces_send(s, out, c->rank, (c->rank + i) % c->size);
    }
    for (int i = 1; i < c->size; i++) {
        const int from = (c->rank + c->size - i) % c->size;

        pieces_receive(s, out, from, from);
    }
}

/* Each rank passes on what it received last. The ring visits the hosts one after the other. */
static void pass_round(schedule *s, const placement *p, int own, const pieces *out)
{
    const int previous = (own + p->size - 1) % p->size;

    for (int i = 0; i < p->size - 1; i++) {
        pieces_send(s, out, placement_rank(p, (own + p->size - i) % p->size), placement_rank(p, (own + 1) % p->size));
        pieces_receive(s, out, placement_rank(p, (previous + p->size - i) % p->size), placement_rank(p, previous));
        schedule_then_received(s);
    }
}

/* ---------------------------------------------------------------- through the leaders */

static void move_span(schedule *s, const stream *z, char *all, span of, bool sends, int peer)
{
    const size_t bytes = stream_bytes(z, of.first, of.end);

    if (bytes > 0 && sends) {
        schedule_send_bytes(s, all + stream_at(z, of.first), bytes, peer);
    } else if (bytes > 0) {
        schedule_receive_bytes(s, all + stream_at(z, of.first), bytes, peer);
    }
}

/* The pieces of `count` hosts from `first` on. After the last host comes the first. */
static void move_hosts(schedule *s, const stream *z, char *all, int first, int count, bool sends, int host)
{
    const placement *p = z->placement;
    const int wrapped = first + count > p->hosts ? first + count - p->hosts : 0;

    move_span(s, z, all, span_of_hosts(p, first, first + count - wrapped), sends, placement_leader(p, host));
    move_span(s, z, all, span_of_hosts(p, 0, wrapped), sends, placement_leader(p, host));
}

/* Each round doubles what a leader has: recursive doubling, or Bruck's algorithm. */
static void exchange_among_leaders(schedule *s, const stream *z, char *all, int host)
{
    const int hosts = z->placement->hosts;
    const bool is_power = (hosts & (hosts - 1)) == 0;

    for (int distance = 1; distance < hosts; distance *= 2) {
        const partners with = collective_partners(hosts, host, distance);
        const int count = distance < hosts - distance ? distance : hosts - distance;
        const int mask = is_power ? -distance : -1;

        move_hosts(s, z, all, host & mask, count, true, with.to);
        move_hosts(s, z, all, with.from & mask, count, false, with.from);
        schedule_then_received(s);
    }
}

static stream stream_of_all(schedule *s, const placement *p, const pieces *out)
{
    uint64_t *offsets;

    if (!out->varies) {
        return (stream){.placement = p, .each = pieces_bytes(out, 0)};
    }
    offsets = schedule_bytes(s, ((size_t)p->size + 1) * sizeof *offsets);
    offsets[0] = 0;
    for (int i = 0; i < p->size; i++) {
        offsets[i + 1] = offsets[i] + pieces_bytes(out, placement_rank(p, i));
    }
    return (stream){.placement = p, .offsets = offsets};
}

static void go_through_leaders(schedule *s, const placement *p, int own, const pieces *out)
{
    const stream z = stream_of_all(s, p, out);
    const size_t total = stream_at(&z, p->size);
    char *in_place = stream_in_place(&z, out, 0, p->size);
    char *all = in_place != NULL ? in_place : schedule_bytes(s, total);
    tree t;
    const int host = tree_of_host(p, own, &t);

    if (in_place == NULL) {
        stream_pack(s, &z, out, own, own + 1, all + stream_at(&z, own));
    }
    for (int i = t.count - 1; i >= 0; i--) {
        move_span(s, &z, all, t.children[i].span, false, t.children[i].rank);
    }
    schedule_then(s);
    if (t.parent == TREE_NO_RANK) {
        exchange_among_leaders(s, &z, all, host);
    } else {
        move_span(s, &z, all, t.span, true, t.parent);
        schedule_then(s);
    }
    collective_spread(s, span_of_hosts(p, host, host + 1), placement_start(p, host), all, (int64_t)total, MPI_BYTE);
    if (in_place == NULL) {
        stream_unpack(s, &z, out, 0, p->size, all);
    }
}

void collective_allgather(schedule *s, const void *in, int64_t count, MPI_Datatype type, const pieces *out)
{
    const communicator *c = schedule_on(s);
    const placement *p = placement_of(c);
    const int distinct = out->varies ? c->size : 1;
    size_t largest = 0;
    size_t sum = 0;

    if (in != MPI_IN_PLACE && count < 0) {
        schedule_fail(s, MPI_ERR_COUNT);
        return;
    }
    if (!pieces_check(s, out, c->peers)) {
        return;
    }
    if (c->local != NULL) {
        inter_allgather(s, in, count, type, out);
        return;
    }
    if (in != MPI_IN_PLACE) {
        schedule_copy(s, in, count, type, pieces_at(out, c->rank), pieces_count(out, c->rank), out->type);
    }
    for (int i = 0; i < distinct; i++) {
        const size_t bytes = pieces_bytes(out, i);

        largest = bytes > largest ? bytes : largest;
        sum += bytes;
    }
    const size_t mean = sum / (size_t)(distinct > 0 ? distinct : 1);

    if (placement_is_small(p) && largest <= AT_ONCE_BYTES) {
        send_to_all(s, out);
    } else if (placement_is_small(p) || (mean >= RING_BYTES && largest <= RING_SKEW * mean)) {
        pass_round(s, p, placement_position(p, c->rank), out);
    } else if (largest > 0) {
        go_through_leaders(s, p, placement_position(p, c->rank), out);
    }
}
