#include "foundation/os/file.h"

#include "foundation/base/fail.h"
#include "foundation/base/pack.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_BYTES 4096

ssize_t cairn_read_all(int fd, void *data, size_t bytes)
{
    size_t done = 0;

    for (ssize_t got = 1; done < bytes && got > 0; done += (size_t)got) {
        got = TEMP_FAILURE_RETRY(read(fd, (char *)data + done, bytes - done));
        if (got < 0) {
            return -1;
        }
    }
    return (ssize_t)done;
}

ssize_t cairn_pread_all(int fd, void *data, size_t bytes, uint64_t offset)
{
    size_t done = 0;

    for (ssize_t got = 1; done < bytes && got > 0; done += (size_t)got) {
        got = TEMP_FAILURE_RETRY(pread(fd, (char *)data + done, bytes - done, (off_t)(offset + done)));
        if (got < 0) {
            return -1;
        }
    }
    return (ssize_t)done;
}

bool cairn_write_all(int fd, const void *data, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t written = TEMP_FAILURE_RETRY(write(fd, (const char *)data + done, bytes - done));

        if (written > 0) {
            done += (size_t)written;
        } else if (written < 0 && errno == EAGAIN && (fcntl(fd, F_GETFL) & O_NONBLOCK) != 0) {
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        } else {
            errno = written == 0 ? ENOSPC : errno;
            return false;
        }
    }
    return true;
}

void cairn_close(int *fd)
{
    const int saved = errno;

    if (*fd >= 0) {
        (void)close(*fd);
    }
    *fd = -1;
    errno = saved;
}

bool cairn_flock(int fd, int operation)
{
    return TEMP_FAILURE_RETRY(flock(fd, operation)) == 0;
}

cairn_status cairn_file_read_fd(int fd, const char *path, size_t max, char **data, size_t *bytes, cairn_error *error)
{
    cairn_pack content = {0};
    cairn_status status = CAIRN_OK;
    struct stat about;
    /* The size is only a hint: pipes and the files of /proc have none, and a file may grow. */
    size_t chunk = fstat(fd, &about) == 0 && (size_t)about.st_size <= max ? (size_t)about.st_size + 1 : 1;

    for (bool ended = false; !ended && status == CAIRN_OK; chunk = content.bytes) {
        chunk = chunk < CHUNK_BYTES ? CHUNK_BYTES : chunk;
        uint8_t *end = cairn_pack_extend(&content, chunk);
        const ssize_t got = end == NULL ? -1 : cairn_read_all(fd, end, chunk);

        if (got < 0) {
            status = cairn_fail_errno(error, end == NULL ? ENOMEM : errno, path, "read");
        } else if ((content.bytes -= chunk - (size_t)got) > max) {
            status = cairn_fail(error, CAIRN_E_INVALID, "%s: larger than %zu bytes", path, max);
        } else if ((size_t)got < chunk) {
            end[got] = '\0';
            ended = true;
        }
    }
    if (status != CAIRN_OK) {
        free(content.data);
        content = (cairn_pack){0};
    }
    *data = (char *)content.data;
    if (bytes != NULL) {
        *bytes = content.bytes;
    }
    return status;
}

cairn_status cairn_file_read(const char *path, size_t max, char **data, size_t *bytes, cairn_error *error)
{
    int fd = (int)TEMP_FAILURE_RETRY(open(path, O_RDONLY | O_CLOEXEC));

    if (fd < 0) {
        *data = NULL;
        return cairn_fail_errno(error, errno, path, "open");
    }
    const cairn_status status = cairn_file_read_fd(fd, path, max, data, bytes, error);
    cairn_close(&fd);
    return status;
}

ssize_t cairn_file_read_start(const char *path, char *text, size_t capacity)
{
    int fd = (int)TEMP_FAILURE_RETRY(open(path, O_RDONLY | O_CLOEXEC));
    const ssize_t got = fd < 0 ? -1 : cairn_read_all(fd, text, capacity - 1);

    cairn_close(&fd);
    text[got > 0 ? got : 0] = '\0';
    return got;
}

bool cairn_file_read_line(const char *path, char *line, size_t capacity)
{
    const ssize_t got = cairn_file_read_start(path, line, capacity);

    line[strcspn(line, "\n")] = '\0';
    return got >= 0;
}
