/* cairn kv: what its commands share. They parse and print; src/command/client talks to the job.
 *
 * Functions that return int return an exit status, and have reported a failure. */
#ifndef CAIRN_CLI_KV_KV_H
#define CAIRN_CLI_KV_KV_H

#include "command/cli/common.h"
#include "extras/tables/client/connection.h"
#include "extras/tables/client/core/table.h"
#include "extras/tables/history/record/record.h"

#include <inttypes.h>
#include <stdio.h>

/* In the order of tb_merge, and of history_model. */
#define KV_MERGE_RULES "siblings last counter set"
#define KV_MODELS      "linearizable session prefix serializable convergent"

typedef struct kv_options {
    char **operands; /* after the command's name */
    int operand_count;
    char **child;       /* the program after "--" and its arguments, or NULL */
    const char *target; /* DIR or URL */
    double timeout, ttl;
    bool has_timeout, json, prefix, revision, absent, has_modified;
    tb_version modified;
    uint64_t from, count, limit;
    const char *record, *model;
    uint32_t memory; /* MiB; 0: the default */

    const char *table, *session, *context, *merge;
    tb_level level;
    uint32_t copies;
    bool eager, lazy, primary, any;
    const char *commit;
    bool explain;
} kv_options;

typedef struct kv {
    kv_options options;
    cairn_client client; /* open if the command needs a job */
    cairn_error error;
    /* --record */
    int history; /* a descriptor, or -1 */
    uint64_t began;
    record_client recorder;
    record_table recorded_table;
} kv;

/* --- common.c --- */

/* The position of `word` in a list that spaces separate, from 1; 0: it is not in it. */
int kv_word_index(const char *word, const char *list);

/* Prints "cairn: kv: ..." on standard error, and returns `code`. */
int kv_report(int code, const char *format, ...) CAIRN_PRINTF(2, 3);
/* Reports k->error, which a function of src/command/client has set while it talked to the job. */
int kv_fail(const kv *k, const char *subject);
void kv_print_bytes(const void *data, size_t bytes);
/* Both return `code`, unless standard output cannot be written. The object is one line, and is released. */
int kv_flush(int code);
int kv_print_json(json_t *object, int code);
void kv_json_number(json_t *object, const char *name, uint64_t value);
void kv_json_bool(json_t *object, const char *name, bool value);
void kv_json_text(json_t *object, const char *name, const char *text);                /* need not be UTF-8 */
void kv_json_guess(json_t *object, const char *name, const void *text, size_t bytes); /* a number if it is digits */

/* --- record.c: --record. Without that option these do nothing. --- */

int kv_record_open(kv *k);
json_t *kv_record_line(const kv *k);
int kv_record_append(const kv *k, json_t *line); /* releases the line */
/* Before and after an operation on the store or on --table. `txn` and `write` are NULL for a read. */
int kv_record_begin(kv *k, const cairn_txn *txn);
int kv_record_end(const kv *k, const char *key, const cairn_txn *txn, const cairn_response *response);
int kv_record_table_begin(kv *k, const tb_write *write);
int kv_record_table_end(const kv *k, const char *key, const tb_write *write, const tb_answer *result);

/* --- The commands --- */

typedef int kv_command(kv *k);

kv_command kv_get, kv_list, kv_put, kv_delete, kv_watch, kv_leader, kv_status;                /* store.c */
kv_command kv_lock, kv_semaphore, kv_elect, kv_notify, kv_barrier;                            /* hold.c */
kv_command kv_table_get, kv_table_list, kv_table_put, kv_table_delete, kv_add, kv_remove;     /* table_keys.c */
kv_command kv_create_table, kv_drop_table, kv_list_tables, kv_table_status, kv_redo, kv_lost; /* tables.c */
kv_command kv_txn, kv_transactions;                                                           /* txn.c */
kv_command kv_check, kv_check_merge;

/* store.c: the VALUE of put and cas, from standard input if it is "-". */
int kv_read_value(const kv *k, const char **value, size_t *bytes);

#endif
