/* Looks for obstacles between snapshots, so that a refusal does not wait for the first interval.
 *
 * A look stops the program and describes it as a capture would, but copies no memory. Each rank
 * looks by itself, and no attempt begins, so snapshots keep their numbers and times. */
#ifndef CAIRN_COMPANION_LOOK_H
#define CAIRN_COMPANION_LOOK_H

#include "transparent/companion/companion.h"

/* Starts as all zeros, with each start or restore of the program. */
typedef struct look {
    cairn_error obstacle;             /* CAIRN_OK: none is known */
    uint32_t findings;                /* looks in a row that have found one */
    uint64_t snapshot;                /* the newest committed one */
    uint64_t fingerprint;             /* of the program at the last look */
    obstacle_kind kind, earlier_kind; /* after and before the last review */
    double began;
    double earliest; /* for the next look, if the program has changed */
    double latest;   /* if it has not */
} look;

/* Looks at once. The program must run. */
cairn_status look_for_obstacle(companion *c, cairn_error *error);
/* Call it a few times a second. Returns whether l->kind has changed. */
bool look_review(look *l, companion *c);

/* The rest is in obstacles.c. */
obstacle_kind obstacles_kind_of(const cairn_error *obstacle);
/* On rank 0: a rank's looks find another kind of obstacle than before; a rollback has removed all. */
void obstacles_note_look(companion *c, uint32_t rank, obstacle_kind before, obstacle_kind now, const char *cause);
void obstacles_withdraw(companion *c);

#endif
