/* The guard of a commit: only a consistent cut gets a commit record. */
#ifndef CAIRN_SNAPSHOT_STORE_CUT_H
#define CAIRN_SNAPSHOT_STORE_CUT_H

#include "protocols/snapshot/part/part.h"

/* The checksums of all parts of a consistent cut add up to 0, modulo 2^64. A part's checksum is that
 * of its counters plus that of each of its messages in flight. */
uint64_t cairn_checksum_of_counters(const cairn_part_head *head);
uint64_t cairn_checksum_in_flight(uint32_t from, uint32_t to, uint32_t stream);
uint64_t cairn_checksum_of_part(const cairn_part *part);

#endif
