/* cairn kv txn: what each table is to do, out of what the transaction has read and wants to write. */
#include "cli/kv/txn.h"

#include <stdio.h>
#include <string.h>

static bool writes_to(const txn_program *p, uint32_t table)
{
    for (uint32_t i = 0; i < p->cell_count; i++) {
        if (p->cells[i].table == table && p->cells[i].changed) {
            return true;
        }
    }
    return false;
}

static int add_keys(txn *x, txn_table *t, uint32_t table)
{
    t->record.count = 0;
    for (uint32_t i = 0; i < x->program.cell_count; i++) {
        const txn_cell *c = &x->program.cells[i];

        if (c->table != table) {
            continue;
        }
        if (t->record.count == CM_KEYS_MAX) {
            return cairn_cli_usage_error("kv", "txn: table %s: at most %d keys of a table", t->name, CM_KEYS_MAX);
        }
        t->record.keys[t->record.count++] = (cm_key){.lock = c->lock,
                                                     .lock_bytes = strlen(c->lock),
                                                     .seen = true,
                                                     .version = c->version,
                                                     .write = !c->changed ? (tb_write_kind)0
                                                              : c->there  ? TB_PUT
                                                                          : TB_DELETE,
                                                     .value = c->value,
                                                     .bytes = c->bytes};
    }
    return -1;
}

/* Tables by name: so of transactions that write to the same ones the first to lock the first table goes on. */
static void sort_tables(const txn_program *p, uint32_t order[CM_PARTICIPANTS_MAX])
{
    for (uint32_t i = 0; i < p->table_count; i++) {
        uint32_t at = i;

        for (; at > 0 && strcmp(p->tables[order[at - 1]], p->tables[i]) > 0; at--) {
            order[at] = order[at - 1];
        }
        order[at] = i;
    }
}

int txn_make_parts(txn *x, txn_origin *origin)
{
    uint32_t order[CM_PARTICIPANTS_MAX] = {0};
    int code = -1;

    *origin = (txn_origin){.way = x->way, .log = x->log_number};
    x->parts.count = x->program.table_count;
    sort_tables(&x->program, order);
    for (int readers = 0; readers < 2; readers++) {
        for (uint32_t k = 0; k < x->program.table_count && code < 0; k++) {
            uint32_t at = origin->writers + origin->readers;
            uint32_t i = order[k];

            if (writes_to(&x->program, i) == (readers == 1)) {
                continue;
            }
            (void)snprintf(origin->names[at], TB_NAME_MAX + 1, "%s", x->program.tables[i]);
            (void)snprintf(x->parts.tables[at].name, TB_NAME_MAX + 1, "%s", x->program.tables[i]);
            x->parts.tables[at].doing = TXN_IDLE;
            x->parts.tables[at].version = (tb_version){0};
            x->parts.tables[at].made = 0;
            code = add_keys(x, &x->parts.tables[at], i);
            *(readers == 1 ? &origin->readers : &origin->writers) += 1;
        }
    }
    return code;
}

int txn_pack_records(txn *x, const char *text, uint32_t writers)
{
    for (uint32_t i = 0; i < writers; i++) {
        txn_table *t = &x->parts.tables[i];

        t->record.origin = text;
        t->record.origin_bytes = strlen(text);
        t->packed.bytes = 0;
        cm_record_pack(&t->packed, &t->record);
        if (!cairn_pack_ok(&t->packed)) {
            return kv_no_answer(x->k, CAIRN_E_NOMEM, "txn");
        }
        if (t->packed.bytes > TB_VALUE_MAX) {
            fprintf(stderr, "cairn: kv: txn: table %s: keys and values of one table are more than %d bytes together\n",
                    t->name, TB_VALUE_MAX);
            return CAIRN_EXIT_FAILURE;
        }
    }
    return -1;
}
