/* One tree of all peers of a launch. The processes have the tree of spanning.h. The spares, which
 * follow them, have another, whose root is the last child of the processes' root. */
#ifndef CAIRN_SPANNING_PEERS_H
#define CAIRN_SPANNING_PEERS_H

#include "protocols/spanning/spanning.h"

typedef struct spanning_peers {
    spanning_tree processes; /* its is_absent is asked about spares too */
    uint32_t count;          /* of processes and spares */
} spanning_peers;

/* As spanning_root, spanning_parent and spanning_next_child. A parent is lower than its child. */
uint32_t spanning_peers_root(const spanning_peers *peers);
uint32_t spanning_peers_parent(const spanning_peers *peers, uint32_t peer);
uint32_t spanning_peers_next_child(const spanning_peers *peers, uint32_t peer, uint32_t previous);

#endif
