#include "protocols/snapshot/part/file_state.h"

#include "foundation/base/array.h"

#define STATE_FORMAT 1
#define SUBJECT      "state " CAIRN_FILE_STATE_NAME

static bool add(cairn_file_state *state, const char *path, size_t length, uint64_t position)
{
    char *copy = strndup(path, length);
    cairn_file_position *added =
        copy == NULL ? NULL : CAIRN_APPEND(state->files, state->file_count, state->file_capacity);

    if (added == NULL) {
        free(copy);
        return false;
    }
    *added = (cairn_file_position){copy, position};
    return true;
}

bool cairn_file_state_add(cairn_file_state *state, const char *path, uint64_t position)
{
    return add(state, path, strlen(path), position);
}

void cairn_file_state_pack(const cairn_file_state *state, cairn_pack *pack)
{
    const cairn_output_position *output = &state->output;
    const uint64_t numbers[] = {state->attempt, state->generation, output->bytes,
                                output->lines,  output->column,    output->hash};

    cairn_pack_u32(pack, STATE_FORMAT);
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbers); i++) {
        cairn_pack_u64(pack, numbers[i]);
    }
    for (size_t i = 0; i < state->file_count; i++) {
        cairn_pack_u64(pack, state->files[i].position);
        cairn_pack_text(pack, state->files[i].path, strlen(state->files[i].path));
    }
}

cairn_status cairn_file_state_unpack(cairn_file_state *state, const void *data, size_t bytes, cairn_error *error)
{
    cairn_output_position *output = &state->output;
    uint64_t *const numbers[] = {&state->attempt, &state->generation, &output->bytes,
                                 &output->lines,  &output->column,    &output->hash};
    cairn_unpack unpack = {.data = data, .bytes = bytes};
    const cairn_status status = cairn_format_check(SUBJECT, cairn_unpack_u32(&unpack), STATE_FORMAT, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbers); i++) {
        *numbers[i] = cairn_unpack_u64(&unpack);
    }
    while (cairn_unpack_left(&unpack) > 0) {
        const uint64_t position = cairn_unpack_u64(&unpack);
        size_t length = 0;
        const char *path = (const char *)cairn_unpack_text(&unpack, &length);

        if (length == 0 || path[0] != '/' || memchr(path, '\0', length) != NULL || position > INT64_MAX) {
            unpack.bad = true;
        } else if (!add(state, path, length, position)) {
            return cairn_fail(error, CAIRN_E_NOMEM, SUBJECT ": out of memory");
        }
    }
    return unpack.bad || output->bytes > INT64_MAX ? cairn_fail(error, CAIRN_E_CORRUPT, SUBJECT ": damaged") : CAIRN_OK;
}

cairn_status cairn_file_state_read(cairn_file_state *state, cairn_part *part, cairn_error *error)
{
    const cairn_state *stored = cairn_part_find(part, CAIRN_FILE_STATE_NAME);

    if (stored == NULL) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "the snapshot was taken without --undo-files");
    }
    char *data = malloc((size_t)stored->bytes + 1);
    cairn_status status = data != NULL ? cairn_part_read(part, stored, data, error)
                                       : cairn_fail(error, CAIRN_E_NOMEM, SUBJECT ": out of memory");

    status = status == CAIRN_OK ? cairn_file_state_unpack(state, data, (size_t)stored->bytes, error) : status;
    free(data);
    return status;
}

void cairn_file_state_free(cairn_file_state *state)
{
    for (size_t i = 0; i < state->file_count; i++) {
        free(state->files[i].path);
    }
    free(state->files);
    *state = (cairn_file_state){0};
}
