/* A collective for tables with an entry from each rank. */
#ifndef CAIRN_PROCESS_MAXIMUM_H
#define CAIRN_PROCESS_MAXIMUM_H

#include <cairn/collective.h>

/* Replaces each value by its maximum over all ranks. Unlike in cairn_allreduce, no rank receives
 * from more than log2(ranks) others. */
CAIRN_MUST_CHECK cairn_status cairn_maximum(cairn_process *process, uint64_t *values, size_t count);

#endif
