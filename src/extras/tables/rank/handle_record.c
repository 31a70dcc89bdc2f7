/* CAIRN_RECORD: what a job's handle reads and writes in its table. */
#include "extras/tables/rank/handle.h"

/* NULL: this process has not heard of the table yet. */
static const tb_record *record_of(const cairn_table *t)
{
    const table_copy *c = t->process->tables == NULL ? NULL : tables_find(t->process, t->name);

    return c == NULL ? NULL : &c->record;
}

cairn_status handle_record_asked(cairn_table *t, pending *q, tb_request *request)
{
    const tb_write read = {.key = request->key, .key_bytes = request->key_bytes};
    const tb_write *what = request->writes ? request->write : &read;
    const tb_record *record = record_of(t);
    record_table table = {.name = t->name};

    if (request->prefix || what->kind == TB_ADD || what->kind == TB_REMOVE ||
        (record != NULL && !record_table_of(&table, t->name, record))) {
        return CAIRN_OK;
    }
    q->note = recorder_note(t->recorder, what);
    if (q->note == NULL) {
        return CAIRN_E_NOMEM;
    }
    if (request->writes) {
        return recorder_append(t->recorder,
                               record_table_begun(recorder_line(t->recorder, q->note->begin), &table, &q->note->write));
    }
    if (request->level == TB_WEAK) {
        request->token = NULL; /* the answer is to say how far the copy is, not what the handle has seen */
    }
    return CAIRN_OK;
}

void handle_record_answered(cairn_table *t, const pending *q, const tb_answer *answer)
{
    const tb_write *write = q->note->write.kind != 0 ? &q->note->write : NULL;
    const tb_record *record = record_of(t);
    record_table table;

    if (record != NULL && record_table_of(&table, t->name, record) && record_table_tells(&table, write, answer)) {
        (void)recorder_append(t->recorder, record_table_ended(recorder_line(t->recorder, q->note->begin), &table,
                                                              q->note->write.key, write, answer));
    }
}
