/* Who has a table next. Every process works it out from the signs in the store (steward.h) and may
 * propose it. The store takes it only if the view and all signs are still as they were: so whoever
 * is left out has no sign, and no lease. */
#include "extras/tables/rank/tables_parts.h"

#include "foundation/base/parse.h"

#include <stdlib.h>
#include <string.h>

#define STAGGER_US UINT64_C(20000) /* between two processes that would propose the same */
#define AGAIN_US   UINT64_C(50000)
#define COMES_US   UINT64_C(3000000) /* a member that was never seen may be starting still */
#define BEGINS_US  UINT64_C(1000000) /* the same of one that could be in the first view */
#define RECENT_US  UINT64_C(500000)  /* for so long a joining member counts as caught up */
#define LOOK_US    UINT64_C(100000)  /* what follows from time alone */

uint32_t tables_wanted(const cairn_process *p, uint32_t copies)
{
    uint32_t most = p->count < TB_REPLICAS_MAX ? p->count : TB_REPLICAS_MAX;

    return copies == 0 || copies > most ? most : copies;
}

typedef struct signs {
    uint32_t count;
    uint64_t revision[TB_REPLICAS_MAX]; /* [id] of the sign; 0: there is none */
    tb_sign alive[TB_REPLICAS_MAX];
    uint32_t caught_up[TB_REPLICAS_MAX], caught_up_count;
    uint32_t wanted[TB_REPLICAS_MAX], wanted_count;
} signs;

static bool read_signs(table_copy *c, signs *s)
{
    char prefix[SIGN_BYTES];
    cairn_question question = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = prefix};
    cairn_response found;

    *s = (signs){0};
    tables_sign_prefix(prefix, c);
    if (cairn_consensus_peek(c->process, &question, &found) != CAIRN_OK) {
        return false;
    }
    for (size_t i = 0; i < found.kv_count; i++) {
        uint32_t id = (uint32_t)cairn_leading_u64(found.kvs[i].key + strlen(prefix), 0);
        table_sign sign;

        if (id < TB_REPLICAS_MAX && s->count < TB_REPLICAS_MAX && tables_sign_decode(&found.kvs[i], &sign)) {
            s->revision[id] = found.kvs[i].modified;
            c->met |= UINT64_C(1) << id;
            s->alive[s->count++] =
                (tb_sign){.id = id, .generation = sign.generation, .epoch = sign.epoch, .position = sign.position};
        }
    }
    return true;
}

static void add_wanted(const table_copy *c, signs *s, uint64_t now)
{
    s->wanted_count = tables_wanted(c->process, c->record.copies);
    for (uint32_t i = 0; i < s->wanted_count; i++) {
        s->wanted[i] = i;
    }
    for (uint32_t id = 0; id < TB_REPLICAS_MAX; id++) {
        if (c->caught_up[id] != 0 && now < c->caught_up[id] + RECENT_US) {
            s->caught_up[s->caught_up_count++] = id;
        }
    }
}

/* The processes meet a table one after the other: when it is created, and when the job begins
 * again. */
static bool somebody_may_come(const table_copy *c, uint64_t now)
{
    const tb_view *view = &c->record.view;
    uint32_t count = view->epoch == 0 ? tables_wanted(c->process, c->record.copies) : view->count;

    for (uint32_t i = 0; i < count && now < c->opened + (view->epoch == 0 ? BEGINS_US : COMES_US); i++) {
        if ((c->met >> (view->epoch == 0 ? i : view->members[i].id) & 1) == 0) {
            return true;
        }
    }
    return false;
}

static void on_proposed(void *context, const cairn_response *response)
{
    table_copy *c = context;

    (void)response; /* taken or not: the record tells */
    c->proposing = false;
    c->propose_at = 0;
    c->compared_at = 0;
}

static void propose(table_copy *c, const signs *s, const tb_view *next)
{
    cairn_process *p = c->process;
    tb_record record = c->record;
    char record_key[sizeof TB_RECORDS + TB_NAME_MAX];
    char keys[TB_REPLICAS_MAX][SIGN_BYTES];
    cairn_compare compares[TB_REPLICAS_MAX + 1];
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = record_key};
    cairn_question question = {.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT};
    cairn_pack pack = {0};
    size_t count = 0;

    (void)snprintf(record_key, sizeof record_key, TB_RECORDS "%s", c->name);
    compares[count++] = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = record_key, .number = c->modified};
    for (uint32_t i = 0; i < c->record.view.count; i++) {
        uint32_t id = c->record.view.members[i].id;

        tables_sign_key(keys[i], c, id);
        compares[count++] = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = keys[i], .number = s->revision[id]};
    }
    record.view = *next;
    tb_record_encode(&pack, &record);
    put.value = pack.data;
    put.bytes = pack.bytes;
    question.txn = (cairn_txn){.compares = compares, .compare_count = count, .then = &put, .then_count = 1};
    c->proposing =
        cairn_pack_ok(&pack) && cairn_consensus_ask(p, &question, on_proposed, c, &c->propose_tag) == CAIRN_OK;
    free(pack.data);
}

/* The lower this process is among those that live, the sooner it proposes: mostly one does. */
static uint64_t patience(const table_copy *c, const signs *s)
{
    uint64_t before = 0;

    for (uint32_t i = 0; i < s->count; i++) {
        before += s->alive[i].id < c->process->self;
    }
    return before * STAGGER_US;
}

void tables_drive_view(table_copy *c, uint64_t now)
{
    uint64_t revision = cairn_consensus_revision(c->process);
    signs s;
    tb_view next;

    if (c->proposing || c->said_at == 0) { /* who has no lease itself may be cut off */
        return;
    }
    if (c->compared_at == revision && now < (c->propose_at != 0 ? c->propose_at : c->look_at)) {
        return;
    }
    c->compared_at = revision;
    c->look_at = now + LOOK_US;
    if (!read_signs(c, &s) || somebody_may_come(c, now)) {
        return;
    }
    add_wanted(c, &s, now);
    const tb_signs all = {.alive = s.alive,
                          .caught_up = s.caught_up,
                          .wanted = s.wanted,
                          .alive_count = s.count,
                          .caught_up_count = s.caught_up_count,
                          .wanted_count = s.wanted_count};
    memset(&next, 0, sizeof next);
    if (!tb_next_view(c->record.mode, &c->record.view, &all, &next)) {
        c->propose_at = 0;
    } else if (c->propose_at == 0) {
        c->propose_at = now + patience(c, &s);
    } else if (now >= c->propose_at) {
        propose(c, &s, &next);
        c->propose_at = now + AGAIN_US;
    }
}
