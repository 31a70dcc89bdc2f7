/* cairn kv --record: appends what a command did to a history, for `cairn kv check`. */
#include "extras/tables/cli/kv/kv.h"

#include "foundation/os/time.h"

#include <errno.h>
#include <unistd.h>

static int check_errno(const kv *k, int number)
{
    return number == 0 ? CAIRN_EXIT_OK
                       : kv_report(number == EIO ? CAIRN_EXIT_IO : CAIRN_EXIT_CANNOT_WRITE, "--record %s: %s",
                                   k->options.record, strerror(number));
}

int kv_record_open(kv *k)
{
    if (k->options.record == NULL) {
        return CAIRN_EXIT_OK;
    }
    if (record_check_format(k->options.record, &k->error) != CAIRN_OK) {
        return cairn_cli_fail("kv", &k->error);
    }
    record_name_client(&k->recorder, getppid(), 0); /* the client is the calling program, usually a shell */
    return check_errno(k, record_open(k->options.record, &k->history));
}

json_t *kv_record_line(const kv *k)
{
    return record_line(&k->recorder, k->began);
}

int kv_record_append(const kv *k, json_t *line)
{
    return check_errno(k, record_append(k->history, line));
}

int kv_record_begin(kv *k, const cairn_txn *txn)
{
    k->began = cairn_monotonic_ns();
    return k->history < 0 || txn == NULL ? CAIRN_EXIT_OK
                                         : kv_record_append(k, record_store_begun(kv_record_line(k), txn));
}

int kv_record_end(const kv *k, const char *key, const cairn_txn *txn, const cairn_response *response)
{
    return k->history < 0 ? CAIRN_EXIT_OK
                          : kv_record_append(k, record_store_ended(kv_record_line(k), key, txn, response));
}

int kv_record_table_begin(kv *k, const tb_write *write)
{
    const char *table = k->options.table;
    tb_record record;

    if (k->history < 0) {
        return CAIRN_EXIT_OK;
    }
    if (cairn_client_table_describe(&k->client, table, &record, &k->error) != CAIRN_OK) {
        return kv_fail(k, table);
    }
    if (!record_table_of(&k->recorded_table, table, &record)) {
        return kv_report(CAIRN_EXIT_FAILURE,
                         "--record: table %s has --merge %s: a history has values that replace each other", table,
                         tb_merge_name(record.merge));
    }
    k->began = cairn_monotonic_ns();
    return write == NULL ? CAIRN_EXIT_OK
                         : kv_record_append(k, record_table_begun(kv_record_line(k), &k->recorded_table, write));
}

int kv_record_table_end(const kv *k, const char *key, const tb_write *write, const tb_answer *result)
{
    if (k->history < 0 || !record_table_tells(&k->recorded_table, write, result)) {
        return CAIRN_EXIT_OK;
    }
    return kv_record_append(k, record_table_ended(kv_record_line(k), &k->recorded_table, key, write, result));
}
