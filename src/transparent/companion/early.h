/* A failure after a conversation with the outside ends the run, until there is a newer snapshot
 * (foundation/rundir/conversations.h). So rank 0 advances the next one as soon as no rank talks. */
#ifndef CAIRN_COMPANION_EARLY_H
#define CAIRN_COMPANION_EARLY_H

#include "transparent/companion/companion.h"

/* It starts as all zeros. */
typedef struct early {
    uint32_t talking; /* ranks */
    bool is_due;      /* a conversation has ended, */
    uint64_t attempt; /* after this cut */
    bool is_unpaid;   /* a snapshot was advanced, and `spent` does not have it yet */
    double spent;     /* the seconds that such snapshots have taken */
    double began;
} early;

/* A rank has begun to talk. */
void early_note_talk(early *e);
/* It has no connection any more, and has last talked after this cut. */
void early_note_silence(early *e, uint64_t attempt);
/* Call it a few times a second. */
void early_review(early *e, companion *c);

#endif
