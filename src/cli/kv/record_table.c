/* cairn kv --record with --table: what was read and written there. */
#include "cli/kv/table.h"

#include <stdio.h>

int kv_record_table_begin(kv *k, const tb_write *write)
{
    tb_record record;
    int code = k->record < 0 ? -1 : kv_table_record(k, k->options->table, &record);

    if (k->record < 0 || code >= 0) {
        return code;
    }
    if (!record_table_of(&k->recorded, k->options->table, &record)) {
        fprintf(stderr, "cairn: kv: --record: table %s has --merge %s: a history has values that replace each other\n",
                k->options->table, tb_merge_name(record.merge));
        return CAIRN_EXIT_FAILURE;
    }
    code = kv_record_begin(k, NULL);
    if (code < 0 && write != NULL) {
        code = kv_record_append(k, record_table_begun(kv_record_line(k), &k->recorded, write));
    }
    return code;
}

int kv_record_table_end(kv *k, const char *key, const tb_write *write, const tb_answer *answer)
{
    if (k->record < 0 || !record_table_tells(&k->recorded, write, answer)) {
        return -1;
    }
    return kv_record_append(k, record_table_ended(kv_record_line(k), &k->recorded, key, write, answer));
}
