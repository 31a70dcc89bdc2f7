/* The namespaces in which a restored tree has its old ids: one of PIDs, one of mounts for its
 * /proc, and one of time, so that clocks continue for programs that read them without the C
 * library. An ordinary user needs a user namespace around these.
 *
 *     cairn-keeper          outside; follows the owner, and serves as the broker
 *       cairn-keeper        has id 1; the kernel kills the whole tree when it ends
 *         cairn-keeper      has the id of the program's old parent, and adopts orphans
 *           the program */
#ifndef CAIRN_IMAGE_KEEPER_NAMESPACE_H
#define CAIRN_IMAGE_KEEPER_NAMESPACE_H

#include "transparent/image/control.h"

/* Returns twice, like fork: 0 in the program's parent, whose next child gets the loader's id, and
 * outside the id of the namespace's first process. Returns -1 once if this host allows no
 * namespace, and `request` then says why. */
pid_t cairn_namespace_enter(cairn_tree_control_namespace *request);
/* The program's parent calls this when the loader runs. */
void cairn_namespace_drop_capabilities(const cairn_tree_control_namespace *request);

#endif
