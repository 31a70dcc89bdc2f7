/* Looks for obstacles between snapshots, so that a refusal does not wait for the first interval.
 *
 * A look stops the program and describes it as a capture would, but copies no memory. Each rank
 * looks by itself, and no attempt begins, so snapshots keep their numbers and times. */
#ifndef CAIRN_COMPANION_LOOK_H
#define CAIRN_COMPANION_LOOK_H

#include "transparent/companion/companion.h"

/* Starts as all zeros, with each start or restore of the program. */
typedef struct look {
    cairn_error obstacle; /* CAIRN_OK: none is known */
    uint32_t findings;    /* looks in a row that have found one */
    uint64_t snapshot;    /* the newest committed one */
    uint64_t fingerprint; /* of the program at the last look */
    double began;
    double earliest; /* for the next look, if the program has changed */
    double latest;   /* if it has not */
} look;

/* Looks at once. The program must run. */
cairn_status look_for_obstacle(companion *c, cairn_error *error);
/* Call it a few times a second. Returns whether l->obstacle has come or gone. */
bool look_review(look *l, companion *c);

/* On rank 0 (obstacles.c): a rank's look has found an obstacle; no rank's look finds one any
 * more. */
void obstacles_add_found(companion *c, uint32_t rank, const char *cause);
void obstacles_withdraw(companion *c);

#endif
