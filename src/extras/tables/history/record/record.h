/* Writing a history for `cairn kv check`: one line of JSON an operation (docs/extras/histories.md).
 * `cairn kv --record` and the handles of a job both write through these functions.
 *
 * A write is recorded before it is asked for, too. So who is killed leaves that it may have been
 * done. Any number of processes may append to one file. */
#ifndef CAIRN_RECORD_RECORD_H
#define CAIRN_RECORD_RECORD_H

#include "extras/tables/replication/common/bytes.h"
#include "protocols/coord/command.h"

#include <sys/types.h>

struct json_t;

/* Who does the operations, and by which clock. */
typedef struct record_client {
    char name[360];
    char clock[64];
} record_client;

/* --- file.c. Functions that return int: 0, or an errno. --- */

/* CAIRN_E_VERSION if the first line of the file is of a newer format: do not append to it. */
cairn_status record_check_format(const char *path, cairn_error *error);
int record_open(const char *path, int *file);
/* All of the line or nothing. Frees it; NULL is ENOMEM. */
int record_append(int file, struct json_t *line);

/* --- line.c --- */

/* A process of this host. handle: tells several clients in it apart; 0: there is one. */
void record_name_client(record_client *client, pid_t pid, uint64_t handle);
struct json_t *record_line(const record_client *client, uint64_t begin); /* of no operation yet */

/* The store. txn: NULL if `key` is only read. It compares revisions of changes only, and writes
 * only if that holds. */
struct json_t *record_store_begun(struct json_t *line, const cairn_txn *txn);
struct json_t *record_store_ended(struct json_t *line, const char *key, const cairn_txn *txn,
                                  const cairn_response *response);

/* --- table.c --- */

typedef struct record_table {
    const char *name;
    bool revisions; /* else each key has versions of its own */
    bool siblings;
} record_table;

/* false: its writes replace nothing, so no history can have them. */
bool record_table_of(record_table *table, const char *name, const tb_record *record);
struct json_t *record_table_begun(struct json_t *line, const record_table *table, const tb_write *write);
/* Does the answer say what was done? If not, the operation stays open. write: NULL of a read. */
bool record_table_tells(const record_table *table, const tb_write *write, const tb_answer *answer);
struct json_t *record_table_ended(struct json_t *line, const record_table *table, const char *key,
                                  const tb_write *write, const tb_answer *answer);

#endif
