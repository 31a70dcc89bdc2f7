/* What follows from an event: what the core says is carried out, and what is chosen is applied. */
#include "protocols/coord/replica/core.h"

#include "foundation/base/checksum.h"

/* ---------------------------------------------------------------- applying */

/* A slot's value is a row of commands: origin (u32), tag (u64), the request. */
static cairn_status apply_commands(cairn_replica *r, const mp_value *value)
{
    cairn_unpack unpack = {.data = value->data, .bytes = value->bytes};

    while (cairn_unpack_left(&unpack) > 0) {
        uint32_t origin = cairn_unpack_u32(&unpack);
        uint64_t tag = cairn_unpack_u64(&unpack);
        size_t bytes;
        const uint8_t *data = cairn_unpack_text(&unpack, &bytes);
        cairn_question command;
        cairn_applied applied;
        cairn_error error;

        cairn_status status =
            unpack.bad ? CAIRN_E_CORRUPT : cairn_request_decode(data, bytes, &command, &r->storage, &error);
        if (status == CAIRN_E_VERSION) {
            return replica_fail(r, status, "the consensus log: %s", error.text);
        }
        if (status != CAIRN_OK) {
            return replica_fail(r, CAIRN_E_CORRUPT, "a chosen command cannot be read");
        }
        if (cairn_state_apply(r->state, &command, &applied) != CAIRN_OK) {
            return replica_fail(r, CAIRN_E_NOMEM, "applying a command");
        }
        if (!r->recovering) {
            ask_applied(r, origin, tag, &command, &applied);
        }
    }
    return CAIRN_OK;
}

static uint32_t digest_of(const mp_value *value)
{
    return (uint32_t)cairn_digest_of(value->data, value->bytes).low ^ value->type;
}

cairn_status replica_apply_chosen(cairn_replica *r)
{
    while (r->applied < mp_chosen(r->core) && r->fatal == CAIRN_OK) {
        mp_value value = mp_value_at(r->core, r->applied + 1);

        if (value.type == 0) {
            return replica_fail(r, CAIRN_E_BUG, "slot %llu is chosen and not there",
                                (unsigned long long)r->applied + 1);
        }
        r->applied++;
        if (r->host.note != NULL && !r->recovering) {
            const cairn_replica_note note = {.kind = REPLICA_CHOSEN,
                                             .number = r->applied,
                                             .member = r->applied <= r->told_chosen ? r->teller : r->self,
                                             .digest = digest_of(&value)};

            r->host.note(r->host.context, &note);
        }
        if (value.type == MP_COMMANDS && apply_commands(r, &value) != CAIRN_OK) {
            return r->fatal;
        }
    }
    return r->fatal;
}

/* ---------------------------------------------------------------- what follows */

void replica_take_news(cairn_replica *r)
{
    replica_news news = r->news;

    r->news.deposed = r->news.elected = r->news.serve = false;
    if (news.deposed) {
        ask_deposed(r);
    }
    if (news.elected) {
        ask_elected(r);
        lease_elected(r);
    }
    if (news.serve) {
        image_serve(r, news.serve_to, news.serve_from);
    }
}

static bool has_news(const cairn_replica *r)
{
    return r->news.deposed || r->news.elected || r->news.serve;
}

static void begin_write(cairn_replica *r)
{
    if (r->log == NULL || r->writing) {
        return;
    }
    r->sealed = r->applied;
    if (cairn_log_seal(r->log)) {
        r->writing = true;
        r->host.write(r->host.context);
    } else {
        r->written = r->sealed; /* nothing waits to be written */
    }
}

/* The write begins before the answers go out: the disk is the slowest of all. */
void replica_settle(cairn_replica *r)
{
    uint64_t before;

    if (r->settling) {
        return;
    }
    r->settling = true;
    do {
        replica_take_news(r);
        before = r->applied;
        if (replica_apply_chosen(r) == CAIRN_OK && r->applied > before) {
            mp_event event = {.kind = MP_APPLIED, .number = r->applied};

            replica_step(r, &event);
            replica_take_news(r);
        }
        ask_reads_ready(r);
        ask_take_fresh(r);
        if (r->ask.dispatch) {
            ask_dispatch_all(r);
        }
        ask_propose(r);
        begin_write(r);
    } while (r->fatal == CAIRN_OK &&
             (r->applied < mp_chosen(r->core) || has_news(r) || r->ask.dispatch || r->ask.fresh.first != NULL));
    r->settling = false;
}
