/* The guard of a commit: only a consistent cut gets a commit record. */
#ifndef CAIRN_SNAPSHOT_STORE_CUT_H
#define CAIRN_SNAPSHOT_STORE_CUT_H

#include "snapshot/part/image.h"

typedef struct cairn_balance {
    uint32_t count; /* processes */
    uint64_t *open; /* [count] messages by senders, weighted: sent, less received, less in flight */
} cairn_balance;

bool cairn_balance_begin(cairn_balance *balance, uint32_t count); /* false: no memory */
void cairn_balance_free(cairn_balance *balance);                  /* safe on zeros */
void cairn_balance_take(cairn_balance *balance, const cairn_part *part);
/* All parts were taken. The first process whose messages do not balance; count if there is none. */
uint32_t cairn_balance_first_open(const cairn_balance *balance);
/* All parts were taken. Ends the process (base/invariant.h) when they are no consistent cut. */
void cairn_balance_guard(const cairn_balance *balance, uint64_t snapshot);

#endif
