#include "mpi/front/io/sieve.h"

#include "foundation/os/host/filesystem.h"
#include "mpi/front/memory.h"

#include <errno.h>
#include <string.h>

#define RANGE_BYTES (4 << 20)
#define PIECES_MAX  (1 << 18)
#define LOCK_PIECES 256 /* written one by one under one lock, for which a sieve may be waiting */

/* To copy a longer piece or gap costs more than a system call, or than a request to a server. */
#define LOCAL_SMALL_BYTES  8192
#define REMOTE_SMALL_BYTES 65536

static bool is_local(const sieve *s)
{
    return cairn_fs_kind_of(s->file->type) == CAIRN_FS_LOCAL;
}

static int64_t end_of(const sieve_piece *piece)
{
    return piece->offset + piece->length;
}

static void move_piece(sieve *s, const sieve_piece *piece)
{
    const int64_t moved = descriptor_move(s->file, s->writes, piece->data, piece->offset, piece->length, &s->failure);

    s->done += moved;
    s->has_ended = moved < piece->length;
}

/* Reads the range from `first` on into the image, and returns the bytes that the file has of it. */
static int64_t read_image(sieve *s, int64_t first)
{
    memory_require(CAIRN_RESERVE(s->image, s->image_capacity, (size_t)(s->end - first)));
    return descriptor_move(s->file, false, s->image, first, s->end - first, &s->failure);
}

static void read_together(sieve *s)
{
    const int64_t first = s->pieces[0].offset;
    const int64_t end = first + read_image(s, first);

    for (const sieve_piece *piece = s->pieces; piece < s->pieces + s->count && !s->has_ended; piece++) {
        const int64_t length = end_of(piece) <= end ? piece->length : end - piece->offset;

        if (length > 0) {
            memcpy(piece->data, s->image + (piece->offset - first), (size_t)length);
            s->done += length;
        }
        s->has_ended = length < piece->length;
    }
}

/* Whether the gaps from this offset on may be written back.
 *
 * A rollback takes each byte from the rank that was the first to change it. If only a lock has
 * ordered a sieve after another host's write, the journal would have to trust their clocks for
 * that. It never restores bytes that are newer than the snapshot, so those are always safe. */
static bool may_fill(const sieve *s, int64_t gap)
{
    descriptor *d = s->file;

    descriptor_review(d);
    return d->may_sieve && d->can_read && d->reach == CAIRN_LOCKS_EVERYWHERE &&
           (is_local(s) || s->is_ordered || gap >= d->old_end);
}

static void patch_range(sieve *s, const sieve_piece *from)
{
    const int64_t first = from->offset;
    const int64_t bytes = s->end - first;
    const int64_t present = read_image(s, first);
    int64_t own = 0;

    memset(s->image + present, 0, (size_t)(bytes - present));
    for (const sieve_piece *piece = from; piece < s->pieces + s->count; piece++) {
        memcpy(s->image + (piece->offset - first), piece->data, (size_t)piece->length);
        own += piece->length;
    }
    s->has_ended = s->failure != 0 || descriptor_move(s->file, true, s->image, first, bytes, &s->failure) < bytes;
    s->done += s->has_ended ? 0 : own;
}

/* Writes the pieces from this one on. false: it has not tried. */
static bool write_together(sieve *s, const sieve_piece *from)
{
    if (descriptor_lock_exclusive(s->file, from->offset, s->end - from->offset) != LOCK_TAKEN) {
        return false;
    }
    /* A snapshot may have been taken during the wait. A later one does no harm, since nobody else
     * can change the gaps between its cut and this write. */
    const bool is_allowed = may_fill(s, end_of(from));

    if (is_allowed) {
        patch_range(s, from);
    }
    descriptor_unlock(s->file, from->offset, s->end - from->offset);
    return is_allowed;
}

static void write_each(sieve *s, const sieve_piece *from, size_t count)
{
    const int64_t bytes = end_of(&from[count - 1]) - from->offset;
    const lock_result lock = descriptor_lock_shared(s->file, from->offset, bytes);

    if (lock == LOCK_FAILED) {
        s->failure = errno;
        s->has_ended = true;
    }
    for (size_t i = 0; i < count && !s->has_ended; i++) {
        move_piece(s, &from[i]);
    }
    if (lock == LOCK_TAKEN) {
        descriptor_unlock(s->file, from->offset, bytes);
    }
}

static void write_waiting(sieve *s)
{
    bool has_tried = false;

    for (size_t i = 0; i < s->count && !s->has_ended; i += LOCK_PIECES) {
        const size_t left = s->count - i;

        if (left > 1 && !has_tried && may_fill(s, end_of(&s->pieces[i]))) {
            if (write_together(s, &s->pieces[i])) {
                return;
            }
            has_tried = true;
        }
        write_each(s, &s->pieces[i], left < LOCK_PIECES ? left : LOCK_PIECES);
    }
}

bool sieve_flush(sieve *s)
{
    if (s->count > 0 && !s->has_ended) {
        descriptor_review(s->file);
        if (s->writes) {
            write_waiting(s);
        } else if (s->count > 1) {
            read_together(s);
        } else {
            move_piece(s, &s->pieces[0]);
        }
    }
    s->count = 0;
    return !s->has_ended;
}

/* The pieces of a view that is only read may overlap. */
static bool joins(const sieve *s, const sieve_piece *piece)
{
    const int64_t small = is_local(s) ? LOCAL_SMALL_BYTES : REMOTE_SMALL_BYTES;
    const int64_t first = s->pieces[0].offset;

    return piece->offset >= (s->writes ? s->end : first) && piece->offset <= s->end + small && piece->length <= small &&
           s->pieces[s->count - 1].length <= small && end_of(piece) <= first + RANGE_BYTES && s->count < PIECES_MAX;
}

static bool continues(const sieve_piece *last, const sieve_piece *piece)
{
    return end_of(last) == piece->offset && last->data + last->length == piece->data;
}

bool sieve_add(sieve *s, int64_t offset, int64_t length, char *data)
{
    const sieve_piece piece = {.offset = offset, .length = length, .data = data};

    if (s->count > 0 && continues(&s->pieces[s->count - 1], &piece) && (s->count == 1 || joins(s, &piece))) {
        s->pieces[s->count - 1].length += length;
    } else if (s->count == 0 || joins(s, &piece) || sieve_flush(s)) {
        memory_require(CAIRN_RESERVE(s->pieces, s->capacity, s->count + 1));
        s->end = s->count == 0 ? offset : s->end;
        s->pieces[s->count++] = piece;
    }
    s->end = end_of(&piece) > s->end ? end_of(&piece) : s->end;
    return !s->has_ended;
}

void sieve_free(sieve *s)
{
    free(s->pieces);
    free(s->image);
}
