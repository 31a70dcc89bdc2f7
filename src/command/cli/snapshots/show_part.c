/* What one process had: its part of a snapshot, or how it stood in a deadlock. */
#include "command/cli/common.h"
#include "command/cli/snapshots/show.h"

#include <inttypes.h>
#include <stdio.h>

#define VALUES_MOST 8

static const char *const kind_texts[] = {"array", "replicated", "slab", "bytes", "captured"};

/* "[3][4]", or "scalar" */
static void shape_text(char *text, size_t bytes, uint32_t rank, const uint64_t *shape)
{
    size_t length = 0;

    (void)snprintf(text, bytes, "scalar");
    for (uint32_t i = 0; i < rank; i++) {
        length += (size_t)snprintf(text + length, bytes - length, "[%" PRIu64 "]", shape[i]);
    }
}

void cairn_show_value(char *text, size_t capacity, cairn_type type, const void *data)
{
    switch (type) {
    case CAIRN_U8:
        (void)snprintf(text, capacity, "%u", *(const uint8_t *)data);
        break;
    case CAIRN_I32:
        (void)snprintf(text, capacity, "%" PRId32, *(const int32_t *)data);
        break;
    case CAIRN_U32:
        (void)snprintf(text, capacity, "%" PRIu32, *(const uint32_t *)data);
        break;
    case CAIRN_I64:
        (void)snprintf(text, capacity, "%" PRId64, *(const int64_t *)data);
        break;
    case CAIRN_U64:
        (void)snprintf(text, capacity, "%" PRIu64, *(const uint64_t *)data);
        break;
    case CAIRN_F32:
        (void)snprintf(text, capacity, "%.9g", (double)*(const float *)data);
        break;
    case CAIRN_F64:
        (void)snprintf(text, capacity, "%.17g", *(const double *)data);
        break;
    }
}

/* Of a process in a deadlock they are what is looked for: a few of them are told at once. */
static void print_values(cairn_part *part, const cairn_state *state)
{
    uint64_t data[VALUES_MOST]; /* aligned for all types */
    size_t each = cairn_type_bytes(state->type);

    if (state->kind == CAIRN_STATE_BYTES || state->bytes == 0 || state->bytes > VALUES_MOST * each ||
        cairn_part_read(part, state, data, NULL) != CAIRN_OK) {
        return;
    }
    printf(":");
    for (size_t at = 0; at < state->bytes; at += each) {
        char text[32];

        cairn_show_value(text, sizeof text, state->type, (const char *)data + at);
        printf(" %s", text);
    }
}

static void print_state(cairn_part *part, const cairn_state *state)
{
    char shape[200];
    uint64_t stored = 0;
    char bytes[16];

    shape_text(shape, sizeof shape, state->rank, state->shape);
    cairn_format_bytes(bytes, state->bytes);
    if (state == cairn_part_captured(part, &stored)) {
        printf("  state %s: process image, %s", state->name, bytes);
        printf(", stored in %s\n", cairn_format_bytes(bytes, stored));
        return;
    }
    printf("  state %s: %s %s %s, %s", state->name, kind_texts[state->kind], cairn_type_text(state->type), shape,
           bytes);
    if (state->kind == CAIRN_STATE_SLAB) {
        char global[200];
        char offset[200];

        shape_text(global, sizeof global, state->rank, state->global_shape);
        shape_text(offset, sizeof offset, state->rank, state->offset);
        printf(", at %s of %s", offset, global);
    }
    printf("%s", state->flags & CAIRN_REDIVIDE ? ", can be redistributed" : "");
    if (cairn_part_get_head(part)->waits != NULL) {
        print_values(part, state);
    }
    printf("\n");
}

/* Messages of a part are together by sender: the sender's first is `at`; returns where the next begins. */
static size_t count_channel(const cairn_part *part, size_t at, uint64_t *bytes)
{
    uint32_t from = cairn_part_message(part, at)->from;

    *bytes = 0;
    while (at < cairn_part_message_count(part) && cairn_part_message(part, at)->from == from) {
        *bytes += cairn_part_message(part, at)->bytes;
        at++;
    }
    return at;
}

void cairn_show_print_part(cairn_part *part, uint64_t file_bytes)
{
    const cairn_part_head *head = cairn_part_get_head(part);
    char bytes[16];
    size_t end;

    cairn_format_bytes(bytes, file_bytes);
    printf("process %" PRIu32 ": ", head->process);
    if (head->step != UINT64_MAX) {
        printf("step %" PRIu64 ", ", head->step);
    }
    printf("Lamport clock %" PRIu64 ", %s\n", head->lamport, bytes);
    if (head->waits != NULL) {
        printf("  %s\n", head->waits);
    }
    for (uint32_t i = 0; head->vector != NULL && i < head->count; i++) {
        printf("%s%" PRIu64 "%s", i == 0 ? "  vector clock " : " ", head->vector[i], i + 1 == head->count ? "\n" : "");
    }
    for (size_t i = 0; i < cairn_part_state_count(part); i++) {
        print_state(part, cairn_part_state(part, i));
    }
    if (head->waits != NULL && head->left_out[0] != '\0') {
        printf("  left out, since it can be read at safe points only: %s\n", head->left_out);
    }
    for (size_t at = 0; at < cairn_part_message_count(part); at = end) {
        uint64_t in_flight = 0;

        end = count_channel(part, at, &in_flight);
        cairn_format_bytes(bytes, in_flight);
        printf("  channel from %" PRIu32 ": %zu message%s in flight, %s\n", cairn_part_message(part, at)->from,
               end - at, cairn_plural(end - at), bytes);
    }
}

static json_t *json_numbers(const uint64_t *values, size_t count)
{
    json_t *array = json_array();

    for (size_t i = 0; i < count && array != NULL; i++) {
        (void)json_array_append_new(array, json_integer((json_int_t)values[i]));
    }
    return array;
}

static json_t *json_state(const cairn_part *part, const cairn_state *state)
{
    uint64_t stored = 0;
    json_t *value = json_pack("{s:s, s:s, s:s, s:I, s:b, s:o}", "name", state->name, "kind", kind_texts[state->kind],
                              "type", cairn_type_text(state->type), "bytes", (json_int_t)state->bytes, "redivide",
                              (state->flags & CAIRN_REDIVIDE) != 0, "shape", json_numbers(state->shape, state->rank));

    if (value != NULL && state == cairn_part_captured(part, &stored)) {
        (void)json_object_set_new(value, "stored_bytes", json_integer((json_int_t)stored));
    }
    if (value != NULL && state->kind == CAIRN_STATE_SLAB) {
        (void)json_object_set_new(value, "global_shape", json_numbers(state->global_shape, state->rank));
        (void)json_object_set_new(value, "offset", json_numbers(state->offset, state->rank));
    }
    return value;
}

json_t *cairn_show_json_part(const cairn_part *part, uint64_t file_bytes)
{
    const cairn_part_head *head = cairn_part_get_head(part);
    json_t *states = json_array();
    json_t *channels = json_array();
    json_t *value;
    size_t end;

    for (size_t i = 0; i < cairn_part_state_count(part); i++) {
        (void)json_array_append_new(states, json_state(part, cairn_part_state(part, i)));
    }
    for (size_t at = 0; at < cairn_part_message_count(part); at = end) {
        uint64_t bytes = 0;

        end = count_channel(part, at, &bytes);
        (void)json_array_append_new(channels,
                                    json_pack("{s:I, s:I, s:I}", "from", (json_int_t)cairn_part_message(part, at)->from,
                                              "messages", (json_int_t)(end - at), "bytes", (json_int_t)bytes));
    }
    value = json_pack("{s:I, s:b, s:o, s:I, s:o, s:I, s:o, s:o}", "process", (json_int_t)head->process, "whole", 1,
                      "step", cairn_cli_json_step(head->step), "lamport", (json_int_t)head->lamport, "vector",
                      head->vector != NULL ? json_numbers(head->vector, head->count) : json_null(), "bytes",
                      (json_int_t)file_bytes, "states", states, "channels", channels);
    if (value != NULL && head->waits != NULL) {
        (void)json_object_set_new(value, "waits", cairn_json_text(head->waits));
        (void)json_object_set_new(value, "left_out", cairn_json_text(head->left_out));
    }
    return value;
}
