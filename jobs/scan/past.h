/* A state that was saved: state.c takes it apart, and resume.c goes on from it. */
#ifndef SCAN_PAST_H
#define SCAN_PAST_H

#include "scan.h"

/* A blob, taken apart. */
typedef struct scan_past {
    uint32_t generation, leases;
    bool asked, wrong, has_lead, survive, begun, begun_apart;
    bool fits; /* this plan and this query */
    cairn_lease lease[SCAN_HAND_MAX];
    bool as_second[SCAN_HAND_MAX];
    scan_read *reads;
    size_t read_count;
    uint64_t bytes_read;
    cairn_groups groups, apart;
    cairn_runs runs, apart_runs;
    cairn_unpack lead; /* what follows for process 0 */
} scan_past;

/* Of the plan and the query. */
cairn_status scan_fingerprint(const scan *s, const cairn_plan *plan, unsigned format, cairn_digest *digest);

enum { SCAN_FORMAT_0_1 = 9, SCAN_FORMAT = 10 };

/* 0: it is no state of scan. */
unsigned scan_blob_format(const scan_blob *blob);

/* check.c; collective: may the scan resume from its blobs? CAIRN_E_MISMATCH (other files or
 * arguments) and CAIRN_E_VERSION (a newer format) come everywhere alike, and process 0 has the
 * error. *anew: version 0.1 read some values otherwise, so that all is to be read again, in
 * *generation. */
CAIRN_MUST_CHECK cairn_status scan_check_blobs(scan *s, bool *anew, uint32_t *generation, cairn_error *error);
/* Also after a failure *p is to be freed. CAIRN_E_VERSION, CAIRN_E_CORRUPT (also of another plan or
 * query), CAIRN_E_NOMEM. */
cairn_status scan_take_apart(const scan *s, const scan_blob *blob, scan_past *p);
/* The same, whatever plan and query it is of: p->fits. */
cairn_status scan_take_any_apart(const scan *s, const scan_blob *blob, scan_past *p);
void scan_free_past(scan_past *p);

#endif
