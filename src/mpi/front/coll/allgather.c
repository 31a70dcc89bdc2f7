/* Allgather. The ranks of a host share the pieces that it receives. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"

#define AT_ONCE_BYTES 4096 /* in a small communicator, pieces up to this size go straight to all */
#define SHARE_BYTES   4096 /* the ranks of a host share the work on so much */
#define MOST_SKEW     4    /* pieces are balanced if the largest is at most so many times their mean */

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

/* Balanced pieces of this mean size go round a ring. */
static size_t ring_bytes(const placement *p)
{
    return collective_is_wide(p->size) ? 16384 : 131072;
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

/* ---------------------------------------------------------------- by doubling */

static void move_span(schedule *s, const stream *z, char *all, span of, bool sends, int peer)
{
    const size_t bytes = stream_bytes(z, of.first, of.end);

    if (bytes > 0 && sends) {
        schedule_send_bytes(s, all + stream_at(z, of.first), bytes, peer);
    } else if (bytes > 0) {
        schedule_receive_bytes(s, all + stream_at(z, of.first), bytes, peer);
    }
}

/* An allgather in a team, whose members begin with consecutive pieces of the stream. */
typedef struct exchange {
    team team;
    int first, each; /* member i has `each` pieces from first + i * each on; 0: those of its host */
} exchange;

static span span_of_members(const exchange *x, int first, int end)
{
    return x->each == 0 ? span_of_hosts(x->team.placement, first, end)
                        : (span){.first = x->first + first * x->each, .end = x->first + end * x->each};
}

/* The pieces of `count` members from `first` on. After the last member comes the first. */
static void move_members(schedule *s, const stream *z, char *all, const exchange *x, int first, int count, bool sends,
                         int member)
{
    const int wrapped = first + count > x->team.size ? first + count - x->team.size : 0;

    move_span(s, z, all, span_of_members(x, first, first + count - wrapped), sends, team_rank(&x->team, member));
    move_span(s, z, all, span_of_members(x, 0, wrapped), sends, team_rank(&x->team, member));
}

/* Each round doubles what a member has: recursive doubling, or Bruck's algorithm. */
static void exchange_in_team(schedule *s, const stream *z, char *all, const exchange *x)
{
    const int size = x->team.size;
    const bool is_power = (size & (size - 1)) == 0;

    for (int distance = 1; distance < size; distance *= 2) {
        const partners with = collective_partners(size, x->team.own, distance);
        const int count = distance < size - distance ? distance : size - distance;
        const int mask = is_power ? -distance : -1;

        move_members(s, z, all, x, x->team.own & mask, count, true, with.to);
        move_members(s, z, all, x, with.from & mask, count, false, with.from);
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

static void go_through_leaders(schedule *s, const stream *z, char *all, int own)
{
    const placement *p = z->placement;
    tree t;
    const int host = tree_of_host(p, own, &t);

    for (int i = t.count - 1; i >= 0; i--) {
        move_span(s, z, all, t.children[i].span, false, t.children[i].rank);
    }
    schedule_then(s);
    if (t.parent == TREE_NO_RANK) {
        exchange_in_team(s, z, all, &(exchange){.team = team_of_leaders(p, host)});
    } else {
        move_span(s, z, all, t.span, true, t.parent);
        schedule_then(s);
    }
    collective_spread(s, span_of_hosts(p, host, host + 1), placement_start(p, host), all,
                      (int64_t)stream_at(z, p->size), MPI_BYTE);
}

/* Every rank fetches a share of the stream for its host. The pieces are first dealt out to the hosts
 * in turn, so that each share is consecutive. */
static void go_across_and_within(schedule *s, const stream *z, char *all, int own)
{
    const placement *p = z->placement;
    const exchange within = {team_within(p, own), 0, p->hosts};
    const exchange across = {team_across(p, own), within.team.own * p->hosts, 1};
    const int dealt = across.first + across.team.own;

    if (dealt != own) {
        move_span(s, z, all, (span){.first = own, .end = own + 1}, true,
                  placement_rank(p, own % p->hosts * p->widest + own / p->hosts));
        move_span(s, z, all, (span){.first = dealt, .end = dealt + 1}, false, placement_rank(p, dealt));
        schedule_then(s);
    }
    exchange_in_team(s, z, all, &across);
    exchange_in_team(s, z, all, &within);
}

static void gather_stream(schedule *s, const placement *p, int own, const pieces *out, bool is_balanced)
{
    const stream z = stream_of_all(s, p, out);
    const size_t total = stream_at(&z, p->size);
    char *in_place = stream_in_place(&z, out, 0, p->size);
    char *all = in_place != NULL ? in_place : schedule_bytes(s, total);

    if (in_place == NULL) {
        stream_pack(s, &z, out, own, own + 1, all + stream_at(&z, own));
    }
    if (is_balanced && collective_is_grid(p) && total >= SHARE_BYTES) {
        go_across_and_within(s, &z, all, own);
    } else {
        go_through_leaders(s, &z, all, own);
    }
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
        schedule_fail(s, fault_count(count));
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
    } else if (placement_is_small(p) || (mean >= ring_bytes(p) && largest <= MOST_SKEW * mean)) {
        pass_round(s, p, placement_position(p, c->rank), out);
    } else if (largest > 0) {
        gather_stream(s, p, placement_position(p, c->rank), out, largest <= MOST_SKEW * mean);
    }
}
