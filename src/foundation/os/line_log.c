#include "foundation/os/line_log.h"

#include "foundation/os/file.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns the offset after the last newline, or -1 with errno set. */
static off_t end_of_whole_lines(int fd, off_t size)
{
    char chunk[512];

    for (off_t at = size; at > 0;) {
        const size_t bytes = at < (off_t)sizeof chunk ? (size_t)at : sizeof chunk;

        at -= (off_t)bytes;
        const ssize_t got = cairn_pread_all(fd, chunk, bytes, (uint64_t)at);
        if (got < 0) {
            return errno == EBADF ? size : -1; /* it is open for writing only */
        }
        const char *const newline = memrchr(chunk, '\n', (size_t)got);
        if (newline != NULL) {
            return at + (newline + 1 - chunk);
        }
    }
    return 0;
}

bool cairn_line_log_append(int fd, const char *mark, const void *lines, size_t bytes)
{
    struct stat file;

    if (fstat(fd, &file) != 0) {
        return false;
    }
    const off_t size = S_ISREG(file.st_mode) ? file.st_size : 0;
    const off_t whole = end_of_whole_lines(fd, size);

    if (whole < 0) {
        return false;
    }
    if ((whole == size || (mark != NULL ? cairn_write_all(fd, mark, strlen(mark)) : ftruncate(fd, whole) == 0)) &&
        cairn_write_all(fd, lines, bytes)) {
        return true;
    }
    const int failure = errno;

    (void)!ftruncate(fd, mark != NULL ? size : whole);
    errno = failure;
    return false;
}

bool cairn_lines_next(cairn_lines *lines)
{
    lines->begin = lines->end;
    if (lines->data == NULL || lines->begin == lines->bytes) {
        return false;
    }
    const char *const newline = memchr(lines->data + lines->begin, '\n', lines->bytes - lines->begin);

    lines->is_torn = newline == NULL;
    lines->end = newline == NULL ? lines->bytes : (size_t)(newline + 1 - lines->data);
    return true;
}
