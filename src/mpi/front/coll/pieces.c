#include "mpi/front/coll/pieces.h"

#include "mpi/front/coll/schedule.h"
#include "mpi/front/finding.h"
#include "mpi/front/types.h"

void *pieces_at(const pieces *all, int rank)
{
    const int64_t place =
        all->counts == NULL ? rank * all->count : pieces_integer(all->places, all->has_long_places, rank);

    return all->types != NULL ? (char *)all->buffer + place : types_at(all->buffer, place, all->type);
}

size_t pieces_bytes(const pieces *all, int rank)
{
    const int64_t count = pieces_count(all, rank);

    return count == 0 ? 0 : (size_t)count * types_size(pieces_type(all, rank));
}

bool pieces_check_one(schedule *s, const pieces *all, int rank)
{
    const int64_t count = pieces_count(all, rank);
    const bool is_bad = count < 0 || (count > 0 && fault_is_bad_type(pieces_type(all, rank)));

    if (is_bad) {
        schedule_fail(s, count < 0 ? fault_count(count) : MPI_ERR_TYPE);
    }
    return !is_bad;
}

bool pieces_check(schedule *s, const pieces *all, int size)
{
    for (int i = 0; i < (all->counts == NULL ? 1 : size); i++) {
        if ((all->types != NULL || pieces_count(all, i) < 0) && !pieces_check_one(s, all, i)) {
            return false;
        }
    }
    return true;
}

bool pieces_check_pointers(schedule *s, const pieces *all, int size, int if_no_counts, int if_no_places)
{
    if (all->varies && size > 0 && all->buffer != MPI_IN_PLACE &&
        (all->counts == NULL || all->places == NULL || (all->types == NULL && all->type == 0))) {
        schedule_fail(s, ABI_CLASS_OF_NULL(all->counts == NULL ? if_no_counts : if_no_places));
        return false;
    }
    for (int i = 0; all->buffer == NULL && finding_refuses_null_buffers() && i < size; i++) {
        if (pieces_count(all, i) > 0 && !fault_is_bad_type(pieces_type(all, i)) &&
            LACKS_BUFFER(pieces_at(all, i), 1, pieces_type(all, i))) {
            schedule_fail(s, fault_buffer(MPI_ERR_BUFFER, pieces_count(all, i), pieces_type(all, i)));
            return false;
        }
    }
    return true;
}

void pieces_check_apart(schedule *s, const pieces *in, int in_index, const pieces *out, int out_index)
{
    if (!ABI_REFUSES_ALIASES || in->buffer == MPI_IN_PLACE || out->buffer == MPI_IN_PLACE || schedule_is_inter(s) ||
        schedule_error(s) != MPI_SUCCESS) {
        return;
    }
    if (pieces_bytes(in, in_index) > 0 && pieces_bytes(out, out_index) > 0 &&
        pieces_type(in, in_index) == pieces_type(out, out_index) &&
        pieces_at(in, in_index) == pieces_at(out, out_index)) {
        schedule_fail(s, fault_because(MPI_ERR_BUFFER, "both buffers are the same, which needs MPI_IN_PLACE"));
    }
}

void pieces_send(schedule *s, const pieces *all, int rank, int to)
{
    schedule_send(s, pieces_at(all, rank), pieces_count(all, rank), pieces_type(all, rank), to);
}

void pieces_receive(schedule *s, const pieces *all, int rank, int from)
{
    schedule_receive(s, pieces_at(all, rank), pieces_count(all, rank), pieces_type(all, rank), from);
}

/* ---------------------------------------------------------------- streams */

/* Then the pieces of consecutive positions are one array of elements. */
static bool is_regular(const stream *z, const pieces *all)
{
    return all->counts == NULL && z->offsets == NULL && z->placement->order == NULL;
}

char *stream_in_place(const stream *z, const pieces *all, int first, int end)
{
    uintptr_t start = 0;

    if (types_flat(all->type) == 0) {
        return NULL;
    }
    if (is_regular(z, all)) {
        return pieces_at(all, first);
    }
    for (int i = first; i < end; i++) {
        const int rank = placement_rank(z->placement, i);
        const size_t bytes = stream_bytes(z, i, i + 1);
        const uintptr_t implied = (uintptr_t)pieces_at(all, rank) - stream_bytes(z, first, i);

        if (bytes > pieces_bytes(all, rank) || (bytes > 0 && start != 0 && implied != start)) {
            return NULL;
        }
        start = bytes > 0 ? implied : start;
    }
    return (char *)start;
}

static void copy(schedule *s, const stream *z, const pieces *all, int first, int end, char *bytes, bool packs)
{
    const int at_once = is_regular(z, all) ? end - first : 1;

    for (int i = first; i < end; i += at_once) {
        const int rank = placement_rank(z->placement, i);
        const int64_t count = pieces_count(all, rank) * at_once;
        const int64_t length = (int64_t)stream_bytes(z, i, i + at_once);
        char *packed = bytes + stream_bytes(z, first, i);

        if (length > 0 && packs) {
            schedule_copy(s, pieces_at(all, rank), count, all->type, packed, length, MPI_BYTE);
        } else if (length > 0) {
            schedule_copy(s, packed, length, MPI_BYTE, pieces_at(all, rank), count, all->type);
        }
    }
}

void stream_pack(schedule *s, const stream *z, const pieces *all, int first, int end, char *bytes)
{
    copy(s, z, all, first, end, bytes, true);
}

void stream_unpack(schedule *s, const stream *z, const pieces *all, int first, int end, const char *bytes)
{
    copy(s, z, all, first, end, (char *)(uintptr_t)bytes, false);
}

/* ---------------------------------------------------------------- blocks */

// NOLINTNEXTLINE(misc-no-recursion): once for each axis
static void copy_along(const blocks *b, int axis, int64_t from, int64_t to)
{
    const struct axis *along = &b->axes[axis];

    for (int64_t i = 0; i < along->count; i++, from += along->from, to += along->to) {
        if (axis + 1 < b->axis_count) {
            copy_along(b, axis + 1, from, to);
        } else {
            memcpy(b->to + to * b->bytes, b->from + from * b->bytes, (size_t)b->bytes);
        }
    }
}

void blocks_copy_now(schedule *s, void *context, int unused)
{
    (void)s;
    (void)unused;
    copy_along(context, 0, 0, 0);
}

void blocks_copy(schedule *s, const blocks *b)
{
    schedule_call(s, blocks_copy_now, memcpy(schedule_bytes(s, sizeof *b), b, sizeof *b), 0);
}
