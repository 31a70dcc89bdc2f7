/* Reading a part of format 1 or 2 without trust. Once it is open, HDF5 is done with the file:
 * heads, messages and the places of all states are in memory, and elements are read from the
 * descriptor. */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "protocols/snapshot/part/attributes.h"
#include "protocols/snapshot/part/read/opened.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static cairn_status get_head(cairn_part *part, unsigned known_format, cairn_error *error)
{
    const cairn_sealed_reader *reader = &part->reader;
    cairn_part_head *head = &part->head;
    hid_t root = reader->file;
    cairn_status status = CAIRN_E_BUG;

    if ((status = cairn_get_format(reader, known_format, error)) != CAIRN_OK) {
        return status;
    }
    if ((status = cairn_get_text(reader, root, "job", head->job, sizeof head->job, error)) != CAIRN_OK ||
        (status = cairn_get_text(reader, root, "run", head->run, sizeof head->run, error)) != CAIRN_OK ||
        (status = cairn_get_u64(reader, root, "number", &head->number, error)) != CAIRN_OK ||
        (status = cairn_get_u32(reader, root, "process", &head->process, error)) != CAIRN_OK ||
        (status = cairn_get_u32(reader, root, "count", &head->count, error)) != CAIRN_OK ||
        (status = cairn_get_u32(reader, root, "incarnation", &head->incarnation, error)) != CAIRN_OK ||
        (status = cairn_get_u64(reader, root, "step", &head->step, error)) != CAIRN_OK ||
        (status = cairn_get_u64(reader, root, "lamport", &head->lamport, error)) != CAIRN_OK) {
        return status;
    }
    /* The tables of messages sent and received have a row for each process, so the file bounds the count. */
    if (head->process >= head->count || head->count > reader->bytes / (CAIRN_STREAMS * sizeof(uint64_t))) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: rank %" PRIu32 " of %" PRIu32 " ranks", reader->path,
                          head->process, head->count);
    }
    if (cairn_has_attribute(root, "vector")) {
        part->vector = calloc(head->count, sizeof *part->vector);
        if (part->vector == NULL) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", reader->path);
        }
        head->vector = part->vector;
        return cairn_get_u64s(reader, root, "vector", part->vector, head->count, error);
    }
    return CAIRN_OK;
}

static cairn_status get_wait(cairn_part *part, cairn_error *error)
{
    hid_t root = part->reader.file;
    cairn_status status = cairn_get_text(&part->reader, root, "waits", part->waits, sizeof part->waits, error);

    part->head.waits = part->waits;
    part->head.left_out = part->left_out;
    return status != CAIRN_OK
               ? status
               : cairn_get_text(&part->reader, root, "left_out", part->left_out, sizeof part->left_out, error);
}

static cairn_status get_attributes(const cairn_part *part, hid_t dataset, const cairn_input *input, cairn_state *state,
                                   cairn_error *error)
{
    const cairn_sealed_reader *reader = &part->reader;
    char kind[16];
    unsigned which = 0;
    cairn_status status;

    if ((status = cairn_get_text(reader, dataset, "kind", kind, sizeof kind, error)) != CAIRN_OK ||
        (status = cairn_get_u32(reader, dataset, "flags", &state->flags, error)) != CAIRN_OK) {
        return cairn_wrap(error, status, "%s", input->name);
    }
    while (which < 4 && strcmp(kind, cairn_state_kind_texts[which]) != 0) {
        which++;
    }
    state->kind = (cairn_state_kind)which;
    if (which == 4 || (state->kind == CAIRN_STATE_BYTES && (state->type != CAIRN_U8 || state->rank != 1))) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: an unknown kind of state", reader->path, input->name);
    }
    if (state->kind != CAIRN_STATE_SLAB) {
        return CAIRN_OK;
    }
    if (state->rank == 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: a slab without dimensions", reader->path, input->name);
    }
    if ((status = cairn_get_u64s(reader, dataset, "global_shape", state->global_shape, state->rank, error)) !=
            CAIRN_OK ||
        (status = cairn_get_u64s(reader, dataset, "offset", state->offset, state->rank, error)) != CAIRN_OK) {
        return cairn_wrap(error, status, "%s", input->name);
    }
    if (!cairn_slab_fits(state)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: its slab lies outside the global array", reader->path,
                          input->name);
    }
    return CAIRN_OK;
}

static cairn_status get_state(cairn_part *part, hid_t group, const char *name, bool check, cairn_state *state,
                              cairn_input *input, cairn_error *error)
{
    hid_t dataset = H5I_INVALID_HID;
    cairn_status status;

    if (!cairn_state_name_is_valid(name)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: state: a name that no state can have", part->path);
    }
    status = cairn_input_open(&part->reader, group, "state", name, input, &dataset, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (input->text) {
        (void)H5Dclose(dataset);
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: an element type that Cairn does not write", part->path,
                          input->name);
    }
    memcpy(state->name, name, strlen(name) + 1);
    state->type = input->type;
    state->rank = input->rank;
    state->bytes = input->bytes;
    memcpy(state->shape, input->shape, sizeof state->shape);
    status = get_attributes(part, dataset, input, state, error);
    (void)H5Dclose(dataset);
    if (status == CAIRN_OK && check) {
        status = cairn_input_check(&part->reader, input, error);
    }
    return status;
}

static cairn_status get_states(cairn_part *part, bool check, cairn_error *error)
{
    hid_t group = cairn_group_open(&part->reader, part->reader.file, "state", error);
    char **names = NULL;
    size_t count = 0;
    cairn_status status = CAIRN_E_CORRUPT;

    if (group < 0) {
        return status;
    }
    /* Every entry takes more than 8 bytes of the file. */
    status = cairn_group_names(&part->reader, group, "state", part->reader.bytes / 8, &names, &count, error);
    if (status == CAIRN_OK) {
        part->states = calloc(count + 1, sizeof *part->states);
        part->inputs = calloc(count + 1, sizeof *part->inputs);
        if (part->states == NULL || part->inputs == NULL) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %zu states", part->path, count);
        }
    }
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = get_state(part, group, names[i], check, &part->states[i], &part->inputs[i], error);
        part->state_count++;
    }
    cairn_h5_names_free(names, count);
    (void)H5Gclose(group);
    return status;
}

/* Inserts it in the order of names. The arrays have one more element for that. */
static cairn_status add_captured(cairn_part *part, const char *name, cairn_error *error)
{
    size_t at = 0;

    while (at < part->state_count && strcmp(part->states[at].name, name) < 0) {
        at++;
    }
    if (!cairn_state_name_is_valid(name) || (at < part->state_count && strcmp(part->states[at].name, name) == 0)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: captured: a name that this state cannot have", part->path);
    }
    memmove(&part->states[at + 1], &part->states[at], (part->state_count - at) * sizeof *part->states);
    memmove(&part->inputs[at + 1], &part->inputs[at], (part->state_count - at) * sizeof *part->inputs);
    part->states[at] = (cairn_state){.kind = CAIRN_STATE_CAPTURED,
                                     .type = CAIRN_U8,
                                     .rank = 1,
                                     .shape = {part->compressed.bytes},
                                     .bytes = part->compressed.bytes};
    memcpy(part->states[at].name, name, strlen(name) + 1);
    part->captured = &part->states[at];
    part->state_count++;
    return CAIRN_OK;
}

static cairn_status get_captured(cairn_part *part, cairn_error *error)
{
    const cairn_sealed_reader *reader = &part->reader;
    uint32_t format = 0;
    char **names = NULL;
    size_t count = 0;
    cairn_status status = cairn_get_u32(reader, reader->file, "format", &format, error);

    if (status != CAIRN_OK || format != CAIRN_FORMAT_CAPTURED) {
        return status;
    }
    const hid_t group = cairn_group_open(reader, reader->file, "captured", error);
    const hid_t tables = group < 0 ? H5I_INVALID_HID : cairn_group_open(reader, reader->file, "chunks", error);

    status = tables < 0 ? CAIRN_E_CORRUPT : cairn_group_names(reader, group, "captured", 1, &names, &count, error);
    if (status == CAIRN_OK && count == 0) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: its captured state is missing", part->path);
    } else if (status == CAIRN_OK) {
        status = cairn_chunked_open(reader, group, tables, names[0], &part->compressed, error);
        status = status == CAIRN_OK ? add_captured(part, names[0], error) : status;
    }
    cairn_h5_names_free(names, count);
    (void)H5Gclose(tables);
    (void)H5Gclose(group);
    return status;
}

/* "0003" is process 3, and there is one way to write it. */
static bool parse_sender(const char *name, uint32_t count, uint32_t *sender)
{
    char again[16];

    if (!cairn_parse_u32(name, 0, UINT32_MAX, sender) || *sender >= count) {
        return false;
    }
    (void)snprintf(again, sizeof again, "%04" PRIu32, *sender);
    return strcmp(again, name) == 0;
}

static cairn_status more_messages(cairn_part *part, uint64_t count, cairn_error *error)
{
    return CAIRN_RESIZE(part->messages, part->message_count + (size_t)count + 1) &&
                   CAIRN_RESIZE(part->payloads, part->payload_count + 2)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %" PRIu64 " messages", part->path, count);
}

/* Turn rows of the envelope into messages whose payloads lie one after the other. */
static cairn_status take_rows(cairn_part *part, uint32_t sender, const uint64_t (*rows)[5], uint64_t count,
                              const char *payload, uint64_t payload_bytes, cairn_error *error)
{
    uint64_t at = 0;

    for (uint64_t i = 0; i < count; i++) {
        cairn_in_flight *message = &part->messages[part->message_count + i];

        if (rows[i][2] > UINT32_MAX || rows[i][4] >= CAIRN_STREAMS || rows[i][3] > payload_bytes - at) {
            return cairn_fail(error, CAIRN_E_CORRUPT,
                              "%s: channels/in/%04" PRIu32 "/envelope: row %" PRIu64 " is no message", part->path,
                              sender, i);
        }
        *message = (cairn_in_flight){.from = sender,
                                     .stream = (uint32_t)rows[i][4],
                                     .tag = (uint32_t)rows[i][2],
                                     .sequence = rows[i][0],
                                     .lamport = rows[i][1],
                                     .bytes = rows[i][3],
                                     .payload = payload != NULL ? payload + at : ""};
        at += rows[i][3];
    }
    if (at != payload_bytes) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s: channels/in/%04" PRIu32 "/payload: %" PRIu64 " bytes, its envelopes name %" PRIu64,
                          part->path, sender, payload_bytes, at);
    }
    part->message_count += (size_t)count;
    return CAIRN_OK;
}

/* Loads a dataset of a channel, which the part then owns as its last payload. */
static cairn_status get_kept(cairn_part *part, hid_t group, const char *channel, const char *name, cairn_type type,
                             uint32_t rank, uint64_t *shape, cairn_error *error)
{
    const cairn_status status = cairn_get_array(&part->reader, group, channel, name, type, rank, shape,
                                                &part->payloads[part->payload_count], error);

    part->payload_count += status == CAIRN_OK;
    return status;
}

/* Of the last `count` messages. */
static cairn_status get_vectors(cairn_part *part, hid_t group, const char *name, uint64_t count, cairn_error *error)
{
    uint64_t shape[2] = {count, part->head.count};
    const cairn_status status = get_kept(part, group, name, "vector", CAIRN_U64, 2, shape, error);

    for (uint64_t i = 0; status == CAIRN_OK && i < count; i++) {
        part->messages[part->message_count - count + i].vector =
            (uint64_t *)part->payloads[part->payload_count - 1] + i * part->head.count;
    }
    return status;
}

static cairn_status get_channel(cairn_part *part, hid_t in, const char *sender_name, cairn_error *error)
{
    char name[64];
    uint64_t shape[2] = {CAIRN_ANY_EXTENT, 5};
    uint64_t bytes = 0;
    void *rows = NULL;
    uint32_t sender = 0;
    hid_t group;
    cairn_status status;

    if (!parse_sender(sender_name, part->head.count, &sender)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: channels/in: an entry that names no rank", part->path);
    }
    (void)snprintf(name, sizeof name, "channels/in/%04" PRIu32, sender);
    group = cairn_group_open(&part->reader, in, sender_name, error);
    if (group < 0) {
        return CAIRN_E_CORRUPT;
    }
    status = cairn_get_array(&part->reader, group, name, "envelope", CAIRN_U64, 2, shape, &rows, error);
    if (status == CAIRN_OK) {
        status = more_messages(part, shape[0], error);
    }
    if (status == CAIRN_OK && H5Lexists(group, "payload", H5P_DEFAULT) > 0) {
        bytes = CAIRN_ANY_EXTENT;
        status = get_kept(part, group, name, "payload", CAIRN_U8, 1, &bytes, error);
    }
    if (status == CAIRN_OK) {
        status = take_rows(part, sender, rows, shape[0], bytes > 0 ? part->payloads[part->payload_count - 1] : NULL,
                           bytes, error);
    }
    if (status == CAIRN_OK && H5Lexists(group, "vector", H5P_DEFAULT) > 0) {
        status = get_vectors(part, group, name, shape[0], error);
    }
    free(rows);
    (void)H5Gclose(group);
    return status;
}

static cairn_status get_in_flight(cairn_part *part, hid_t channels, cairn_error *error)
{
    hid_t in = cairn_group_open(&part->reader, channels, "in", error);
    char **names = NULL;
    size_t count = 0;
    cairn_status status;

    if (in < 0) {
        return CAIRN_E_CORRUPT;
    }
    status = cairn_group_names(&part->reader, in, "channels/in", part->head.count, &names, &count, error);
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = get_channel(part, in, names[i], error);
    }
    cairn_h5_names_free(names, count);
    (void)H5Gclose(in);
    return status;
}

static cairn_status keep_used(cairn_part *part, const uint64_t *sent, const uint64_t *received, cairn_error *error)
{
    cairn_channel_list *list = &part->channels;

    for (uint32_t i = 0; i < part->head.count; i++) {
        cairn_channel_counts counts = {.peer = i};

        memcpy(counts.sent, sent + ((size_t)i * CAIRN_STREAMS), sizeof counts.sent);
        memcpy(counts.received, received + ((size_t)i * CAIRN_STREAMS), sizeof counts.received);
        if (!cairn_channel_is_used(&counts)) {
            continue;
        }
        if (!CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", part->path);
        }
        list->items[list->count++] = counts;
    }
    part->head.channels = list->items;
    part->head.channel_count = list->count;
    return CAIRN_OK;
}

static cairn_status get_channels(cairn_part *part, cairn_error *error)
{
    hid_t channels = cairn_group_open(&part->reader, part->reader.file, "channels", error);
    uint64_t *sent = NULL;
    uint64_t *received = NULL;
    cairn_status status;

    if (channels < 0) {
        return CAIRN_E_CORRUPT;
    }
    status =
        cairn_get_table(&part->reader, channels, "channels", "sent", part->head.count, CAIRN_STREAMS, &sent, error);
    if (status == CAIRN_OK) {
        status = cairn_get_table(&part->reader, channels, "channels", "received", part->head.count, CAIRN_STREAMS,
                                 &received, error);
    }
    if (status == CAIRN_OK) {
        status = keep_used(part, sent, received, error);
    }
    if (status == CAIRN_OK) {
        status = get_in_flight(part, channels, error);
    }
    free(sent);
    free(received);
    (void)H5Gclose(channels);
    return status;
}

cairn_status cairn_part_get_from_hdf5(cairn_part *part, cairn_sealed_kind kind, cairn_part_depth depth,
                                      cairn_error *error)
{
    cairn_status status = get_head(part, kind == CAIRN_SEALED_PART ? CAIRN_FORMAT_CAPTURED : CAIRN_FORMAT, error);

    if (status == CAIRN_OK && kind == CAIRN_SEALED_DEADLOCK) {
        status = get_wait(part, error);
    }
    if (status == CAIRN_OK) {
        status = get_states(part, depth >= CAIRN_PART_USED, error);
    }
    if (status == CAIRN_OK) {
        status = get_captured(part, error);
    }
    return status == CAIRN_OK ? get_channels(part, error) : status;
}
