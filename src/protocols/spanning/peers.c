#include "protocols/spanning/peers.h"

#include <stddef.h>

static bool is_absent_spare(const void *context, uint32_t spare)
{
    const spanning_tree *processes = &((const spanning_peers *)context)->processes;

    return processes->is_absent != NULL && processes->is_absent(processes->context, processes->count + spare);
}

static spanning_tree spares_of(const spanning_peers *peers)
{
    return (spanning_tree){.count = peers->count - peers->processes.count,
                           .fanout = peers->processes.fanout,
                           .is_absent = is_absent_spare,
                           .context = peers};
}

static uint32_t peer_of(const spanning_peers *peers, uint32_t spare)
{
    return spare == SPANNING_NONE ? spare : peers->processes.count + spare;
}

uint32_t spanning_peers_root(const spanning_peers *peers)
{
    const spanning_tree spares = spares_of(peers);
    const uint32_t root = spanning_root(&peers->processes);

    return root != SPANNING_NONE ? root : peer_of(peers, spanning_root(&spares));
}

uint32_t spanning_peers_parent(const spanning_peers *peers, uint32_t peer)
{
    if (peer < peers->processes.count) {
        return spanning_parent(&peers->processes, peer);
    }
    const spanning_tree spares = spares_of(peers);
    const uint32_t parent = spanning_parent(&spares, peer - peers->processes.count);

    return parent != SPANNING_NONE ? peer_of(peers, parent) : spanning_root(&peers->processes);
}

uint32_t spanning_peers_next_child(const spanning_peers *peers, uint32_t peer, uint32_t previous)
{
    const uint32_t first_spare = peers->processes.count;
    const spanning_tree spares = spares_of(peers);

    if (peer >= first_spare) {
        return peer_of(peers, spanning_next_child(&spares, peer - first_spare, previous - first_spare));
    }
    if (previous >= first_spare) {
        return SPANNING_NONE;
    }
    const uint32_t child = spanning_next_child(&peers->processes, peer, previous);

    return child == SPANNING_NONE && peer == spanning_root(&peers->processes) ? peer_of(peers, spanning_root(&spares))
                                                                              : child;
}
