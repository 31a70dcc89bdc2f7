#include "mpi/front/coll/route.h"

#include "mpi/front/coll/placement.h"
#include "mpi/front/coll/schedule.h"

static void *extend(bundle *b, size_t bytes)
{
    memory_require(CAIRN_RESERVE(b->data, b->capacity, b->bytes + bytes));
    b->bytes += bytes;
    return b->data + (b->bytes - bytes);
}

void *bundle_add(bundle *b, int to, int label, size_t bytes)
{
    const size_t padded = (bytes + 7) / 8 * 8;
    parcel *one = extend(b, sizeof *one + padded);

    *one = (parcel){.to = to, .label = label, .bytes = padded};
    memset((char *)(one + 1) + bytes, 0, padded - bytes); /* a replay must send the same bytes */
    return one + 1;
}

const parcel *bundle_next(const bundle *b, const parcel *previous)
{
    const size_t at = previous == NULL ? 0 : (size_t)((const char *)(previous + 1) - b->data) + previous->bytes;

    return at < b->bytes ? (const void *)(b->data + at) : NULL;
}

typedef struct router {
    schedule *s;
    const placement *placement;
    int host;
    bundle *held;
    bundle leaving;
} router;

/* Which parcels take a hop: those for a span, or else those whose distance in hosts has a bit. */
typedef struct choice {
    const span *span;
    int bit;
} choice;

static bool is_chosen(const router *r, const parcel *one, choice which)
{
    const placement *p = r->placement;
    const int position = placement_position(p, one->to);

    if (which.span != NULL) {
        return span_has(which.span, position);
    }
    return ((placement_host(p, position) + p->hosts - r->host) % p->hosts & which.bit) != 0;
}

/* Moves the chosen parcels to `leaving`, which is empty. Mostly these are all or none. */
static void choose(router *r, choice which)
{
    bundle *held = r->held;
    const parcel *one = bundle_next(held, NULL);
    size_t kept = 0;

    while (one != NULL && is_chosen(r, one, which)) {
        one = bundle_next(held, one);
    }
    if (one == NULL) {
        const bundle all = *held;

        *held = r->leaving;
        r->leaving = all;
        return;
    }
    for (one = bundle_next(held, NULL); one != NULL;) {
        const parcel *next = bundle_next(held, one);
        const size_t bytes = sizeof *one + one->bytes;

        if (is_chosen(r, one, which)) {
            memcpy(extend(&r->leaving, bytes), one, bytes);
        } else {
            memmove(held->data + kept, one, bytes);
            kept += bytes;
        }
        one = next;
    }
    held->bytes = kept;
}

/* Sends the chosen parcels to one rank, and takes those of another. Each may be TREE_NO_RANK. */
static void hop(router *r, choice which, int to, int from)
{
    uint64_t leaving = 0;
    uint64_t arriving = 0;

    if (to != TREE_NO_RANK) {
        choose(r, which);
        leaving = r->leaving.bytes;
        schedule_send_bytes(r->s, &leaving, sizeof leaving, to);
    }
    if (from != TREE_NO_RANK) {
        schedule_receive_bytes(r->s, &arriving, sizeof arriving, from);
    }
    schedule_run(r->s);
    if (leaving > 0) {
        schedule_send_bytes(r->s, r->leaving.data, leaving, to);
    }
    if (arriving > 0) {
        schedule_receive_bytes(r->s, extend(r->held, arriving), arriving, from);
    }
    schedule_run(r->s);
    r->leaving.bytes = 0;
}

void route_parcels(communicator *c, bundle *b, const char *call)
{
    const placement *p = placement_of(c);
    const span everybody = span_of_hosts(p, 0, p->hosts);
    tree t;
    router r = {
        .s = schedule_new(c), .placement = p, .host = tree_of_host(p, placement_position(p, c->rank), &t), .held = b};

    for (int i = t.count - 1; i >= 0; i--) {
        hop(&r, (choice){0}, TREE_NO_RANK, t.children[i].rank);
    }
    if (t.parent != TREE_NO_RANK) {
        hop(&r, (choice){.span = &everybody}, t.parent, TREE_NO_RANK);
        hop(&r, (choice){0}, TREE_NO_RANK, t.parent);
    }
    for (int bit = 1; t.parent == TREE_NO_RANK && bit < p->hosts; bit *= 2) {
        hop(&r, (choice){.bit = bit}, placement_leader(p, (r.host + bit) % p->hosts),
            placement_leader(p, (r.host + p->hosts - bit) % p->hosts));
    }
    for (int i = 0; i < t.count; i++) {
        hop(&r, (choice){.span = &t.children[i].span}, t.children[i].rank, TREE_NO_RANK);
    }
    free(r.leaving.data);
    (void)schedule_do(r.s, call);
}
