/* Where a process is. A host's name is not enough to tell: containers on different hosts may have
 * the same one, and two of one host see different processes under the same id. */
#ifndef CAIRN_BASE_PLACE_H
#define CAIRN_BASE_PLACE_H

#include <stdint.h>

/* The same for two processes: a process id means the same process to both. Host name, kernel (its
 * boot id), and namespace of process ids. Never 0. */
uint64_t cairn_place(void);
/* The same for two processes: they are on one host, and are lost together. */
uint64_t cairn_place_host(void);

#endif
