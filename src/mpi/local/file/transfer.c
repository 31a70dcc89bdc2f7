/* Reading and writing through a view. The front moves native data of regular files itself.
 *
 * Pieces of a view that lie close together are read by one system call, with their holes. Each
 * piece is written by its own: to write the holes back would undo what others write there
 * meanwhile. */
#include "mpi/local/file/file.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define SLICE_BYTES (64 << 20) /* of a system call: a snapshot cannot stop a thread during one */
#define STAGE_BYTES (4 << 20)  /* of a buffer that has to be packed or converted */
#define SIEVE_BYTES (1 << 20)  /* read at once for small pieces */
#define SMALL_BYTES 8192       /* to copy a longer piece or hole costs more than a system call */

typedef struct piece {
    int64_t offset, length;
} piece;

/* Moves consecutive bytes of the view's stream from or to contiguous memory. */
typedef struct transfer {
    const open_file *file;
    bool writes;
    char *data;
    int64_t done; /* bytes; fewer than wanted after an error, or at the end of the file */
    int code;
    piece *pieces; /* that wait to be read together */
    size_t count, capacity;
    int64_t end; /* of those pieces */
    char *sieve;
    size_t sieve_capacity;
} transfer;

static bool fail(transfer *job, int number)
{
    job->code = open_file_class(number);
    return false;
}

static bool write_piece(void *context, int64_t offset, int64_t length)
{
    transfer *job = context;

    offset += job->file->view.displacement;
    while (length > 0) {
        const ssize_t bytes =
            TEMP_FAILURE_RETRY(pwrite(job->file->descriptor, job->data + job->done, (size_t)length, offset));

        if (bytes <= 0) {
            return fail(job, bytes < 0 ? errno : EIO);
        }
        job->done += bytes;
        offset += bytes;
        length -= bytes;
    }
    return true;
}

static bool read_directly(transfer *job, piece one)
{
    const ssize_t bytes =
        cairn_pread_all(job->file->descriptor, job->data + job->done, (size_t)one.length, (uint64_t)one.offset);

    if (bytes < 0) {
        return fail(job, errno);
    }
    job->done += bytes;
    return bytes == one.length;
}

static bool read_waiting(transfer *job)
{
    const size_t count = job->count;

    job->count = 0;
    if (count <= 1) {
        return count == 0 || read_directly(job, job->pieces[0]);
    }
    const int64_t first = job->pieces[0].offset;

    if (!CAIRN_RESERVE(job->sieve, job->sieve_capacity, (size_t)(job->end - first))) {
        return fail(job, ENOMEM);
    }
    const ssize_t bytes =
        cairn_pread_all(job->file->descriptor, job->sieve, (size_t)(job->end - first), (uint64_t)first);

    if (bytes < 0) {
        return fail(job, errno);
    }
    for (const piece *one = job->pieces; one < job->pieces + count; one++) {
        const int64_t available = first + bytes > one->offset ? first + bytes - one->offset : 0;
        const int64_t length = one->length < available ? one->length : available;

        memcpy(job->data + job->done, job->sieve + (one->offset - first), (size_t)length);
        job->done += length;
        if (length < one->length) {
            return false;
        }
    }
    return true;
}

static bool joins_waiting(const transfer *job, piece one)
{
    return job->count > 0 && one.offset >= job->pieces[0].offset && one.offset <= job->end + SMALL_BYTES &&
           one.length <= SMALL_BYTES && one.offset + one.length <= job->pieces[0].offset + SIEVE_BYTES;
}

static bool read_piece(void *context, int64_t offset, int64_t length)
{
    transfer *job = context;
    const piece one = {job->file->view.displacement + offset, length};

    if (!joins_waiting(job, one) && !read_waiting(job)) {
        return false;
    }
    if (length > SMALL_BYTES) {
        return read_directly(job, one);
    }
    if (!CAIRN_RESERVE(job->pieces, job->capacity, job->count + 1)) {
        return fail(job, ENOMEM);
    }
    job->end = job->count > 0 && job->end > one.offset + length ? job->end : one.offset + length;
    job->pieces[job->count++] = one;
    return true;
}

/* Returns the number of bytes that were moved. */
static int64_t move(transfer *job, char *data, int64_t position, int64_t bytes)
{
    datatype_visitor *visit = job->writes ? write_piece : read_piece;
    const bool is_direct = cairn_fs_type(job->file->descriptor) == CAIRN_FS_NFS;
    bool is_whole = true;

    if (is_direct) { /* the cache of an NFS client has stale bytes, and writes them back */
        is_whole = fcntl(job->file->descriptor, F_SETFL, O_DIRECT) == 0 || fail(job, errno);
    }
    job->data = data;
    job->done = 0;
    while (is_whole && job->done < bytes) {
        const int64_t slice = bytes - job->done < SLICE_BYTES ? bytes - job->done : SLICE_BYTES;

        is_whole = datatype_walk(job->file->view.layout, position + job->done, slice, visit, job) && read_waiting(job);
    }
    if (is_direct) {
        (void)fcntl(job->file->descriptor, F_SETFL, 0);
    }
    return job->done;
}

/* ---------------------------------------------------------------- the program's buffer */

typedef struct elements {
    char *buffer;
    int64_t count;
    const datatype *type;
    int64_t stored_size; /* of one of them in the file */
} elements;

/* Copies between a stage and the bytes of the buffer's stream from `first` on. With external32
 * these count bytes of the file, and only whole elements are converted. */
static void convert(const transfer *job, const elements *memory, char *stage, int64_t first, int64_t bytes)
{
    const datatype *type = memory->type;
    char *at = memory->buffer + (first / memory->stored_size * type->extent);

    if (!job->file->view.is_external && job->writes) {
        datatype_pack(type, memory->buffer, first, bytes, stage);
    } else if (!job->file->view.is_external) {
        datatype_unpack(type, memory->buffer, first, bytes, stage);
    } else if (job->writes) {
        datatype_pack_external(type, at, bytes / memory->stored_size, stage);
    } else {
        datatype_unpack_external(type, at, bytes / memory->stored_size, stage);
    }
}

static int64_t move_in_stages(transfer *job, const elements *memory, int64_t position)
{
    const int64_t total = memory->count * memory->stored_size;
    const int64_t grain = job->file->view.is_external ? memory->stored_size : 1;
    const int64_t most = grain > STAGE_BYTES ? grain : STAGE_BYTES / grain * grain;
    char *stage = malloc((size_t)(total < most ? total : most));
    bool is_whole = stage != NULL || fail(job, ENOMEM);
    int64_t done = 0;

    while (is_whole && done < total) {
        const int64_t wanted = total - done < most ? total - done : most;

        if (job->writes) {
            convert(job, memory, stage, done, wanted);
        }
        const int64_t moved = move(job, stage, position + done, wanted);

        if (!job->writes) {
            convert(job, memory, stage, done, moved);
        }
        done += moved;
        is_whole = moved == wanted;
    }
    free(stage);
    return done;
}

static int check(const open_file *file, bool writes, elements *memory)
{
    const datatype *type = memory->type;
    int64_t bytes;

    if (type == NULL || !type->is_committed) {
        return MPI_ERR_TYPE;
    }
    memory->stored_size = file->view.is_external ? type->external_size : type->size;
    if (memory->count < 0 || __builtin_mul_overflow(memory->count, memory->stored_size, &bytes)) {
        return MPI_ERR_COUNT;
    }
    if ((file->mode & (writes ? MPI_MODE_RDONLY : MPI_MODE_WRONLY)) != 0) {
        return writes ? MPI_ERR_READ_ONLY : MPI_ERR_ACCESS;
    }
    if (bytes > 0 && memory->buffer == NULL && type->true_lb == 0) {
        return MPI_ERR_BUFFER;
    }
    /* Only whole etypes can be accessed, and an empty view has no place for data. */
    if (bytes > 0 && (file->view.layout->size == 0 ? writes : bytes % file->view.unit != 0)) {
        return MPI_ERR_IO;
    }
    return MPI_SUCCESS;
}

/* Advances *position by what was moved. */
static int access_at(open_file *file, bool writes, int64_t *position, elements memory, MPI_Status *status)
{
    transfer job = {.file = file, .writes = writes, .code = check(file, writes, &memory)};
    int64_t bytes = 0;

    if (job.code == MPI_SUCCESS && memory.count > 0 && memory.stored_size > 0 && file->view.layout->size > 0) {
        bytes = memory.type->is_dense && !file->view.is_external
                    ? move(&job, memory.buffer + memory.type->true_lb, *position, memory.count * memory.stored_size)
                    : move_in_stages(&job, &memory, *position);
        *position += bytes;
        bytes = file->view.is_external ? bytes / memory.stored_size * memory.type->size : bytes;
        file->is_dirty = file->is_dirty || writes;
    }
    free(job.pieces);
    free(job.sieve);
    if (status != NULL && status != MPI_STATUS_IGNORE) {
        (void)PMPI_Status_set_elements_x(status, MPI_BYTE, bytes);
        (void)PMPI_Status_set_cancelled(status, 0);
    }
    return job.code;
}

static int access_offset(open_file *file, bool writes, MPI_Offset offset, elements memory, MPI_Status *status)
{
    int64_t position;

    return view_position(&file->view, offset, &position) ? access_at(file, writes, &position, memory, status)
                                                         : MPI_ERR_ARG;
}

static elements elements_of(const void *buffer, int count, MPI_Datatype type)
{
    // NOLINTNEXTLINE(performance-no-int-to-ptr): a buffer that is const is only read
    return (elements){.buffer = (char *)(uintptr_t)buffer, .count = count, .type = datatype_of(type)};
}

/* Only the front calls these. It passes a larger count as one element of a derived datatype. */
int PMPI_File_read(MPI_File handle, void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ON_FILE(access_at(file, false, &file->position, elements_of(buffer, count, type), status));
}

int PMPI_File_write(MPI_File handle, const void *buffer, int count, MPI_Datatype type, MPI_Status *status)
{
    ON_FILE(access_at(file, true, &file->position, elements_of(buffer, count, type), status));
}

int PMPI_File_read_at(MPI_File handle, MPI_Offset offset, void *buffer, int count, MPI_Datatype type,
                      MPI_Status *status)
{
    ON_FILE(access_offset(file, false, offset, elements_of(buffer, count, type), status));
}

int PMPI_File_write_at(MPI_File handle, MPI_Offset offset, const void *buffer, int count, MPI_Datatype type,
                       MPI_Status *status)
{
    ON_FILE(access_offset(file, true, offset, elements_of(buffer, count, type), status));
}
