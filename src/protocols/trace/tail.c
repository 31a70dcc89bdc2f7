#include "protocols/trace/tail.h"

#include "foundation/base/limits.h"
#include "foundation/os/file.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <unistd.h>

#define PROBES 16 /* entries in which a message may be */

/* A store to a mapped page that has no block raises SIGBUS when the disk is full. So all blocks are
 * written first, and Btrfs is told to overwrite them in place. */
static bool allocate(int fd, size_t bytes)
{
    int flags = FS_NOCOW_FL;
    void *zeros = calloc(1, bytes);

    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    const bool is_allocated = zeros != NULL && cairn_write_all(fd, zeros, bytes);

    free(zeros);
    return is_allocated;
}

cairn_trace_tail *cairn_trace_tail_map(const char *path, size_t ring_bytes)
{
    const size_t bytes = sizeof(cairn_trace_tail) + ring_bytes;
    void *mapped = MAP_FAILED;

    (void)unlink(path); /* not truncated: a rank of an earlier launch may still have it mapped */
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd >= 0 && allocate(fd, bytes)) {
        mapped = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    }
    cairn_close(&fd);
    if (mapped == MAP_FAILED) {
        (void)unlink(path);
        return NULL;
    }
    return mapped;
}

void cairn_trace_tail_unmap(cairn_trace_tail *tail, size_t ring_bytes)
{
    (void)munmap(tail, sizeof *tail + ring_bytes);
}

void cairn_trace_tail_list(cairn_trace_tail *tail, const cairn_trace_unmatched *message, bool is_unmatched)
{
    const uint32_t home = (message->peer * UINT32_C(2654435761)) + message->number;

    for (uint32_t i = 0; i < PROBES; i++) {
        cairn_trace_unmatched *entry = &tail->unmatched[(home + i) % TRACE_UNMATCHED];

        if (is_unmatched && entry->number == 0) {
            *entry = (cairn_trace_unmatched){.tag = message->tag, .peer = message->peer, .context = message->context};
            atomic_signal_fence(memory_order_release); /* a kill may come at any instruction */
            entry->number = message->number;
            return;
        }
        if (!is_unmatched && entry->number == message->number && entry->peer == message->peer) {
            entry->number = 0;
            return;
        }
    }
}
