/* Counts the bytes that this process has handled for snapshots, so that another thread can tell how
 * far a long write or read has come. The counters only grow, and are for display only. */
#ifndef CAIRN_BASE_METER_H
#define CAIRN_BASE_METER_H

#include <stdint.h>

typedef enum cairn_meter {
    CAIRN_METER_SAVED,    /* state that was written, or found unchanged */
    CAIRN_METER_READ,     /* to check it or to load it */
    CAIRN_METER_TO_CHECK, /* what a check has announced that it will read */
    CAIRN_METERS
} cairn_meter;

void cairn_meter_add(cairn_meter meter, uint64_t bytes);
uint64_t cairn_meter_get(cairn_meter meter);

#endif
