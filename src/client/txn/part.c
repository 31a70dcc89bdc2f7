/* cairn kv txn: what a participant does, as requests to its table. */
#include "cli/kv/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int request(txn_parts *p, uint32_t table, txn_doing doing, const tb_write *writes, uint32_t count)
{
    const tb_request write = {.writes = true, .write = writes, .write_count = count};

    p->tables[table].doing = doing;
    return txn_ask_table(p->line, SLOT_TABLE + table, p->tables[table].name, &write);
}

int txn_prepare(txn_parts *p, uint32_t table)
{
    txn_table *t = &p->tables[table];
    tb_write writes[TB_WRITES_MAX];

    return request(p, table, TXN_PREPARES, writes,
                   cm_participant_writes(CM_LOCK, p->name, (tb_version){0}, &t->record, &t->packed, writes));
}

int txn_check(txn_parts *p, uint32_t table)
{
    tb_write writes[TB_WRITES_MAX];

    return request(p, table, TXN_CHECKS, writes,
                   cm_check_writes(p->tables[table].record.keys, p->tables[table].record.count, writes));
}

/* What the record says decides what is to be done. */
static int look(txn_parts *p, uint32_t table)
{
    const tb_request read = {.level = TB_STRONG, .key = p->name, .key_bytes = strlen(p->name), .limit = 1};

    p->tables[table].doing = TXN_LOOKS;
    return txn_ask_table(p->line, SLOT_TABLE + table, p->tables[table].name, &read);
}

static int change(txn_parts *p, uint32_t table, bool *done)
{
    txn_table *t = &p->tables[table];
    cm_change what = cm_participant_step(t->state, t->word);
    tb_write writes[TB_WRITES_MAX];

    *done = what == CM_KEEP;
    if (*done) {
        t->doing = TXN_IDLE;
        return -1;
    }
    return request(p, table, TXN_CHANGES, writes,
                   cm_participant_writes(what, p->name, t->version, &t->record, &t->packed, writes));
}

int txn_tell(txn_parts *p, uint32_t table, cm_word word)
{
    txn_table *t = &p->tables[table];
    bool done;

    p->messages += word == CM_COMMIT || word == CM_ABORT;
    t->word = word;
    if (t->version.number == 0 || t->doing != TXN_IDLE) {
        return look(p, table); /* in place of what it was asked before */
    }
    return change(p, table, &done); /* it is in doubt, or has committed: so there is something to do */
}

/* The keys of a record that was found point into the copy of it that is kept. */
static bool take_record(txn_table *t, const tb_answer *answer)
{
    const tb_value *value = answer->value_count > 0 ? &answer->values[0] : NULL;

    t->state = CM_NONE;
    t->version = (tb_version){0};
    if (answer->status == CAIRN_E_NOT_FOUND || value == NULL) {
        return true;
    }
    t->packed.bytes = 0;
    cairn_pack_bytes(&t->packed, value->value, value->bytes);
    t->version = value->version;
    if (!cairn_pack_ok(&t->packed) || !cm_record_read(t->packed.data, t->packed.bytes, &t->record)) {
        return false;
    }
    t->state = t->record.state;
    t->made = t->state == CM_COMMITTED ? t->version.number : t->made; /* it was written with them */
    return true;
}

static int damaged(const txn_parts *p, const txn_table *t)
{
    fprintf(stderr, "cairn: kv: table %s: the record of transaction %s is damaged\n", t->name, p->id);
    return CAIRN_EXIT_DAMAGED;
}

static cm_vote vote_of(txn_parts *p, txn_table *t, const tb_answer *answer)
{
    bool checks = t->doing == TXN_CHECKS;

    t->doing = TXN_IDLE;
    if (answer->status == CAIRN_OK) {
        p->syncs++; /* a check is written to the table's log, too */
        t->state = checks ? CM_NONE : CM_IN_DOUBT;
        t->version.number = checks ? 0 : answer->token.seen[0]; /* all writes of a request have its number */
        return checks ? CM_READ : CM_PREPARED;
    }
    if (answer->status != CAIRN_E_MISMATCH) {
        (void)snprintf(p->refusal, sizeof p->refusal, "table %s: %s", t->name,
                       answer->text != NULL && answer->text[0] != '\0' ? answer->text
                                                                       : cairn_status_text(answer->status));
    }
    return CM_ABORTED;
}

/* What the record says now. */
static void changed(txn_table *t, const tb_answer *answer)
{
    bool commits = t->state == CM_IN_DOUBT && t->word == CM_COMMIT;

    t->state = commits ? CM_COMMITTED : t->word == CM_ASK ? CM_REFUSED : CM_NONE;
    t->version.number = commits ? answer->token.seen[0] : 0;
    t->made = commits ? t->version.number : t->made;
}

int txn_heard(txn_parts *p, const txn_answer *answer, txn_news *news, cm_vote *vote)
{
    uint32_t table = answer->slot - SLOT_TABLE;
    txn_table *t = &p->tables[table];
    bool done = true;
    int code = -1;

    *news = TXN_NOTHING;
    if (t->doing == TXN_PREPARES || t->doing == TXN_CHECKS) {
        *vote = vote_of(p, t, &answer->table);
        *news = TXN_VOTED;
        return -1;
    }
    if (answer->table.status != CAIRN_OK && answer->table.status != CAIRN_E_MISMATCH &&
        answer->table.status != CAIRN_E_NOT_FOUND) { /* it is not done there, and may not be taken for it */
        fprintf(stderr, "cairn: kv: transaction %s has not ended\n", p->id);
        return kv_table_refused(&answer->table, t->name);
    }
    if (t->doing == TXN_LOOKS) {
        if (!take_record(t, &answer->table)) {
            return damaged(p, t);
        }
        code = change(p, table, &done);
    } else if (answer->table.status == CAIRN_E_MISMATCH) { /* somebody else was faster */
        return look(p, table);
    }
    if (code < 0 && done) {
        if (t->doing == TXN_CHANGES) {
            changed(t, &answer->table);
        }
        t->doing = TXN_IDLE;
        *news = TXN_FOLLOWED;
    }
    return code;
}
