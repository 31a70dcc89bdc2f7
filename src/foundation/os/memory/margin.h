/* The rule for how much of the memory that is left may go to copies of state. It reads nothing. */
#ifndef CAIRN_OS_MEMORY_MARGIN_H
#define CAIRN_OS_MEMORY_MARGIN_H

#include "foundation/os/memory/available.h"

typedef struct cairn_memory_spare {
    uint64_t mappable; /* what one rank may map in addition */
    uint64_t resident; /* what all ranks together may make resident in addition */
    uint64_t step;     /* so much of that may every rank take at once, without looking again */
    bool is_tight;     /* two thirds of a limit are in use */
    bool is_short;     /* half of a margin is used up */
} cairn_memory_spare;

/* `ranks` run on this host. Each limit keeps a margin for their writers, and a sixteenth for the
 * growth of the program. Only half of the rest may be mapped under a limit on mappings: there a
 * program that grows is not killed and restarted, but sees malloc fail. */
cairn_memory_spare cairn_memory_spare_of(const cairn_memory_bounds *bounds, uint32_t ranks);

#endif
