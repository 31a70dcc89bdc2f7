/* A replacement takes the cores of the rank that it replaces, if that ran on the same host. Its own
 * may be another rank's, or all of the host's, where pinned threads would meet those of rank 0. */
#ifndef CAIRN_COMPANION_CORES_H
#define CAIRN_COMPANION_CORES_H

#include "transparent/companion/companion.h"

#include <sched.h>

/* Binds all threads of the companion. */
void cores_bind(const cpu_set_t *cores, size_t bytes);
/* Call it before the program is started or restored, which inherits the cores. A failure only costs
 * speed, and is not reported. */
void cores_take_over(const companion *c);

#endif
