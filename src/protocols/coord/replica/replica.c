/* A replica: all that comes from outside. */
#include "protocols/coord/replica/core.h"

static void see(cairn_replica *r, uint64_t now)
{
    r->now = now > r->now ? now : r->now;
}

cairn_status cairn_replica_message(cairn_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now)
{
    cairn_unpack rest;
    wire_kind kind;

    see(r, now);
    if (r->fatal != CAIRN_OK) {
        return r->fatal;
    }
    if (!wire_open(data, bytes, &kind, &rest)) {
        r->stats.dropped++;
        return CAIRN_OK;
    }
    if (kind == WIRE_PAXOS) {
        mp_message message;
        mp_event event = {.kind = MP_MESSAGE, .from = from, .message = &message};

        if (wire_read_message(&rest, r->options.paxos.value_max, &message)) {
            r->stats.counted += message.kind == MP_ACCEPTED ? 1 : 0;
            r->stats.phase_2_bytes += message.kind == MP_ACCEPTED ? bytes : 0;
            if (r->host.note != NULL) {
                r->teller = from;
                r->told_chosen = message.chosen;
                wire_note(r, REPLICA_RECEIVES, from, &message);
            }
            replica_step(r, &event);
        }
    } else if (kind == WIRE_REQUEST) {
        ask_on_request(r, from, &rest);
    } else if (kind == WIRE_RESPONSE) {
        ask_on_response(r, &rest);
    } else if (kind == WIRE_IMAGE) {
        image_on_chunk(r, from, &rest);
    } else if (kind == WIRE_IMAGE_GET) {
        image_on_get(r, from, &rest);
    }
    replica_settle(r);
    return r->fatal;
}

static void expire(cairn_replica *r, uint64_t id)
{
    cairn_question command = {.op = CAIRN_OP_EXPIRE, .number = id, .key = ""};

    ask_own(r, &command);
}

cairn_status cairn_replica_tick(cairn_replica *r, uint64_t now)
{
    mp_event event = {.kind = MP_TICK};

    see(r, now);
    if (r->fatal != CAIRN_OK) {
        return r->fatal;
    }
    replica_step(r, &event);
    replica_take_news(r);
    ask_tick(r);
    lease_tick(r, expire);
    image_tick(r);
    replica_settle(r);
    image_consider(r);
    return r->fatal;
}

cairn_status cairn_replica_write(cairn_replica *r, cairn_error *error)
{
    return cairn_log_write(r->log, error);
}

size_t cairn_replica_write_bytes(const cairn_replica *r)
{
    return r->log == NULL ? 0 : cairn_log_sealed_bytes(r->log);
}

cairn_status cairn_replica_written(cairn_replica *r, cairn_status status, uint64_t now)
{
    mp_event event = {.kind = MP_PERSISTED};

    see(r, now);
    r->writing = false;
    if (status != CAIRN_OK) {
        return replica_fail(r, status, "the consensus log cannot be written: %s", cairn_status_text(status));
    }
    cairn_log_written(r->log, &event.number);
    r->written = r->sealed;
    replica_step(r, &event);
    replica_settle(r);
    return r->fatal;
}

cairn_status cairn_replica_imaged(cairn_replica *r, uint64_t slot, cairn_status status, uint64_t now)
{
    see(r, now);
    if (image_written(r, slot, status)) {
        replica_settle(r);
    }
    return r->fatal;
}

cairn_status cairn_replica_ask(cairn_replica *r, uint64_t tag, const void *data, size_t bytes, uint64_t now)
{
    see(r, now);
    if (r->fatal != CAIRN_OK) {
        return r->fatal;
    }
    if (ask_begin(r, tag, data, bytes) && !r->gathers) {
        replica_settle(r);
    }
    return r->fatal;
}

void cairn_replica_gather(cairn_replica *r)
{
    r->gathers = true;
}

cairn_status cairn_replica_gathered(cairn_replica *r, uint64_t now)
{
    r->gathers = false;
    see(r, now);
    if (r->fatal == CAIRN_OK && r->ask.fresh.first != NULL) {
        replica_settle(r);
    }
    return r->fatal;
}

void cairn_replica_forget(cairn_replica *r, uint64_t tag)
{
    ask_forget(r, tag);
}

/* ---------------------------------------------------------------- questions */

const char *cairn_replica_error(const cairn_replica *r)
{
    return r->error.text;
}

const mp *cairn_replica_core(const cairn_replica *r)
{
    return r->core;
}

cairn_state_machine *cairn_replica_state(cairn_replica *r)
{
    return r->state;
}

uint64_t cairn_replica_applied(const cairn_replica *r)
{
    return r->applied;
}

bool cairn_replica_writing(const cairn_replica *r)
{
    return r->writing;
}

void cairn_replica_resign(cairn_replica *r, uint64_t now)
{
    mp_event event = {.kind = MP_RESIGN};

    see(r, now);
    replica_step(r, &event);
    replica_settle(r);
}

void cairn_replica_ended(cairn_replica *r, uint32_t process, uint64_t now)
{
    mp_event event = {.kind = MP_ENDED, .from = process};

    see(r, now);
    replica_step(r, &event);
    replica_settle(r);
}

void cairn_replica_get_stats(const cairn_replica *r, cairn_replica_stats *out)
{
    *out = r->stats;
    if (r->log != NULL) {
        cairn_log_get_stats(r->log, &out->log);
    }
}
