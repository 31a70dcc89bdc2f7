#include "foundation/sealed/writeback.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define STEP_BYTES   ((uint64_t)2 << 20) /* also the largest page of the cache */
#define AWAITED_STEP 3

static void widen(cairn_write_span *span, cairn_write_span by)
{
    span->first = span->end == 0 || by.first < span->first ? by.first : span->first;
    span->end = by.end > span->end ? by.end : span->end;
}

static int sync_span(int fd, cairn_write_span span, unsigned flags)
{
    return sync_file_range(fd, (off_t)span.first, (off_t)(span.end - span.first), flags) == 0 || errno == ENOSYS ||
                   errno == EPERM || errno == EINVAL || errno == ENOTSUP
               ? 0
               : errno;
}

/* A page that is dropped only in part stays, and makes the kernel interrupt all processors. */
static void drop(int fd, cairn_write_span span)
{
    const uint64_t first = (span.first + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
    const uint64_t end = span.end / STEP_BYTES * STEP_BYTES;

    if (first < end) {
        (void)posix_fadvise(fd, (off_t)first, (off_t)(end - first), POSIX_FADV_DONTNEED);
    }
}

void cairn_drop_behind(int fd, uint64_t *kept, uint64_t offset)
{
    const uint64_t end = offset / STEP_BYTES * STEP_BYTES;

    if (*kept != 0) {
        drop(fd, (cairn_write_span){*kept, end});
    }
    *kept = end;
}

/* Looks at one page of a step that drop() has covered. */
static bool is_cached(int fd, cairn_write_span step, cairn_write_span written)
{
    const uint64_t offset = (step.end - 1) / STEP_BYTES * STEP_BYTES;
    unsigned char state = 0;

    if (step.end == 0 || offset < written.first) {
        return false;
    }
    void *page = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, (off_t)offset);

    if (page != MAP_FAILED) {
        (void)mincore(page, 1, &state);
        (void)munmap(page, 1);
    }
    return (state & 1U) != 0;
}

static int sync_all(cairn_writeback *writeback, int fd)
{
    if (fdatasync(fd) != 0) {
        return errno;
    }
    for (size_t i = 0; i < AWAITED_STEP; i++) {
        widen(&writeback->written, writeback->steps[i]);
    }
    drop(fd, writeback->written);
    memset(writeback->steps, 0, sizeof writeback->steps);
    return 0;
}

int cairn_writeback_note(cairn_writeback *writeback, int fd, uint64_t offset, uint64_t bytes)
{
    cairn_write_span *steps = writeback->steps;

    widen(&steps[0], (cairn_write_span){offset, offset + bytes});
    writeback->step_bytes += bytes;
    /* Steps end with a large page where they can, or the next write would wait for that page. */
    if (writeback->step_bytes < STEP_BYTES && (offset + bytes) % STEP_BYTES != 0) {
        return 0;
    }
    writeback->step_bytes = 0;
    int failure = sync_span(fd, steps[0], SYNC_FILE_RANGE_WRITE);

    if (failure == 0 && steps[AWAITED_STEP].end != 0) {
        failure = sync_span(fd, steps[AWAITED_STEP], SYNC_FILE_RANGE_WAIT_BEFORE);
        widen(&writeback->written, steps[AWAITED_STEP]);
        drop(fd, writeback->written);
    }
    if (failure == 0 && is_cached(fd, steps[CAIRN_WRITEBACK_STEPS - 1], writeback->written)) {
        failure = sync_all(writeback, fd);
    }
    memmove(&steps[1], &steps[0], (CAIRN_WRITEBACK_STEPS - 1) * sizeof *steps);
    steps[0] = (cairn_write_span){0};
    return failure;
}
