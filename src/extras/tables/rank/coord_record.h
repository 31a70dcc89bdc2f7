/* CAIRN_RECORD: a handle of the store or of a table appends what it does to a history. Each handle
 * is a client of its own there. Without that variable a handle has no recorder.
 *
 * A line that cannot be written is fatal for the process: a history with gaps would prove nothing.
 * For all of these the caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_COORD_RECORD_H
#define CAIRN_PROCESS_COORD_RECORD_H

#include "extras/tables/history/record/record.h"
#include "rank/coord/recording.h"

/* An operation under way, with copies of its key and value. free() it. */
struct record_note {
    uint64_t begin;
    tb_write write; /* kind 0: the key is only read */
};

/* *out: NULL if nothing is to be recorded. */
cairn_status recorder_open(cairn_process *p, recorder **out, cairn_error *error);
void recorder_close(recorder *r); /* NULL-safe */

/* A time by which an operation is known: no two of one recorder are the same. */
uint64_t recorder_begin(recorder *r);
record_note *recorder_note(recorder *r, const tb_write *write); /* begins one; NULL: no memory */
struct json_t *recorder_line(const recorder *r, uint64_t begin);
cairn_status recorder_append(recorder *r, struct json_t *line); /* and frees it */

/* For handles of the store. Keys under cairn/ are left out, since the service changes them without
 * a record. */
extern const cairn_recording cairn_store_recording;

#endif
