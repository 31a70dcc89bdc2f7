/* What could have come out otherwise, had some process been a little faster. A pure core.
 *
 *   writes     of two writes to a key of the coordination service neither was before the other: the
 *              second one has overwritten what its process knew nothing of
 *   receives   a receive from anybody took one message, and another one, which is not the result of
 *              that, could have been there first
 *   reads      a read of a key and the next write to it: neither was before the other, so the read
 *              could have found what was written
 *
 * Before is the relation of edges.h. Accesses on both sides of a recovery are not compared.
 *
 * So a write that is made under a lock, or on condition that nothing has changed, loses nothing. Of
 * three writes in a row only neighbours are compared. */
#ifndef CAIRN_TRACE_RACES_H
#define CAIRN_TRACE_RACES_H

#include "extras/viewers/analysis/past.h"

typedef struct cairn_race {
    uint64_t at;   /* the later write; the receive; the read */
    uint64_t with; /* the write that it has overwritten; the receive of the other message; the write */
} cairn_race;

typedef struct cairn_races {
    uint64_t writes;     /* of keys */
    uint64_t concurrent; /* with the write before them */
    uint64_t reads;      /* of keys */
    uint64_t overtaken;  /* of these, concurrent with the next write */
    uint64_t receives;   /* from anybody */
    uint64_t raced;      /* of these, which could have taken another message */
} cairn_races;

typedef void cairn_race_told(void *context, const cairn_race *race);

/* all: also look at receives and reads. The result is wrong if a part of the trace is missing.
 * false: no memory. */
bool cairn_past_races(const cairn_past *h, bool all, cairn_races *races, cairn_race_told *tell, void *context);

#endif
