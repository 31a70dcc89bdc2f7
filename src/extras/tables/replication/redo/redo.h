/* A process's copies of tables on disk: one REDO log for all of them, and an image that lets the
 * log before it be forgotten. Recovery is the newest image, and then all later records in order.
 *
 * In its folder:
 *   format   "cairn redo 1": the version of the records (base/format.h)
 *   log-*    the group-commit log of paxos/log/log.h. A record is cut into pieces, each the value of a
 *            slot: u8 flags (1: first, 2: last), bytes. The record itself: u8 redo_kind, u64 table,
 *            and what redo_kind says. Slots are numbered from 1 without gaps.
 *   image    "CAIRNTB1", XXH3-128 of all that follows, u64 slot, u32 tables, and of each: u64 table,
 *            u32 generation, u8 mode, u8 merge, text name, text image of the core. It has all that
 *            was recorded up to that slot.
 *
 * A disk that lost what it had said to be durable must not speak for it. So a log begins with what
 * this process has to say of the tables that were there before (REDO_TABLE), and then REDO_BORN.
 * Who has no log, or one without REDO_BORN, has lost its copies. */
#ifndef CAIRN_REDO_REDO_H
#define CAIRN_REDO_REDO_H

#include "extras/tables/replication/common/bytes.h"

typedef struct redo redo;

typedef enum redo_kind {
    REDO_BORN = 1, /* every table that was there is in this log */
    REDO_TABLE,    /* u32 generation, u8 mode, u8 merge, text name: a copy begins */
    REDO_RECORD,   /* a record of the core */
    REDO_DROPPED,  /* the copy is not needed any more */
    REDO_BUNDLE    /* of no table: a frame of zstd with records of cores, each u64 table, text record */
} redo_kind;

/* What was found of a table. `created` names it, as in bytes.h. */
typedef struct redo_table {
    uint64_t created;
    uint32_t generation;
    tb_mode mode;
    tb_merge merge;
    char name[TB_NAME_MAX + 1];
    const void *image; /* NULL: none */
    size_t image_bytes;
    cairn_pack records; /* each as cairn_pack_text writes it */
    size_t record_count;
    bool dropped;
} redo_table;

/* Open what is in `folder`, or begin. reads: nothing is made, and CAIRN_E_NOT_FOUND says that there
 * is nothing. CAIRN_E_BUSY: another process has it. What is damaged is set aside, `said` tells so,
 * and all begins anew; with `reads` that is CAIRN_E_CORRUPT. */
cairn_status redo_open(redo **out, const char *folder, uint32_t owner, bool reads, char said[500], cairn_error *error);
/* CAIRN_E_VERSION if the records or the image are of a newer format; redo_open then fails, too.
 * Takes no lock and writes nothing. */
cairn_status redo_check_format(const char *folder, cairn_error *error);
void redo_close(redo *log); /* NULL-safe; no write may be under way */

/* It has REDO_BORN: tables that it does not know were never here. */
bool redo_is_born(const redo *log);
const redo_table *redo_tables(const redo *log, size_t *count);
uint64_t redo_image_slot(const redo *log); /* 0: there is no image */
void redo_forget_found(redo *log);         /* the tables that were found, once they are in memory */

/* Appending: into the group that is gathered. Never touches the disk. false: no memory. */
bool redo_append(redo *log, redo_kind kind, uint64_t table, const void *data, size_t bytes);
/* The same of a REDO_RECORD, which may be compressed with others. All keep their order. */
bool redo_record(redo *log, uint64_t table, const void *data, size_t bytes);
bool redo_append_table(redo *log, const redo_table *table);
size_t redo_gathered_bytes(const redo *log); /* as redo_sealed_bytes will say */
/* For a thread that has time while a write is under way: the next write has less to compress. */
void redo_compress_ahead(redo *log);

/* As cairn_log_seal, cairn_log_write and cairn_log_written. redo_write also compresses. */
bool redo_seal(redo *log);
size_t redo_sealed_bytes(const redo *log);              /* before they are compressed */
cairn_status redo_write(redo *log, cairn_error *error); /* any thread */
/* The same in two halves, as cairn_log_write_unmarked and cairn_log_mark. */
cairn_status redo_write_unmarked(redo *log, cairn_error *error);
cairn_status redo_mark(redo *log, cairn_error *error);
void redo_written(redo *log);
uint64_t redo_bytes(const redo *log); /* written since the newest image: many ask for another one */

/* An image: begin while no write is under way, add each table, write it (any thread), and trim. */
typedef struct redo_image {
    cairn_pack pack;
    uint64_t slot, appended; /* of the log when it was begun */
    uint32_t count;
    size_t table_at; /* where the open table's image begins */
} redo_image;
void redo_image_begin(redo *log, redo_image *image);
/* Between these two the image of its core is appended to the pack. */
cairn_pack *redo_image_open_table(redo_image *image, const redo_table *table);
void redo_image_close_table(redo_image *image);
cairn_status redo_image_write(const redo *log, redo_image *image, cairn_error *error);
void redo_trim(redo *log, const redo_image *image); /* it is durable */

#endif
