/* This process's session in the consensus store, and what hangs on it: a sign for each copy, and
 * the leases of the cores.
 *
 * The leader ends a session when it was not kept alive for LEASE_SECONDS. It counts from when it
 * confirmed to lead, which is after it was asked. So a lease that is counted from the asking, and is
 * a little shorter, ends before the session does, and before the sign goes. Whoever leaves a member
 * out of a view does so on the condition that its sign is gone (views.c). */
#include "extras/tables/rank/tables_parts.h"

#include <inttypes.h>
#include <stdio.h>

#define LEASE_SECONDS 3.0
#define LEASE_US      UINT64_C(2900000) /* clocks may run at rates that differ by a hundredth */
#define ALIVE_SECONDS 0.4
#define SAY_AGAIN_US  UINT64_C(2000)

/* ---------------------------------------------------------------- the session */

static void on_answer(void *context, const cairn_response *response)
{
    struct tables *t = context;
    const cairn_session_event event = cairn_session_receive(&t->session, response, cairn_monotonic());

    if (event == CAIRN_SESSION_OPENED) {
        t->session.due = 0; /* the first keep-alive brings caught_up */
    } else if (event == CAIRN_SESSION_RENEWED && t->caught_up == 0) {
        t->caught_up = response->revision;
    } else if (event == CAIRN_SESSION_EXPIRED) {
        for (table_copy *c = t->copies; c != NULL; c = c->next) {
            c->said_at = 0;
        }
    }
}

void tables_drive_session(cairn_process *p, uint64_t now)
{
    struct tables *t = p->tables;
    const double seconds = (double)now * 1e-6;
    cairn_question request;

    t->session.ttl = LEASE_SECONDS;
    t->session.interval = ALIVE_SECONDS;
    if (cairn_session_poll(&t->session, seconds, &request) &&
        cairn_consensus_ask(p, &request, on_answer, t, &t->session_tag) != CAIRN_OK) {
        cairn_session_retry(&t->session, seconds);
    }
}

/* ---------------------------------------------------------------- signs */

void tables_sign_prefix(char key[SIGN_BYTES], const table_copy *c)
{
    (void)snprintf(key, SIGN_BYTES, TABLE_SIGNS "%016" PRIx64 "/", c->created);
}

void tables_sign_key(char key[SIGN_BYTES], const table_copy *c, uint32_t process)
{
    (void)snprintf(key, SIGN_BYTES, TABLE_SIGNS "%016" PRIx64 "/%06" PRIu32, c->created, process);
}

bool tables_sign_decode(const cairn_kv *kv, table_sign *sign)
{
    cairn_unpack from = {.data = kv->value, .bytes = kv->bytes};

    *sign = (table_sign){.generation = cairn_unpack_u32(&from)};
    sign->incarnation = cairn_unpack_u32(&from);
    sign->epoch = cairn_unpack_u64(&from);
    sign->position = cairn_unpack_u64(&from);
    return !from.bad && from.at == from.bytes;
}

static void on_said(void *context, const cairn_response *response)
{
    table_copy *c = context;
    bool ours = c->saying == c->process->tables->session.id;

    c->saying = 0;
    if (response->status == CAIRN_OK && response->held && ours) {
        c->said_at = response->revision;
    } else {
        c->said_at = 0;
        c->say_again = cairn_now_us() + SAY_AGAIN_US;
    }
}

static void say(table_copy *c, const table_sign *sign)
{
    cairn_process *p = c->process;
    char key[SIGN_BYTES];
    cairn_pack pack = {0};
    char record[sizeof TB_RECORDS + TB_NAME_MAX];
    cairn_compare compares[] = {{.kind = CAIRN_COMPARE_MODIFIED, .key = key},
                                {.kind = CAIRN_COMPARE_CREATED, .key = record, .number = c->created}};
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = key, .lease = p->tables->session.id};
    cairn_question question = {.op = CAIRN_OP_TXN,
                               .flags = CAIRN_REQUEST_REPEAT,
                               .txn = {.compares = compares, .compare_count = 2, .then = &put, .then_count = 1}};

    (void)snprintf(record, sizeof record, TB_RECORDS "%s", c->name); /* the table is still there */
    tables_sign_key(key, c, p->self);
    const cairn_kv *old = cairn_peek_key(p, key);

    compares[0].number = old != NULL ? old->modified : 0;
    cairn_pack_u32(&pack, sign->generation);
    cairn_pack_u32(&pack, sign->incarnation);
    cairn_pack_u64(&pack, sign->epoch);
    cairn_pack_u64(&pack, sign->position);
    put.value = pack.data;
    put.bytes = pack.bytes;
    if (cairn_pack_ok(&pack) && cairn_consensus_ask(p, &question, on_said, c, &c->say_tag) == CAIRN_OK) {
        c->saying = p->tables->session.id;
    }
    c->said = *sign;
    free(pack.data);
}

void tables_drive_sign(table_copy *c, uint64_t now)
{
    const struct tables *t = c->process->tables;
    table_sign sign = {.generation = c->generation, .incarnation = c->process->incarnation, .epoch = c->adopted};

    if (c->replica == NULL || t->session.id == 0) {
        return;
    }
    if (c->record.mode == TB_PRIMARY_LAZY && c->record.view.primary == TB_NOBODY) {
        sign.position = c->core->position(c->replica);
        if (c->durable < c->logged) { /* it says how far it is when all that it has is on disk */
            tables_log_due(c->process);
            sign.epoch = c->said.epoch;
            sign.position = c->said.position;
        }
    }
    if (c->saying == 0 && now >= c->say_again &&
        (c->said_at == 0 || sign.generation != c->said.generation || sign.incarnation != c->said.incarnation ||
         sign.epoch != c->said.epoch || sign.position != c->said.position)) {
        say(c, &sign);
    }
    /* Views that were chosen before the sign are known, and later ones have met it. */
    const uint64_t lease_end = (uint64_t)(t->session.renewed * 1e6) + LEASE_US;

    if (c->said_at != 0 && t->looked >= c->said_at && c->leased != lease_end) {
        c->leased = lease_end;
        c->core->lease(c->replica, c->leased);
    }
}

/* ---------------------------------------------------------------- who has ended */

/* If this fails, the session expires. */
static bool close_session(cairn_process *p, uint64_t session)
{
    const cairn_question close = {.op = CAIRN_OP_CLOSE, .session = session, .sequence = 1};
    uint64_t tag;

    return cairn_consensus_ask(p, &close, cairn_ignore_response, NULL, &tag) == CAIRN_OK;
}

void tables_end_session(cairn_process *p)
{
    cairn_session *s = &p->tables->session;

    if (s->id != 0 && close_session(p, s->id)) {
        s->id = 0;
    }
}

/* A sign of another incarnation may be that of who has its place now. */
void tables_close_session_of(cairn_process *p, uint32_t process)
{
    for (table_copy *c = p->tables->copies; c != NULL; c = c->next) {
        char key[SIGN_BYTES];
        table_sign sign;

        tables_sign_key(key, c, process);
        const cairn_kv *found = cairn_peek_key(p, key);

        if (found != NULL && tables_sign_decode(found, &sign) && sign.incarnation == p->incarnation) {
            (void)close_session(p, found->lease);
            return;
        }
    }
}
