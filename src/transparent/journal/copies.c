/* Computes digests of the bytes that a call is about to write, where the usual digest of a write
 * does not cover them. With these an undo can tell that another job has only written the same bytes
 * again, as when two jobs run `cp input.dat work/` (core/same.h).
 *
 * In a copy by sendfile, copy_file_range or the ioctl FICLONE, the bytes never pass through the
 * program, so the journal reads them from the source file. A long write has more than
 * JN_PAYLOAD_BYTES, and is read from the program's memory in chunks of that size. A digest that is
 * too costly or cannot be taken is left out, which never keeps the call from being recorded. */
#include "transparent/journal/copies.h"

#include "transparent/journal/core/same.h"
#include "transparent/journal/intercept/memory.h"

/* Larger files get no digest, since the program waits for it. A digest takes less time than a copy
 * or a write, but far more than a clone. */
#define FILE_BYTES_MAX  ((uint64_t)1 << 30)
#define CLONE_BYTES_MAX ((uint64_t)64 << 20)

/* Returns the descriptor that a copy reads from, and sets *offset to where it begins. Returns -1
 * for any other call. */
static int find_source(const jn_request *request, uint64_t *offset)
{
    cairn_journal *journal = request->journal;
    const jn_call *call = request->call;

    if (call->number == SYS_ioctl && (uint32_t)call->arguments[1] == JN_FICLONE) {
        *offset = 0;
        return (int)call->arguments[2];
    }
    if (call->number != SYS_sendfile && call->number != SYS_copy_file_range) {
        return -1;
    }
    /* Both calls have these two arguments in a row: the descriptor, and the address of an offset.
     * If that is NULL, they read at the descriptor's position. */
    const uint64_t *source = call->number == SYS_sendfile ? call->arguments + 1 : call->arguments;
    const int failure = source[1] != 0
                            ? jn_peek(&journal->channel, call->thread, source[1], offset, sizeof *offset)
                            : jn_read_position(&journal->caller, call->thread, (int)source[0], offset, &(uint64_t){0});

    return failure == 0 ? (int)source[0] : -1;
}

uint64_t jn_copied_bytes(const jn_request *request)
{
    char link[JN_LINK_BYTES];
    jn_state state;
    uint64_t offset = 0;
    const int fd = find_source(request, &offset);

    if (fd < 0 || jn_look_through(jn_link_of(link, request->call->thread, fd), false, &state) != 0) {
        return JN_END;
    }
    return state.size - jn_min(offset, state.size);
}

void jn_describe_copy(const jn_request *request, jn_entry *change)
{
    cairn_journal *journal = request->journal;
    char link[JN_LINK_BYTES];
    jn_state state;
    uint64_t offset = 0;
    /* If the journal runs in the program's process (`watches_itself`), closing the source would
     * release the program's locks on it. */
    const int fd = journal->options.watches_itself ? -1 : find_source(request, &offset);

    if (fd < 0 || jn_look_through(jn_link_of(link, request->call->thread, fd), false, &state) != 0) {
        return;
    }
    const uint64_t limit = request->call->number == SYS_ioctl ? CLONE_BYTES_MAX : FILE_BYTES_MAX;

    if (S_ISREG(state.mode) && offset < state.size && state.size <= limit) {
        const jn_range range = {offset, offset + jn_min(change->length, state.size - offset)};

        jn_describe_source(change, &journal->disk.files, link, range, journal->data, JN_PAYLOAD_BYTES);
    }
}

void jn_describe_long_write(const jn_request *request, const struct iovec *parts, jn_entry *change)
{
    cairn_journal *journal = request->journal;
    jn_digested all = {0};
    size_t used = 0;  /* of journal->data */
    size_t taken = 0; /* of the present iovec */
    const bool is_at_position = (change->flags & (JN_POSITION | JN_APPEND)) == JN_POSITION;

    if (change->length <= JN_PAYLOAD_BYTES || !is_at_position || change->offset + change->length > FILE_BYTES_MAX) {
        return;
    }
    while (all.length < change->length) {
        const size_t bytes = jn_min(parts->iov_len - taken, JN_PAYLOAD_BYTES - used);
        const uint64_t address = (uint64_t)parts->iov_base + taken;

        if (bytes == 0) {
            parts++;
            taken = 0;
            continue;
        }
        if (jn_peek(&journal->channel, request->call->thread, address, journal->data + used, bytes) != 0) {
            return;
        }
        used += bytes;
        taken += bytes;
        if (used == JN_PAYLOAD_BYTES || all.length + used == change->length) {
            jn_digest_more(&all, &journal->disk.files, journal->data, used);
            used = 0;
        }
    }
    change->copied = all;
}
