#include "foundation/sealed/uncached.h"

#include "foundation/base/invariant.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/thread.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define STEP_BYTES   CAIRN_UNCACHED_STEP_BYTES
#define STEPS        4
#define MAPPED_BYTES ((STEPS + 1) * STEP_BYTES) /* one more, to align the others */

typedef struct step {
    const cairn_uncached *file;
    char *data;
    uint64_t offset;
    pthread_t thread;
    bool has_thread;   /* which then owns the other fields */
    cairn_error error; /* it lasts */
} step;

struct cairn_uncached {
    const char *path;
    int cached_fd, fd;
    char *mapping;
    step steps[STEPS];
    size_t next;     /* the step that is being gathered */
    size_t gathered; /* its bytes so far */
};

/* The disk takes a huge page as one piece. A child process would share the pages that are being written. */
static bool map_steps(cairn_uncached *file)
{
    char *const mapping = mmap(nullptr, MAPPED_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (mapping == MAP_FAILED) {
        return false;
    }
    char *const first = mapping + STEP_BYTES - ((uintptr_t)mapping % STEP_BYTES);

    file->mapping = mapping;
    (void)madvise(first, STEPS * STEP_BYTES, MADV_HUGEPAGE);
    (void)madvise(mapping, MAPPED_BYTES, MADV_DONTFORK);
    for (size_t i = 0; i < STEPS; i++) {
        file->steps[i] = (step){.file = file, .data = first + (i * STEP_BYTES)};
    }
    return true;
}

cairn_uncached *cairn_uncached_open(int fd, const char *path)
{
    const uint32_t type = cairn_fs_type(fd);
    cairn_uncached *const file = type == CAIRN_FS_EXT || type == CAIRN_FS_XFS ? malloc(sizeof *file) : nullptr;

    if (file == nullptr) {
        return nullptr;
    }
    *file = (cairn_uncached){.path = path, .cached_fd = fd, .fd = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC)};
    if (file->fd < 0 || !map_steps(file)) {
        cairn_uncached_close(file);
        return nullptr;
    }
    return file;
}

static void *write_step(void *context)
{
    step *const own = context;

    (void)cairn_write_at(own->file->fd, own->data, STEP_BYTES, own->offset, own->file->path, &own->error);
    return nullptr;
}

static cairn_status await_step(step *one, cairn_error *error)
{
    if (one->has_thread) {
        (void)pthread_join(one->thread, nullptr);
        one->has_thread = false;
    }
    return one->error.status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, one->error.status, "%s", one->error.text);
}

bool cairn_uncached_takes(const cairn_uncached *file, uint64_t offset)
{
    if (file == nullptr) {
        return false;
    }
    const bool continues = file->gathered > 0 && offset == file->steps[file->next].offset + file->gathered;

    return continues || offset % STEP_BYTES == 0;
}

static cairn_status write_gathered(cairn_uncached *file, cairn_error *error)
{
    const step *const present = &file->steps[file->next];
    const size_t bytes = file->gathered;

    file->gathered = 0;
    return cairn_write_at(file->cached_fd, present->data, bytes, present->offset, file->path, error);
}

cairn_status cairn_uncached_write(cairn_uncached *file, const void *data, size_t bytes, uint64_t offset,
                                  cairn_error *error)
{
    step *const present = &file->steps[file->next];

    CAIRN_ASSERT(cairn_uncached_takes(file, offset) && (offset % STEP_BYTES) + bytes <= STEP_BYTES);
    if (offset % STEP_BYTES == 0) {
        const cairn_status status = file->gathered > 0 ? write_gathered(file, error) : await_step(present, error);

        if (status != CAIRN_OK) {
            return status;
        }
        present->offset = offset;
    }
    memcpy(present->data + file->gathered, data, bytes);
    file->gathered += bytes;
    if (file->gathered == STEP_BYTES) {
        present->has_thread = cairn_thread_start(&present->thread, write_step, present) == 0;
        if (!present->has_thread) {
            (void)write_step(present);
        }
        file->next = (file->next + 1) % STEPS;
        file->gathered = 0;
    }
    return CAIRN_OK;
}

cairn_status cairn_uncached_await(cairn_uncached *file, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; file != nullptr && i < STEPS && status == CAIRN_OK; i++) {
        status = await_step(&file->steps[i], error);
    }
    return status;
}

cairn_status cairn_uncached_flush(cairn_uncached *file, cairn_error *error)
{
    const cairn_status status = cairn_uncached_await(file, error);

    return status == CAIRN_OK && file != nullptr && file->gathered > 0 ? write_gathered(file, error) : status;
}

void cairn_uncached_close(cairn_uncached *file)
{
    if (file == nullptr) {
        return;
    }
    for (size_t i = 0; i < STEPS; i++) {
        (void)await_step(&file->steps[i], nullptr);
    }
    if (file->mapping != nullptr) {
        (void)munmap(file->mapping, MAPPED_BYTES);
    }
    cairn_close(&file->fd);
    free(file);
}
