/* Steps the Multi-Paxos core, appends its records to the log, and sends its messages. What else it
 * says is left in `news`, for replica.c. */
#include "protocols/coord/replica/core.h"

static void note_ballot(const cairn_replica *r, cairn_replica_note_kind kind, px_ballot ballot)
{
    r->host.note(r->host.context,
                 &(cairn_replica_note){.kind = kind, .number = px_round(ballot), .member = px_owner(ballot)});
}

/* A ballot is sent again until it is answered. */
static void note(cairn_replica *r, const mp_output *out)
{
    for (uint32_t i = 0; i < out->send_count; i++) {
        const mp_message *m = &out->sends[i].message;

        if (m->kind == MP_PREPARE && m->ballot != r->noted) {
            r->noted = m->ballot;
            note_ballot(r, REPLICA_STANDS, m->ballot);
        }
    }
    for (uint32_t i = 0; i < out->record_count; i++) {
        if (out->records[i].kind == MP_RECORD_PROMISE) {
            note_ballot(r, REPLICA_PROMISES, out->records[i].ballot);
        }
    }
}

static void carry_out(cairn_replica *r, mp_output *out)
{
    replica_news *news = &r->news;

    if (r->host.note != NULL) {
        note(r, out);
    }
    for (uint32_t i = 0; i < out->record_count; i++) {
        if (r->log != NULL && cairn_log_append(r->log, &out->records[i]) != CAIRN_OK) {
            (void)replica_fail(r, CAIRN_E_NOMEM, "the log's next group");
        }
    }
    for (uint32_t i = 0; i < out->send_count; i++) {
        wire_message(r, &out->sends[i]);
    }
    news->deposed = news->deposed || out->deposed;
    news->elected = out->elected || (news->elected && !out->deposed);
    if (out->reads_to > news->reads_to) {
        news->reads_to = out->reads_to;
        news->reads_at = out->reads_at;
        r->stats.read_rounds++;
    }
    if (out->serve) {
        news->serve = true;
        news->serve_to = out->serve_to;
        news->serve_from = out->serve_from;
    }
}

void replica_step(cairn_replica *r, mp_event *event)
{
    mp_output out;

    event->now = r->now;
    mp_step(r->core, event, &out);
    CAIRN_CHECK_CORE(mp_check, r->core);
    carry_out(r, &out);
    while (out.again && r->fatal == CAIRN_OK) {
        mp_event again = {.kind = MP_AGAIN, .now = r->now};

        mp_step(r->core, &again, &out);
        CAIRN_CHECK_CORE(mp_check, r->core);
        carry_out(r, &out);
    }
}
