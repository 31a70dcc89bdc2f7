#include "protocols/snapshot/part/manifest.h"

bool cairn_state_name_is_valid(const char *name)
{
    size_t length = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-.");

    return length > 0 && length <= CAIRN_NAME_MAX && name[length] == '\0';
}

bool cairn_slab_fits(const cairn_state *state)
{
    uint64_t bytes = cairn_type_bytes(state->type);
    bool empty = false;

    for (uint32_t i = 0; i < state->rank; i++) {
        if (state->offset[i] > state->global_shape[i] || state->shape[i] > state->global_shape[i] - state->offset[i]) {
            return false;
        }
        empty = empty || state->global_shape[i] == 0;
    }
    for (uint32_t i = 0; i < state->rank && !empty; i++) {
        if (__builtin_mul_overflow(bytes, state->global_shape[i], &bytes)) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- packing */

static void put_u64s(cairn_pack *pack, const uint64_t *values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        cairn_pack_u64(pack, values[i]);
    }
}

static void put_head(cairn_pack *pack, const cairn_part_head *head)
{
    cairn_pack_u64(pack, head->number);
    cairn_pack_u32(pack, head->process);
    cairn_pack_u32(pack, head->count);
    cairn_pack_u32(pack, head->incarnation);
    cairn_pack_u64(pack, head->step);
    cairn_pack_u64(pack, head->lamport);
    cairn_pack_u8(pack, head->vector != NULL);
    if (head->vector != NULL) {
        put_u64s(pack, head->vector, head->count);
    }
    cairn_pack_u64(pack, head->channel_count);
    for (size_t i = 0; i < head->channel_count; i++) {
        cairn_pack_u32(pack, head->channels[i].peer);
        put_u64s(pack, head->channels[i].sent, CAIRN_STREAMS);
        put_u64s(pack, head->channels[i].received, CAIRN_STREAMS);
    }
}

static void put_state(cairn_pack *pack, const cairn_state *s)
{
    cairn_pack_text(pack, s->name, strlen(s->name));
    cairn_pack_u32(pack, (uint32_t)s->kind);
    cairn_pack_u32(pack, (uint32_t)s->type);
    cairn_pack_u32(pack, s->flags);
    cairn_pack_u32(pack, s->rank);
    put_u64s(pack, s->shape, CAIRN_DIMENSIONS_MAX);
    put_u64s(pack, s->global_shape, CAIRN_DIMENSIONS_MAX);
    put_u64s(pack, s->offset, CAIRN_DIMENSIONS_MAX);
    cairn_pack_u64(pack, s->bytes);
}

static void put_message(cairn_pack *pack, const cairn_in_flight *m)
{
    cairn_pack_u32(pack, m->from);
    cairn_pack_u32(pack, m->stream);
    cairn_pack_u32(pack, m->tag);
    cairn_pack_u64(pack, m->sequence);
    cairn_pack_u64(pack, m->lamport);
    cairn_pack_u64(pack, m->bytes);
    cairn_pack_u8(pack, m->vector != NULL);
}

void cairn_manifest_pack(cairn_pack *pack, const cairn_part_head *head, const cairn_state *states, size_t state_count,
                         const cairn_in_flight *messages, size_t message_count)
{
    put_head(pack, head);
    cairn_pack_u64(pack, state_count);
    for (size_t i = 0; i < state_count; i++) {
        put_state(pack, &states[i]);
    }
    cairn_pack_u64(pack, message_count);
    for (size_t i = 0; i < message_count; i++) {
        put_message(pack, &messages[i]);
    }
}

/* ---------------------------------------------------------------- unpacking */

static cairn_status corrupt(cairn_error *error, const char *where, const char *what)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s", where, what);
}

static void get_u64s(cairn_unpack *u, uint64_t *values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        values[i] = cairn_unpack_u64(u);
    }
}

static cairn_status get_channels(cairn_unpack *u, cairn_manifest *out, const char *where, cairn_error *error)
{
    const uint64_t count = cairn_unpack_u64(u);

    if (u->bad || count > cairn_unpack_left(u) / sizeof(uint64_t[2 * CAIRN_STREAMS])) {
        return corrupt(error, where, "its head is cut off");
    }
    out->channels = calloc((size_t)count + 1, sizeof *out->channels);
    if (out->channels == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", where);
    }
    for (size_t i = 0; i < count; i++) {
        cairn_channel_counts *c = &out->channels[i];

        c->peer = cairn_unpack_u32(u);
        get_u64s(u, c->sent, CAIRN_STREAMS);
        get_u64s(u, c->received, CAIRN_STREAMS);
        if (u->bad || c->peer >= out->head.count || (i > 0 && c->peer <= c[-1].peer)) {
            return corrupt(error, where, "its channels are cut off or out of order");
        }
    }
    out->head.channels = out->channels;
    out->head.channel_count = (size_t)count;
    return CAIRN_OK;
}

static cairn_status get_head(cairn_unpack *u, cairn_manifest *out, const char *where, cairn_error *error)
{
    cairn_part_head *h = &out->head;
    bool vector;

    h->number = cairn_unpack_u64(u);
    h->process = cairn_unpack_u32(u);
    h->count = cairn_unpack_u32(u);
    h->incarnation = cairn_unpack_u32(u);
    h->step = cairn_unpack_u64(u);
    h->lamport = cairn_unpack_u64(u);
    vector = cairn_unpack_u8(u) != 0;
    if (u->bad || h->process >= h->count || (vector && cairn_unpack_left(u) / sizeof(uint64_t) < h->count)) {
        return corrupt(error, where, "its head is cut off");
    }
    if (vector) {
        out->vector = calloc(h->count, sizeof *out->vector);
        if (out->vector == NULL) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", where);
        }
        get_u64s(u, out->vector, h->count);
        h->vector = out->vector;
    }
    return get_channels(u, out, where, error);
}

static bool is_sound(const cairn_state *s)
{
    uint64_t elements = 1;
    uint64_t size;

    if (s->kind > CAIRN_STATE_CAPTURED || s->type > CAIRN_F64 || s->rank > CAIRN_DIMENSIONS_MAX || s->name[0] == '\0') {
        return false;
    }
    size = cairn_type_bytes(s->type);
    for (uint32_t i = 0; i < s->rank; i++) {
        if (s->shape[i] != 0 && elements > UINT64_MAX / 16 / s->shape[i]) {
            return false;
        }
        elements *= s->shape[i];
    }
    return s->bytes == elements * size;
}

static cairn_status get_states(cairn_unpack *u, cairn_manifest *out, const char *where, cairn_error *error)
{
    uint64_t count = cairn_unpack_u64(u);

    if (u->bad || count > cairn_unpack_left(u) / sizeof(uint64_t[3 * CAIRN_DIMENSIONS_MAX])) {
        return corrupt(error, where, "its states are cut off");
    }
    out->states = calloc((size_t)count + 1, sizeof *out->states);
    if (out->states == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", where);
    }
    for (; out->state_count < count; out->state_count++) {
        cairn_state *s = &out->states[out->state_count];
        size_t length;
        const uint8_t *name = cairn_unpack_text(u, &length);

        if (length <= CAIRN_NAME_MAX && name != NULL) {
            memcpy(s->name, name, length);
        }
        s->kind = (cairn_state_kind)cairn_unpack_u32(u);
        s->type = (cairn_type)cairn_unpack_u32(u);
        s->flags = cairn_unpack_u32(u);
        s->rank = cairn_unpack_u32(u);
        get_u64s(u, s->shape, CAIRN_DIMENSIONS_MAX);
        get_u64s(u, s->global_shape, CAIRN_DIMENSIONS_MAX);
        get_u64s(u, s->offset, CAIRN_DIMENSIONS_MAX);
        s->bytes = cairn_unpack_u64(u);
        if (u->bad || !is_sound(s)) {
            return corrupt(error, where, "a state has no shape that fits its bytes");
        }
    }
    return CAIRN_OK;
}

static cairn_status get_messages(cairn_unpack *u, cairn_manifest *out, const char *where, cairn_error *error)
{
    uint64_t count = cairn_unpack_u64(u);

    if (u->bad || count > cairn_unpack_left(u) / sizeof(uint64_t[4])) {
        return corrupt(error, where, "its messages are cut off");
    }
    out->messages = calloc((size_t)count + 1, sizeof *out->messages);
    if (out->messages == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", where);
    }
    for (; out->message_count < count; out->message_count++) {
        cairn_in_flight *m = &out->messages[out->message_count];

        m->from = cairn_unpack_u32(u);
        m->stream = cairn_unpack_u32(u);
        m->tag = cairn_unpack_u32(u);
        m->sequence = cairn_unpack_u64(u);
        m->lamport = cairn_unpack_u64(u);
        m->bytes = cairn_unpack_u64(u);
        m->vector = cairn_unpack_u8(u) != 0 ? &m->lamport : NULL;
        if (u->bad || m->from >= out->head.count || m->stream >= CAIRN_STREAMS) {
            return corrupt(error, where, "a message in flight has no valid sender or stream");
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_manifest_unpack(cairn_manifest *out, cairn_unpack *unpack, const char *where, cairn_error *error)
{
    *out = (cairn_manifest){0};
    cairn_status status = get_head(unpack, out, where, error);

    if (status == CAIRN_OK) {
        status = get_states(unpack, out, where, error);
    }
    return status == CAIRN_OK ? get_messages(unpack, out, where, error) : status;
}

void cairn_manifest_free(cairn_manifest *manifest)
{
    free(manifest->states);
    free(manifest->messages);
    free(manifest->channels);
    free(manifest->vector);
    *manifest = (cairn_manifest){0};
}
