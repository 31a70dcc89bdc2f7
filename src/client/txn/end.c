/* cairn kv txn: ends a transaction whose coordinator is dead, as src/replication/txn/standin.c says, or by a new
 * leader of Paxos Commit. */
#include "cli/kv/txn.h"

#include "replication/txn/standin.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LIVES_SECONDS 5.0 /* Paxos Commit does not need to know that the coordinator is dead */

typedef struct ending {
    txn_parts parts;
    cm_standin core;
    txn_log *log; /* NULL: it cannot be read */
    bool committed;
    bool blocked, ended;
} ending;

static int tell(ending *e, cm_set tables, cm_word word)
{
    int code = -1;

    for (uint32_t i = 0; i < e->parts.count && code < 0; i++) {
        if ((tables >> i & 1u) != 0) {
            code = txn_tell(&e->parts, i, word);
        }
    }
    return code;
}

static int step(ending *e, cm_standin_event event)
{
    cm_standin_orders orders;
    int code;

    cm_standin_step(&e->core, &event, &orders);
    if (orders.read_log) {
        event = (cm_standin_event){.kind = CM_LOG_READ};
        event.outcome = e->log == NULL ? CM_OPEN : e->committed ? CM_COMMIT_ALL : CM_ABORT_ALL;
        cm_standin_step(&e->core, &event, &orders);
    }
    e->blocked = e->blocked || orders.blocked;
    e->ended = e->ended || orders.end;
    code = tell(e, orders.ask, CM_ASK);
    code = code < 0 ? tell(e, orders.commit, CM_COMMIT) : code;
    code = code < 0 ? tell(e, orders.abort, CM_ABORT) : code;
    return code < 0 ? tell(e, orders.forget, CM_FORGET) : code;
}

/* Of two-phase commit. */
static int end_it(ending *e)
{
    txn_line *line = e->parts.line;
    int code = step(e, (cm_standin_event){.kind = CM_STAND_IN});

    while (code < 0 && !e->blocked && (!e->ended || line->open > 0)) {
        txn_answer answer;
        cairn_status status = txn_next(line, line->k->until, &answer);
        txn_news news = TXN_NOTHING;
        cm_vote vote;
        txn_table *t;

        if (status != CAIRN_OK) {
            return kv_no_answer(line->k, status, e->parts.id);
        }
        code = txn_heard(&e->parts, &answer, &news, &vote);
        t = &e->parts.tables[answer.slot - SLOT_TABLE];
        if (code < 0 && news == TXN_FOLLOWED && !e->ended) {
            code = step(e, (cm_standin_event){.kind = t->word == CM_ASK ? CM_TOLD : CM_FOLLOWED,
                                              .from = answer.slot - SLOT_TABLE,
                                              .state = t->state});
        }
    }
    return code;
}

static int take_over(ending *e, const txn_origin *origin)
{
    txn_lead lead = {.parts = &e->parts,
                     .writers = origin->writers,
                     .way = TXN_PAXOS,
                     .taken_over = true,
                     .keep_votes = e->log == NULL};
    int code = txn_lead_on(&lead);

    e->ended = lead.ended;
    return code;
}

static double age_of(const txn_origin *origin)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_REALTIME, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9 - (double)origin->began * 1e-3;
}

int txn_stand_in(txn_line *line, const char *id, const txn_origin *origin, txn_fate *fate)
{
    ending e = {.parts = {.line = line, .count = origin->writers}};
    cairn_error error;
    cairn_status status = txn_log_inherit(&e.log, line->k->options->dir, origin->log, id, &e.committed, &error);
    int code = -1;

    *fate = TXN_LIVES;
    if (status == CAIRN_E_NOMEM || status == CAIRN_E_VERSION) {
        return cairn_cli_fail("kv", &error);
    }
    if ((status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) &&
        (origin->way == TXN_2PC || age_of(origin) < LIVES_SECONDS)) {
        return -1;
    }
    e.parts.count += origin->way == TXN_PAXOS ? origin->readers : 0;
    e.parts.tables = calloc(e.parts.count, sizeof *e.parts.tables);
    if (e.parts.tables == NULL) {
        txn_log_close(e.log);
        return kv_no_answer(line->k, CAIRN_E_NOMEM, id);
    }
    (void)snprintf(e.parts.id, sizeof e.parts.id, "%s", id);
    (void)snprintf(e.parts.name, sizeof e.parts.name, CM_RECORDS "%s", id);
    for (uint32_t i = 0; i < e.parts.count; i++) {
        (void)snprintf(e.parts.tables[i].name, sizeof e.parts.tables[i].name, "%s", origin->names[i]);
    }
    e.core.writers = origin->writers == CM_PARTICIPANTS_MAX ? UINT32_MAX : ((cm_set)1 << origin->writers) - 1;
    code = origin->way == TXN_2PC ? end_it(&e) : take_over(&e, origin);
    *fate = e.blocked ? TXN_BLOCKED : e.ended ? TXN_ENDED : TXN_LIVES;
    if (e.ended) {
        txn_log_end(e.log);
    }
    txn_log_close(e.log);
    for (uint32_t i = 0; i < e.parts.count; i++) {
        free(e.parts.tables[i].packed.data);
    }
    free(e.parts.tables);
    return code;
}
