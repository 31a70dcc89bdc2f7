/* cairn kv: what the commands on tables share. */
#ifndef CAIRN_CLI_KV_TABLE_H
#define CAIRN_CLI_KV_TABLE_H

#include "cli/kv/kv.h"
#include "replication/common/bytes.h"

#define KV_TABLE_ASK_MS 400 /* a process answers within this time, if only that it cannot yet */

/* client/table.c: ask until it is answered for good, or the time is over. Fills in the table and who
 * asks. *answer is valid until the next call. -1 to go on, else the exit code, and the fault was
 * said; what: for that. */
int kv_table_call(kv *k, const char *table, tb_question *question, tb_answer *answer, const char *what);
/* The same, once: the answer may say that none can be given yet. */
int kv_table_ask_once(kv *k, cairn_question *request, tb_answer *answer, const char *what);
/* Say an answer that is an error, and the exit code. */
int kv_table_refused(const tb_answer *answer, const char *what);
/* What the store says of the table. -1 to go on */
int kv_table_record(kv *k, const char *table, tb_record *record);

/* record_table.c: as kv_record_begin and kv_record_end. write: NULL if `key` is only read */
int kv_record_table_begin(kv *k, const tb_write *write);
int kv_record_table_end(kv *k, const char *key, const tb_write *write, const tb_answer *answer);

/* table_token.c: --session. A file has a token for each table. Without it they do nothing.
 * created: the revision that created the table, which tells it from others of its name. */
int kv_token_read(kv *k, tb_token *token, uint64_t *created);
int kv_token_write(const kv *k, const tb_token *token, uint64_t created);

/* table_data.c: get, list, put, cas and del with --table */
int kv_table_get(kv *k);
int kv_table_list_keys(kv *k);
int kv_table_put(kv *k, const char *value, size_t bytes);
int kv_table_delete(kv *k);

/* table_merge.c: needs a job only for --table */
int kv_table_check_merge(kv *k);

/* table_disk.c: needs no job */
int kv_table_redo(kv *k);

#endif
