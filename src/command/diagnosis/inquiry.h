/* Collects the replies of a running job's ranks to requests for their stacks, and looks for a deadlock
 * in them. The detector needs two samples of the waits, so an inquiry has two rounds. The caller
 * makes the request of each round, and decides how long to wait. */
#ifndef CAIRN_DIAGNOSIS_INQUIRY_H
#define CAIRN_DIAGNOSIS_INQUIRY_H

#include "command/diagnosis/diagnosis.h"

typedef struct cairn_inquiry {
    const char *dir;
    uint32_t launch, count;
    bool is_confirming; /* it is in the second round */
    /* Each of these has an element for each rank. */
    cairn_stack_reply *replies;
    cairn_blocked *earlier, *latest;
    bool *is_awaited;
    uint8_t *stuck;
    uint32_t *cycle;
    uint32_t stuck_count;
} cairn_inquiry;

/* Returns false if there is no memory. Close it in any case. */
bool cairn_inquiry_open(cairn_inquiry *inquiry, const char *dir, uint32_t launch, uint32_t count);
void cairn_inquiry_close(cairn_inquiry *inquiry);

/* Begins the first round, and forgets any earlier inquiry. */
void cairn_inquiry_begin(cairn_inquiry *inquiry);
/* Reads the replies to later requests than this one. Returns how many ranks are still awaited. */
uint32_t cairn_inquiry_collect(cairn_inquiry *inquiry, uint32_t previous_request);
/* Begins the second round. Returns false if it is not needed, because no rank waits. */
bool cairn_inquiry_confirm(cairn_inquiry *inquiry);
/* The result points into the inquiry. Ranks that have not replied are silent in it. */
cairn_diagnosis cairn_inquiry_conclude(cairn_inquiry *inquiry);

#endif
