/* The table that an ordered log of writes makes, for the modes with a primary. Each replica applies
 * the same records in the same order. So conditions (TB_CAS) and repeats are decided here, by each
 * of them alike, and not by the primary when it is asked.
 *
 * A repeat is known by its client and sequence among the newest TB_REMEMBERED (limits.h) writes.
 *
 * A transaction locks a key by an entry of the table (TB_LOCKS and the key). Others' writes to that key
 * end with CAIRN_E_AGAIN, which is not remembered: a repeat is a new try. */
#ifndef CAIRN_REPLICATE_ORDERED_H
#define CAIRN_REPLICATE_ORDERED_H

#include "extras/tables/replication/common/map.h"
#include "extras/tables/replication/common/table.h"

#define TB_LOCKS "cairn/lock/"

typedef struct tb_cell {
    tb_entry entry;
    uint64_t number; /* of the record that wrote it */
    size_t bytes;
    char *value;
} tb_cell;

typedef struct tb_result {
    uint64_t client, sequence;
    uint64_t number;
    uint32_t next; /* of the same bucket, plus 1 */
    uint8_t status;
} tb_result;

/* Begins as zeros. */
typedef struct tb_ordered {
    tb_map map;
    uint64_t locks;     /* entries under TB_LOCKS */
    uint64_t number;    /* of the last record that was applied */
    tb_result *results; /* a ring: result i is at i % room */
    uint32_t *buckets;  /* room of them: a result's place plus 1 */
    uint64_t result_begin, result_end;
    size_t result_room; /* a power of two */
} tb_ordered;

/* A request to write, as records and messages carry it. Why it cannot be done in this mode; or NULL. */
const char *tb_ordered_refuses(const tb_request *request);
void tb_ordered_pack(cairn_pack *pack, const tb_request *request);
/* Whether tb_ordered_apply can do it. */
bool tb_ordered_valid(const void *body, size_t bytes);

/* Apply the next record, all of its writes or none. *result stays valid until the next call. false: no memory. */
bool tb_ordered_apply(tb_ordered *table, const void *body, size_t bytes, tb_result *result);

/* Answer a read with what is there. answer has the fields that are not of the values. */
bool tb_ordered_read(const tb_ordered *table, const tb_request *read, tb_answer *answer, const tb_host *host);

/* Equal tables with equal histories have equal images. */
void tb_ordered_save(const tb_ordered *table, cairn_pack *pack);
cairn_status tb_ordered_load(tb_ordered *table, cairn_unpack *image); /* into zeros; free it after an error too */
uint64_t tb_ordered_digest(const tb_ordered *table);
void tb_ordered_free(tb_ordered *table);

/* --- ordered_results.c --- */

/* What came of a write that was applied; NULL if it was not, or was long ago. */
const tb_result *tb_ordered_result(const tb_ordered *table, uint64_t client, uint64_t sequence);
bool tb_ordered_remember(tb_ordered *table, const tb_result *result); /* false: no memory */

#endif
