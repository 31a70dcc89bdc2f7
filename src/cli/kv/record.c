/* cairn kv --record: what a command did, as a line for `cairn kv check` (history/record/record.h). */
#include "cli/kv/kv.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int say_fault(const kv *k, int fault)
{
    fprintf(stderr, "cairn: kv: --record %s: %s\n", k->options->record, strerror(fault));
    return fault == EIO ? CAIRN_EXIT_IO : CAIRN_EXIT_CANNOT_WRITE;
}

int kv_record_open(kv *k)
{
    k->record = -1;
    if (k->options->record == NULL) {
        return -1;
    }
    cairn_error error;
    if (record_check_format(k->options->record, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: kv: %s\n", error.text);
        return cairn_exit_code(error.status);
    }
    int fault = record_open(k->options->record, &k->record);

    /* Who asks is the program that runs this command, mostly a shell. */
    record_name_client(&k->record_client, getppid(), 0);
    return fault != 0 ? say_fault(k, fault) : -1;
}

void kv_record_close(kv *k)
{
    if (k->record >= 0) {
        (void)close(k->record);
        k->record = -1;
    }
}

json_t *kv_record_line(const kv *k)
{
    return record_line(&k->record_client, k->record_begin);
}

int kv_record_append(const kv *k, json_t *line)
{
    int fault = record_append(k->record, line);

    return fault == 0 ? -1 : say_fault(k, fault);
}

int kv_record_begin(kv *k, const cairn_txn *txn)
{
    if (k->record < 0) {
        return -1;
    }
    k->record_begin = record_now();
    return txn == NULL ? -1 : kv_record_append(k, record_store_begun(kv_record_line(k), txn));
}

int kv_record_end(kv *k, const char *key, const cairn_txn *txn, const cairn_response *response)
{
    return k->record < 0 ? -1 : kv_record_append(k, record_store_ended(kv_record_line(k), key, txn, response));
}
