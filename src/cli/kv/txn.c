/* cairn kv txn: operations on several tables, all of them or none. */
#include "cli/kv/txn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

/* ---------------------------------------------------------------- reading */

static int ask_values(txn *x)
{
    int code = -1;

    for (uint32_t i = 0; i < x->program.cell_count && code < 0; i++) {
        const txn_cell *c = &x->program.cells[i];
        const tb_request read = {.level = TB_STRONG, .key = c->key, .key_bytes = strlen(c->key), .limit = 1};

        code = txn_ask_table(&x->line, SLOT_KEY + i, x->program.tables[c->table], &read);
    }
    return code;
}

static int take_value(txn *x, const txn_answer *answer)
{
    txn_cell *c = &x->program.cells[answer->slot - SLOT_KEY];
    const tb_answer *a = &answer->table;
    const char *table = x->program.tables[c->table];

    free(c->value);
    c->value = NULL;
    c->bytes = 0;
    c->changed = false;
    c->there = a->status == CAIRN_OK && a->value_count > 0;
    c->version = c->there ? a->values[0].version : (tb_version){0};
    if (!c->there && (a->status != CAIRN_E_NOT_FOUND || (a->text != NULL && a->text[0] != '\0'))) {
        return kv_table_refused(a, table); /* the table itself */
    }
    if (c->there) {
        c->value = malloc(a->values[0].bytes + 1);
        c->bytes = a->values[0].bytes;
        if (c->value == NULL) {
            return kv_no_answer(x->k, CAIRN_E_NOMEM, table);
        }
        memcpy(c->value, a->values[0].value, c->bytes);
        c->value[c->bytes] = '\0';
    }
    json_decref(c->found);
    c->found = x->k->record >= 0 ? txn_list_of(c) : NULL;
    return -1;
}

static int read_values(txn *x)
{
    int code = ask_values(x);

    while (code < 0 && x->line.open > 0) {
        txn_answer answer;
        cairn_status status = txn_next(&x->line, x->k->until, &answer);

        code = status == CAIRN_OK ? take_value(x, &answer) : kv_no_answer(x->k, status, "txn");
    }
    return code;
}

/* Only there is what was prepared never lost. */
static int check_modes(txn *x)
{
    int code = -1;

    for (uint32_t i = 0; i < x->program.table_count && code < 0; i++) {
        tb_record record;

        code = kv_table_record(x->k, x->program.tables[i], &record);
        if (code < 0 && record.mode != TB_PRIMARY_EAGER) {
            fprintf(stderr, "cairn: kv: txn: table %s is %s; transactions need tables that are eager primary\n",
                    x->program.tables[i], tb_mode_name(record.mode));
            code = CAIRN_EXIT_FAILURE;
        }
    }
    return code;
}

/* F of the job's store, which has 2F + 1 acceptors: --explain counts with it. */
static int ask_failures(txn *x)
{
    cairn_question status = {.op = CAIRN_OP_STATUS};
    cairn_response response;
    int code = kv_call(x->k, &status, &response, "txn");

    if (code < 0 && response.status != CAIRN_OK) {
        return kv_refused(&response, "txn");
    }
    for (size_t i = 0; code < 0 && i < response.kv_count; i++) {
        const char *ids = response.kvs[i].value;

        for (size_t at = 0; strcmp(response.kvs[i].key, "acceptors") == 0 && at < response.kvs[i].bytes; at++) {
            x->failures += ids[at] == ' ';
        }
    }
    x->failures /= 2; /* there was a blank between any two of them */
    return code;
}

/* ---------------------------------------------------------------- committing */

static int name_it(txn *x, txn_origin *origin)
{
    struct timespec now;
    uint64_t id;

    if (getrandom(&id, sizeof id, 0) != (ssize_t)sizeof id) {
        return kv_no_answer(x->k, CAIRN_E_IO, "random numbers");
    }
    (void)clock_gettime(CLOCK_REALTIME, &now);
    origin->began = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    (void)snprintf(x->parts.id, sizeof x->parts.id, "%016" PRIx64, id);
    (void)snprintf(x->parts.name, sizeof x->parts.name, CM_RECORDS "%s", x->parts.id);
    return -1;
}

/* One table needs no protocol: a request to it is done as a whole. */
static int commit_alone(txn *x)
{
    txn_table *t = &x->parts.tables[0];
    tb_write writes[TB_WRITES_MAX];
    uint32_t count = cm_check_writes(t->record.keys, t->record.count, writes);
    txn_answer answer;
    cairn_status status;
    int code;

    for (uint32_t i = 0; i < t->record.count; i++) {
        const cm_key *key = &t->record.keys[i];

        if (key->write != 0 && count < TB_WRITES_MAX) {
            writes[count++] = (tb_write){.kind = key->write,
                                         .key = key->lock + sizeof CM_LOCKS - 1,
                                         .key_bytes = key->lock_bytes - (sizeof CM_LOCKS - 1),
                                         .value = key->value,
                                         .bytes = key->bytes};
            x->lead.writers = 1;
        }
    }
    x->alone = true;
    x->parts.messages = 2;
    x->parts.syncs = 1;
    x->lead.delays = 1;
    code = txn_ask_table(&x->line, SLOT_TABLE, t->name,
                         &(tb_request){.writes = true, .write = writes, .write_count = count});
    if (code >= 0) {
        return code;
    }
    status = txn_next(&x->line, x->k->until, &answer);
    if (status != CAIRN_OK) {
        fprintf(stderr, "cairn: kv: txn: it may be done or not\n");
        return kv_no_answer(x->k, status, "txn");
    }
    if (answer.table.status != CAIRN_OK && answer.table.status != CAIRN_E_MISMATCH) {
        return kv_table_refused(&answer.table, t->name);
    }
    x->lead.outcome = answer.table.status == CAIRN_OK ? CM_COMMIT_ALL : CM_ABORT_ALL;
    t->made = answer.table.status == CAIRN_OK ? answer.table.token.seen[0] : 0;
    return -1;
}

static int commit_all(txn *x, txn_origin *origin)
{
    char text[TXN_ORIGIN_MAX];
    cairn_error error;
    int code = -1;

    if (origin->writers > 0 && x->log == NULL) {
        if (txn_log_open(&x->log, x->k->options->dir, &x->log_number, &error) != CAIRN_OK) {
            return cairn_cli_fail("kv", &error);
        }
        origin->log = x->log_number;
    }
    txn_origin_write(origin, text);
    code = txn_pack_records(x, text, origin->writers);
    if (code < 0 && origin->writers > 0 && txn_log_begin(x->log, x->parts.id, text, &error) != CAIRN_OK) {
        code = cairn_cli_fail("kv", &error);
    }
    if (code < 0) {
        x->lead.writers = origin->writers;
        x->lead.log = x->log;
        code = txn_lead_on(&x->lead);
    }
    if (x->lead.ended && origin->writers > 0) {
        txn_log_end(x->log);
    }
    return code;
}

static int commit(txn *x)
{
    txn_origin origin;
    int code = txn_make_parts(x, &origin);

    x->parts.messages = x->parts.syncs = 0;
    x->lead = (txn_lead){.parts = &x->parts, .way = x->way, .failures = x->failures};
    code = code < 0 ? name_it(x, &origin) : code;
    if (code >= 0) {
        return code;
    }
    return x->parts.count == 1 && x->parts.tables[0].record.count <= TB_WRITES_MAX / 3 ? commit_alone(x)
                                                                                       : commit_all(x, &origin);
}

/* ---------------------------------------------------------------- locks of others */

/* Whose coordinator is dead is ended here and now. */
static int meet(txn *x, const char *table, const char *id)
{
    char name[sizeof CM_RECORDS + TXN_ID_BYTES];
    const tb_request read = {.level = TB_STRONG, .key = name, .key_bytes = sizeof CM_RECORDS - 1 + strlen(id)};
    txn_origin origin;
    cm_record record;
    txn_answer answer;
    txn_fate fate;
    int code;

    (void)snprintf(name, sizeof name, CM_RECORDS "%s", id);
    (void)snprintf(x->holder, sizeof x->holder, "%s", id);
    code = txn_ask_table(&x->line, SLOT_TABLE, table, &read);
    if (code >= 0 || txn_next(&x->line, x->k->until, &answer) != CAIRN_OK || answer.table.value_count == 0 ||
        !cm_record_read(answer.table.values[0].value, answer.table.values[0].bytes, &record) ||
        record.state != CM_IN_DOUBT || !txn_origin_read(record.origin, record.origin_bytes, &origin)) {
        return code;
    }
    return txn_stand_in(&x->line, id, &origin, &fate);
}

static int look_at_locks(txn *x)
{
    int code = -1;

    x->holder[0] = '\0';
    for (uint32_t i = 0; i < x->program.cell_count && code < 0; i++) {
        const txn_cell *c = &x->program.cells[i];
        const char *table = x->program.tables[c->table];
        const tb_request read = {.level = TB_STRONG, .key = c->lock, .key_bytes = strlen(c->lock), .limit = 1};
        char id[TXN_ID_BYTES] = "";
        txn_answer answer;
        cairn_status status = CAIRN_OK;

        code = txn_ask_table(&x->line, SLOT_KEY, table, &read);
        status = code < 0 ? txn_next(&x->line, x->k->until, &answer) : status;
        if (status != CAIRN_OK) { /* then nobody knows whether it is locked */
            return kv_no_answer(x->k, status, "txn");
        }
        if (code < 0 && answer.table.value_count > 0) {
            (void)snprintf(id, sizeof id, "%.*s", (int)answer.table.values[0].bytes,
                           (const char *)answer.table.values[0].value);
        }
        if (code < 0 && id[0] != '\0' && strcmp(id, x->holder) != 0) {
            code = meet(x, table, id);
        }
    }
    return code;
}

static int pause_and_look(txn *x)
{
    struct timespec pause = {0}; /* less than a second */
    uint64_t random = 0;
    double until;
    int code = look_at_locks(x);

    if (code >= 0) {
        return code;
    }
    (void)!getrandom(&random, sizeof random, 0);
    until = cairn_client_now() + (double)cm_pause(x->tries, random) * 1e-6;
    if (until >= x->k->until) {
        fprintf(stderr, "cairn: kv: txn: nothing was done within %g s: %s%s\n", x->k->options->timeout,
                x->holder[0] == '\0' ? "others change the same keys all the time" : "a key is locked by transaction ",
                x->holder);
        return CAIRN_EXIT_AGAIN;
    }
    pause.tv_nsec = (long)((until - cairn_client_now()) * 1e9);
    (void)nanosleep(&pause, NULL);
    return -1;
}

/* ---------------------------------------------------------------- the command */

/* Until it is committed, or a condition does not hold: that is found out in a transaction, too. */
static int try_until_done(txn *x)
{
    int code = check_modes(x);

    while (code < 0) {
        x->tries++;
        code = kv_record_begin(x->k, NULL);
        code = code < 0 ? read_values(x) : code;
        code = code < 0 ? txn_program_run(&x->program, &x->failed) : code;
        code = code < 0 ? txn_record_begin(x) : code;
        code = code < 0 ? commit(x) : code;
        if (code >= 0) {
            break;
        }
        x->recorded = txn_record_end(x);
        if (x->lead.outcome == CM_COMMIT_ALL || x->recorded >= 0) {
            return x->lead.outcome == CM_COMMIT_ALL ? -1 : x->recorded;
        }
        if (x->parts.refusal[0] != '\0') {
            fprintf(stderr, "cairn: kv: txn: nothing was done: %s\n", x->parts.refusal);
            return CAIRN_EXIT_FAILURE;
        }
        code = pause_and_look(x);
    }
    return code;
}

int kv_txn(kv *k)
{
    txn *x = calloc(1, sizeof *x);
    int code;

    if (x == NULL) {
        return kv_no_answer(k, CAIRN_E_NOMEM, "txn");
    }
    x->k = k;
    x->recorded = -1;
    x->way = k->options->commit == NULL || strcmp(k->options->commit, "2pc") == 0 ? TXN_2PC : TXN_PAXOS;
    x->parts.line = &x->line;
    x->parts.tables = calloc(CM_PARTICIPANTS_MAX, sizeof *x->parts.tables);
    code = x->parts.tables == NULL ? kv_no_answer(k, CAIRN_E_NOMEM, "txn") : -1;
    code = code < 0 ? txn_program_read(&x->program, k->options->words, k->options->word_count) : code;
    code = code < 0 ? txn_line_open(&x->line, k) : code;
    code = code < 0 && k->options->explain && x->way == TXN_PAXOS ? ask_failures(x) : code;
    code = code < 0 ? try_until_done(x) : code;
    if (code < 0) { /* it is done: it is printed also if it cannot be recorded */
        code = txn_print(x);
        code = x->recorded >= 0 ? x->recorded : code;
    }
    for (uint32_t i = 0; x->parts.tables != NULL && i < CM_PARTICIPANTS_MAX; i++) {
        free(x->parts.tables[i].packed.data);
    }
    free(x->parts.tables);
    txn_log_close(x->log);
    txn_line_close(&x->line);
    txn_program_free(&x->program);
    free(x);
    return code;
}
