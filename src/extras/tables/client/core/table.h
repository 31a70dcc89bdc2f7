/* Requests to the job's replicated tables. Each is repeated until its result is final, and a write is
 * applied once. Errors are those of client.h, and
 *
 * CAIRN_E_FULL     the disks of the table's replicas are full
 * CAIRN_E_CORRUPT  no intact replica is left */
#ifndef CAIRN_CLIENT_CORE_TABLE_H
#define CAIRN_CLIENT_CORE_TABLE_H

#include "extras/tables/client/core/store.h"

/* Many requests at once. cairn_client_table_next also returns replies of the store. It checks neither
 * kind. */
cairn_status cairn_client_table_submit(cairn_client *client, unsigned slot, const char *table,
                                       const tb_request *request, cairn_error *error);
cairn_status cairn_client_table_next(cairn_client *client, double deadline, cairn_reply *reply, cairn_error *error);
/* Fails if the result is a refusal. A key that does not exist and a failed comparison are none. */
cairn_status cairn_client_table_check(const tb_answer *result, cairn_error *error);
/* Returns any result as a refusal. */
cairn_status cairn_client_table_refusal(const tb_answer *result, cairn_error *error);

/* One request of any topic; the result is not checked. A request for one particular replica is not
 * repeated: that the replica does not respond is its result. */
cairn_status cairn_client_table_call(cairn_client *client, const char *table, const tb_question *request,
                                     tb_answer *result, cairn_error *error);
/* One read or write; the result is checked. */
cairn_status cairn_client_table_access(cairn_client *client, const char *table, const tb_request *request,
                                       tb_answer *result, cairn_error *error);
/* Reads the next page of keys. `token` may be NULL. */
cairn_status cairn_client_table_scan(cairn_client *client, const char *table, tb_level level, const tb_token *token,
                                     cairn_scan *scan, tb_answer *page, cairn_error *error);

/* A table's mode and replicas, as the store has them. */
typedef struct cairn_table_info {
    char name[TB_NAME_MAX + 1];
    tb_record record;
} cairn_table_info;

cairn_status cairn_client_table_describe(cairn_client *client, const char *table, tb_record *record,
                                         cairn_error *error);
/* All tables, by name. The caller frees *tables, also after a failure. */
cairn_status cairn_client_tables(cairn_client *client, cairn_table_info **tables, size_t *count, cairn_error *error);

#endif
