#include "foundation/os/host/copy.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_BYTES 32768

static bool copy_range(int in, int out, off_t at, off_t end)
{
    char chunk[CHUNK_BYTES];

    if (lseek(out, at, SEEK_SET) < 0) {
        return false;
    }
    while (at < end && copy_file_range(in, &at, out, NULL, (size_t)(end - at), 0) > 0) {
    }
    while (at < end) { /* the kernel does not copy between all file systems */
        const size_t wanted = end - at < CHUNK_BYTES ? (size_t)(end - at) : CHUNK_BYTES;

        errno = EIO; /* if the file has shrunk */
        if (cairn_pread_all(in, chunk, wanted, (uint64_t)at) != (ssize_t)wanted ||
            !cairn_write_all(out, chunk, wanted)) {
            return false;
        }
        at += (off_t)wanted;
    }
    return true;
}

/* Returns 0 or an errno. */
static int copy(int in, int out)
{
    struct stat about;

    if (fstat(in, &about) != 0) {
        return errno;
    }
    for (off_t at = 0; at < about.st_size;) {
        const off_t data = lseek(in, at, SEEK_DATA);

        if (data < 0 && errno == ENXIO) {
            break;
        }
        const off_t begin = data < 0 ? at : data;
        const off_t hole = lseek(in, begin, SEEK_HOLE);

        at = hole > begin ? hole : about.st_size;
        if (!copy_range(in, out, begin, at)) {
            return errno;
        }
    }
    return ftruncate(out, about.st_size) != 0 ? errno : cairn_sync_descriptor(out);
}

cairn_status cairn_file_copy(const char *from, const char *to, cairn_error *error)
{
    int in = open(from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

    if (in < 0) {
        return cairn_fail_errno(error, errno, from, "read");
    }
    int out = open(to, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    const int failure = out < 0 ? errno : copy(in, out);

    cairn_close(&in);
    cairn_close(&out);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, to, "write");
}
