/* Saves a job script just before a command that cannot be saved, and just after one, while a
 * process waits for that (image/pause.h). A failure then repeats only that command. */
#ifndef CAIRN_COMPANION_PAUSE_H
#define CAIRN_COMPANION_PAUSE_H

#include "transparent/companion/look.h"

/* Starts as all zeros, with each start or restore of the script. */
typedef struct pauses {
    uint32_t count;               /* that have begun */
    uint32_t turn;                /* up to which the present one serves the processes */
    char reply[CAIRN_PATH_BYTES]; /* to its request for a snapshot; "": none is outstanding */
    double credit;                /* the seconds that pauses may still take */
    double reviewed_at;
} pauses;

/* Call it a few times a second. */
void pauses_review(pauses *p, const look *l, companion *c);

#endif
