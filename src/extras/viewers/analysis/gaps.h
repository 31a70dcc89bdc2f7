/* What Lamport's clocks do not tell: whether something happened between two events of a process. It
 * is shown by two pairs of events of the run itself, whose clocks are equally far apart. A pure
 * core. */
#ifndef CAIRN_TRACE_GAPS_H
#define CAIRN_TRACE_GAPS_H

#include "extras/viewers/analysis/past.h"

typedef struct cairn_gap {
    uint64_t apart;    /* so much greater is the second clock of both pairs */
    uint64_t empty[2]; /* these follow each other directly: the second one is a receive */
    uint64_t full[2];  /* between these there are ... */
    uint64_t between;  /* ... so many events */
} cairn_gap;

/* false: this run has no such pairs. */
bool cairn_past_gap(const cairn_past *h, cairn_gap *gap);

#endif
