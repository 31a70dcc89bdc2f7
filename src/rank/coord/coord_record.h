/* CAIRN_RECORD: a handle of the store or of a table appends what it does to a history. Each handle
 * is a client of its own there. Without that variable a handle has no recorder.
 *
 * A line that cannot be written is fatal for the process: a history with gaps would prove nothing.
 * For all of these the caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_COORD_RECORD_H
#define CAIRN_PROCESS_COORD_RECORD_H

#include "extras/tables/history/record/record.h"
#include "rank/runtime/runtime.h"

typedef struct recorder recorder;

/* An operation under way, with copies of its key and value. free() it. */
typedef struct record_note {
    uint64_t begin;
    tb_write write; /* kind 0: the key is only read */
} record_note;

/* *out: NULL if nothing is to be recorded. */
cairn_status recorder_open(cairn_process *p, recorder **out, cairn_error *error);
void recorder_close(recorder *r); /* NULL-safe */

/* A time by which an operation is known: no two of one recorder are the same. */
uint64_t recorder_begin(recorder *r);
record_note *recorder_note(recorder *r, const tb_write *write); /* begins one; NULL: no memory */
struct json_t *recorder_line(const recorder *r, uint64_t begin);
cairn_status recorder_append(recorder *r, struct json_t *line); /* and frees it */

/* The store: before a change is asked for, and when a change or a read (txn NULL) is answered. Keys
 * under cairn/ are left out, since the service changes them without a record. */
cairn_status recorder_store_begun(recorder *r, uint64_t begin, const cairn_txn *txn);
void recorder_store_ended(recorder *r, uint64_t begin, const char *key, const cairn_txn *txn,
                          const cairn_response *response);
/* A transaction is not recorded as it is. But a key that is gone would look like a write that was
 * lost, so what it deletes or gives to a lease is noted as a deletion of unknown outcome. */
cairn_status recorder_may_delete(recorder *r, const cairn_do *dos, size_t count, bool leases_only);

#endif
