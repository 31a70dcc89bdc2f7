/* The keeper traces a thread of a bare process from the owner's request until the thread has taken
 * the signal of the cut (bare/bare.h). Yama allows that, since it is an ancestor of them all. */
#ifndef CAIRN_IMAGE_KEEPER_TRACE_H
#define CAIRN_IMAGE_KEEPER_TRACE_H

#include "transparent/image/control.h"

/* `request` is the value of CAIRN_KEEPER_TRACE_SIGNAL. */
void cairn_keeper_trace(cairn_tree_control *control, uint64_t request);
/* After SIGCHLD: serves the traced threads that have stopped. */
void cairn_keeper_serve_traced(cairn_tree_control *control);

#endif
