#include "foundation/os/host/peek.h"

#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int cairn_peek_direct(pid_t thread, uint64_t address, void *data, size_t bytes)
{
    const struct iovec there = {(void *)(uintptr_t)address, bytes}; // NOLINT(performance-no-int-to-ptr): not ours
    const ssize_t got = process_vm_readv(thread, &(struct iovec){data, bytes}, 1, &there, 1, 0);

    return got < 0 ? errno : (size_t)got == bytes ? 0 : EFAULT;
}

/* The fast way also fails for memory that a driver has mapped, such as a GPU's buffers on the host.
 * A write to a pipe reads as the process itself does. */
bool cairn_peek_is_readable(const void *byte)
{
    int ends[2];

    if (cairn_peek_direct(getpid(), (uintptr_t)byte, &(char){0}, 1) == 0 || pipe2(ends, O_CLOEXEC) != 0) {
        return true;
    }
    const bool is_readable = write(ends[1], byte, 1) == 1 || errno != EFAULT;

    cairn_close(&ends[0]);
    cairn_close(&ends[1]);
    return is_readable;
}

int cairn_peek_open_own(void)
{
    return open("/proc/self/mem", O_RDONLY | O_CLOEXEC);
}

int cairn_peek_open(pid_t thread)
{
    char path[CAIRN_PATH_BYTES];

    return open(cairn_proc_path(path, thread, "mem"), O_RDONLY | O_CLOEXEC);
}

int cairn_peek(pid_t thread, uint64_t address, void *data, size_t bytes)
{
    int failure = cairn_peek_direct(thread, address, data, bytes);

    if (failure == ENOSYS || failure == EPERM) { /* some containers forbid only that call */
        int fd = cairn_peek_open(thread);

        failure = fd < 0 ? EPERM : cairn_pread_all(fd, data, bytes, address) == (ssize_t)bytes ? 0 : EFAULT;
        cairn_close(&fd);
    }
    return failure;
}

static bool read_by_file(pid_t thread, int *file, void *into, const struct iovec *range)
{
    *file = *file < 0 ? cairn_peek_open(thread) : *file;
    const ssize_t got = *file < 0 ? -1 : cairn_pread_all(*file, into, range->iov_len, (uintptr_t)range->iov_base);

    errno = got >= 0 ? ESRCH : errno;
    return got == (ssize_t)range->iov_len;
}

bool cairn_peek_ranges(pid_t thread, int *file, cairn_peek_list *left)
{
    size_t bytes = 0;

    for (size_t i = 0; i < left->count; i++) {
        bytes += left->ranges[i].iov_len;
    }
    while (left->count > 0) {
        const ssize_t got =
            process_vm_readv(thread, &(struct iovec){left->into, bytes}, 1, left->ranges, left->count, 0);
        size_t done = got > 0 ? (size_t)got : left->ranges->iov_len;

        if (got <= 0 && !read_by_file(thread, file, left->into, left->ranges)) {
            return false;
        }
        left->into += done;
        bytes -= done;
        for (; left->count > 0 && done >= left->ranges->iov_len; left->count--) {
            done -= left->ranges++->iov_len;
        }
        if (left->count > 0) {
            *left->ranges = (struct iovec){(char *)left->ranges->iov_base + done, left->ranges->iov_len - done};
        }
    }
    return true;
}
