/* A report: what the commit record needs of one rank's part. Reports travel to the coordinator as
 * bytes, so that it opens no part. They are never stored. */
#ifndef CAIRN_SNAPSHOT_STORE_REPORT_H
#define CAIRN_SNAPSHOT_STORE_REPORT_H

#include "foundation/base/pack.h"
#include "protocols/snapshot/store/store.h"

typedef struct cairn_part_report {
    cairn_location location;
    const cairn_part_head *head;
    const cairn_state *states;
    size_t state_count;
    uint64_t messages; /* in flight */
} cairn_part_report;

/* Appends the report. About 30 bytes, and the names and the distinct shapes of its slabs. */
void cairn_report_pack(cairn_pack *to, const cairn_part_report *report);
/* Appends the report of an open part, after its length (cairn_pack_text). */
void cairn_report_append(cairn_pack *reports, const cairn_part *part, const cairn_location *location);

/* The reports of all ranks, unpacked. */
struct cairn_slab_list;
typedef struct cairn_reported { /* as in cairn_commit */
    cairn_part_seal *parts;
    uint32_t *hosts;
    uint64_t *lamport, *vector;
    uint64_t messages;
} cairn_reported;

/* `reports` has one text (cairn_pack_text) for each rank, in the order of the ranks. The slabs, which
 * borrow their names from it, are added to `slabs` unless that is NULL. CAIRN_E_CORRUPT, CAIRN_E_NOMEM.
 * Free *out also after an error. */
cairn_status cairn_reports_unpack(cairn_unpack reports, uint32_t count, cairn_reported *out,
                                  struct cairn_slab_list *slabs, cairn_error *error);
void cairn_reported_free(cairn_reported *reported);

#endif
