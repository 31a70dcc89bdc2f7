/* Barriers and broadcasts. */
#include "mpi/front/coll/collective.h"

#include "mpi/front/coll/schedule.h"
#include "mpi/front/types.h"

#define SEGMENT_MIN   16384
#define SEGMENT_MAX   (1U << 20)
#define LATENCY_BYTES 131072 /* could be sent in the time of a frame and a handshake */

/* A pipeline takes (depth + bytes / segment) * (LATENCY_BYTES + segment), which this minimises. */
size_t collective_segment(size_t bytes, int depth)
{
    size_t segment = SEGMENT_MIN;

    while (segment < SEGMENT_MAX && segment * segment / LATENCY_BYTES < bytes / (size_t)depth) {
        segment *= 2;
    }
    return segment;
}

partners collective_partners(int hosts, int host, int distance)
{
    if ((hosts & (hosts - 1)) == 0) {
        return (partners){.to = host ^ distance, .from = host ^ distance};
    }
    return (partners){.to = (host + hosts - distance) % hosts, .from = (host + distance) % hosts};
}

/* Up within each host, among the leaders, and down again. */
void collective_barrier(schedule *s)
{
    const communicator *c = schedule_on(s);
    tree t;

    if (c->local != NULL) {
        inter_barrier(s);
        return;
    }
    const placement *p = placement_of(c);
    const int host = tree_of_host(p, placement_position(p, c->rank), &t);

    for (int i = t.count - 1; i >= 0; i--) {
        schedule_receive_bytes(s, NULL, 0, t.children[i].rank);
    }
    if (t.count > 0) {
        schedule_then(s);
    }
    if (t.parent != TREE_NO_RANK) {
        schedule_send_bytes(s, NULL, 0, t.parent);
        schedule_receive_bytes(s, NULL, 0, t.parent);
        schedule_then(s);
    }
    for (int distance = 1; t.parent == TREE_NO_RANK && distance < p->hosts; distance *= 2) {
        const partners with = collective_partners(p->hosts, host, distance);

        schedule_send_bytes(s, NULL, 0, placement_leader(p, with.to));
        schedule_receive_bytes(s, NULL, 0, placement_leader(p, with.from));
        schedule_then(s);
    }
    for (int i = 0; i < t.count; i++) {
        schedule_send_bytes(s, NULL, 0, t.children[i].rank);
    }
}

/* Ranks may have different datatypes, so segments are cut from the packed bytes. */
static void pipeline(schedule *s, const tree *t, size_t segment, void *buffer, int64_t count, MPI_Datatype type)
{
    const size_t bytes = (size_t)count * types_size(type);
    const bool is_root = t->parent == TREE_NO_RANK;
    char *packed = types_flat(type) != 0 ? buffer : schedule_bytes(s, bytes);

    if (packed != buffer && is_root) {
        schedule_copy(s, buffer, count, type, packed, (int64_t)bytes, MPI_BYTE);
    }
    for (size_t at = 0; at < bytes; at += segment) {
        const size_t length = bytes - at < segment ? bytes - at : segment;

        if (!is_root) {
            schedule_receive_bytes(s, packed + at, length, t->parent);
            schedule_then_received(s);
        }
        for (int i = 0; i < t->count; i++) {
            schedule_send_bytes(s, packed + at, length, t->children[i].rank);
        }
    }
    if (packed != buffer && !is_root) {
        schedule_copy(s, packed, (int64_t)bytes, MPI_BYTE, buffer, count, type);
    }
}

void collective_spread(schedule *s, span among, int root, void *buffer, int64_t count, MPI_Datatype type)
{
    const communicator *c = schedule_on(s);
    const placement *p = placement_of(c);
    const int own = placement_position(p, c->rank);
    const int depth = collective_depth(among.end - among.first);
    const size_t bytes = (size_t)count * types_size(type);
    tree t;

    if (bytes > COLLECTIVE_LONG_BYTES && depth > 2 && !placement_is_small(p)) {
        tree_binary(p, among, root, own, &t);
        pipeline(s, &t, collective_segment(bytes, depth), buffer, count, type);
        return;
    }
    tree_by_halves(p, among, root, own, &t);
    if (t.parent != TREE_NO_RANK) {
        schedule_receive(s, buffer, count, type, t.parent);
        schedule_then(s);
    }
    for (int i = 0; i < t.count; i++) {
        schedule_send(s, buffer, count, type, t.children[i].rank);
    }
}

void collective_broadcast(schedule *s, void *buffer, int64_t count, MPI_Datatype type, int root)
{
    const communicator *c = schedule_on(s);

    if (c->local != NULL) {
        inter_broadcast(s, buffer, count, type, root);
        return;
    }
    const placement *p = placement_of(c);

    collective_spread(s, span_of_hosts(p, 0, p->hosts), placement_position(p, root), buffer, count, type);
}
