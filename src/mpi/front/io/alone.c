/* What one rank reads or writes by itself, through its view. */
#include "mpi/front/io/cursor.h"
#include "mpi/front/io/file.h"
#include "mpi/front/io/sieve.h"
#include "mpi/front/types.h"

#define STAGE_BYTES (4 << 20) /* of a buffer that has to be packed */

static bool has_address(const file_access *a)
{
    MPI_Count first = 0;
    MPI_Count extent = 0;

    return a->buffer != NULL || (PMPI_Type_get_true_extent_x(a->type, &first, &extent) == MPI_SUCCESS && first != 0);
}

int64_t file_access_bytes(const file *f, const file_access *a)
{
    int64_t bytes;
    int64_t skipped;

    if (!file_is_moved_here(f) || (f->mode & (a->writes ? MPI_MODE_RDONLY : MPI_MODE_WRONLY)) != 0 || a->at < 0 ||
        a->count < 0 || fault_is_bad_type(a->type) ||
        __builtin_mul_overflow(a->count, (int64_t)types_size(a->type), &bytes) || bytes > FILE_POSITION_MAX) {
        return -1;
    }
    if (bytes > 0 &&
        ((ABI_MOVES_WHOLE_ETYPES && bytes % f->shape.element != 0) || types_size(f->shape.type) == 0 ||
         __builtin_mul_overflow(a->at, f->shape.element, &skipped) || skipped > FILE_POSITION_MAX || !has_address(a))) {
        return -1;
    }
    return bytes;
}

/* Moves the next bytes of the view from or to contiguous memory. */
static void move_packed(sieve *s, cursor *in_file, char *data, int64_t bytes)
{
    layout_run run;

    in_file->left = bytes;
    while (cursor_next(in_file, CURSOR_NO_LIMIT, &run)) {
        for (int64_t i = 0; i < run.count; i++, data += run.length) {
            if (!sieve_add(s, run.at + (i * run.stride), run.length, data)) {
                return;
            }
        }
    }
    (void)sieve_flush(s);
}

static void move_in_stages(sieve *s, cursor *in_file, const file_access *a, int64_t bytes)
{
    cursor in_memory = cursor_of(a->type, 0, 0, bytes);
    char *stage = memory_alloc((size_t)(bytes < STAGE_BYTES ? bytes : STAGE_BYTES));

    while (s->done < bytes && !s->has_ended) {
        const int64_t before = s->done;
        const int64_t wanted = bytes - before < STAGE_BYTES ? bytes - before : STAGE_BYTES;

        if (a->writes) {
            cursor_pack(&in_memory, a->buffer, stage, wanted);
        }
        move_packed(s, in_file, stage, wanted);
        if (!a->writes) {
            cursor_unpack(&in_memory, a->buffer, stage, s->done - before);
        }
    }
    free(stage);
}

/* For a datatype whose layout would be long, and may take more memory than its data. */
static void move_as_a_whole(sieve *s, cursor *in_file, const file_access *a, int64_t bytes)
{
    char *packed = memory_alloc((size_t)bytes);

    if (a->writes) {
        types_pack_into(a->buffer, (size_t)a->count, a->type, packed);
    }
    move_packed(s, in_file, packed, bytes);
    if (!a->writes) {
        types_unpack(packed, (size_t)s->done, a->buffer, (size_t)a->count, a->type);
    }
    free(packed);
}

/* NULL unless the bytes lie together. The buffer may be MPI_BOTTOM, whose offsets are addresses. */
static char *contiguous_data(const file_access *a, int64_t bytes)
{
    cursor c = cursor_of(a->type, 0, 0, bytes);
    layout_run run;

    // NOLINTNEXTLINE(performance-no-int-to-ptr): see above
    return cursor_next(&c, CURSOR_NO_LIMIT, &run) && run.length == bytes
               ? (char *)((uintptr_t)a->buffer + (uintptr_t)run.at)
               : NULL;
}

int file_move_alone(file *f, const file_access *a, int64_t bytes, int64_t *done)
{
    sieve s = {.file = &f->data, .writes = a->writes};
    cursor in_file = cursor_of(f->shape.type, f->shape.at, (a->at * f->shape.element) + a->rest, bytes);

    if (types_flat(a->type) != 0) {
        move_packed(&s, &in_file, a->buffer, bytes);
    } else if (layout_if_short(a->type) == NULL) {
        move_as_a_whole(&s, &in_file, a, bytes);
    } else if (contiguous_data(a, bytes) != NULL) {
        move_packed(&s, &in_file, contiguous_data(a, bytes), bytes);
    } else {
        move_in_stages(&s, &in_file, a, bytes);
    }
    sieve_free(&s);
    *done = s.done;
    return descriptor_error_class(s.failure);
}
