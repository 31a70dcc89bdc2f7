#include "foundation/rundir/stdin/given_state.h"

#include "foundation/base/format.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"

#define FORMAT 1

void cairn_given_state_pack(cairn_pack *pack, const cairn_given_state *state)
{
    cairn_pack_u32(pack, state->number);
    cairn_pack_u32(pack, state->original);
    cairn_pack_u32(pack, state->kind);
    cairn_pack_u32(pack, state->flags);
    cairn_pack_u8(pack, state->is_named);
    cairn_pack_u8(pack, state->is_written);
    cairn_pack_u8(pack, state->is_locked);
    cairn_pack_u8(pack, state->is_copied);
    cairn_pack_u64(pack, state->position);
    cairn_pack_u64(pack, state->start);
    cairn_pack_u64(pack, state->size);
    cairn_pack_u64(pack, state->modified_ns);
    cairn_pack_u64(pack, state->digest.high);
    cairn_pack_u64(pack, state->digest.low);
    cairn_terminal_state_pack(pack, state->terminal);
    cairn_pack_text(pack, state->path, strlen(state->path));
    cairn_pack_text(pack, state->kept.data, state->kept.bytes);
}

bool cairn_given_state_unpack(cairn_unpack *unpack, cairn_given_state *state)
{
    size_t path_bytes = 0;
    size_t kept_bytes = 0;

    *state = (cairn_given_state){.number = cairn_unpack_u32(unpack)};
    state->original = cairn_unpack_u32(unpack);
    state->kind = (cairn_given_kind)cairn_unpack_u32(unpack);
    state->flags = cairn_unpack_u32(unpack);
    state->is_named = cairn_unpack_u8(unpack) != 0;
    state->is_written = cairn_unpack_u8(unpack) != 0;
    state->is_locked = cairn_unpack_u8(unpack) != 0;
    state->is_copied = cairn_unpack_u8(unpack) != 0;
    state->position = cairn_unpack_u64(unpack);
    state->start = cairn_unpack_u64(unpack);
    state->size = cairn_unpack_u64(unpack);
    state->modified_ns = cairn_unpack_u64(unpack);
    state->digest.high = cairn_unpack_u64(unpack);
    state->digest.low = cairn_unpack_u64(unpack);
    state->terminal = cairn_terminal_state_unpack(unpack);
    const uint8_t *const path = cairn_unpack_text(unpack, &path_bytes);
    const uint8_t *const kept = cairn_unpack_text(unpack, &kept_bytes);

    if (unpack->bad || state->kind >= CAIRN_GIVEN_KINDS || path_bytes >= sizeof state->path ||
        kept_bytes > state->size) {
        return false;
    }
    memcpy(state->path, path, path_bytes);
    if (kept_bytes > 0) {
        cairn_pack_bytes(&state->kept, kept, kept_bytes);
    }
    return cairn_pack_ok(&state->kept);
}

cairn_status cairn_given_start_write(const char *path, const cairn_pack *states, cairn_error *error)
{
    cairn_pack file = {.failed = states->failed};

    cairn_pack_u32(&file, FORMAT);
    cairn_pack_text(&file, states->data, states->bytes);
    cairn_pack_u64(&file, cairn_digest_of(states->data, states->bytes).low);
    const cairn_status status = cairn_pack_ok(&file) ? cairn_replace_file(path, file.data, file.bytes, error)
                                                     : cairn_fail(error, CAIRN_E_NOMEM, "no memory for %s", path);

    free(file.data);
    return status;
}

cairn_status cairn_given_start_read(const char *path, char **data, cairn_unpack *states, cairn_error *error)
{
    cairn_unpack file = {0};
    cairn_status status = cairn_file_read(path, UINT32_MAX, data, &file.bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    file.data = (const uint8_t *)*data;
    status = cairn_format_check(path, cairn_unpack_u32(&file), FORMAT, error);
    if (status != CAIRN_OK) {
        return status;
    }
    *states = (cairn_unpack){0};
    states->data = cairn_unpack_text(&file, &states->bytes);
    return !file.bad && cairn_unpack_u64(&file) == cairn_digest_of(states->data, states->bytes).low
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_CORRUPT, "%s, the list of the command's descriptors, is damaged", path);
}
