#include "foundation/base/format.h"

#include "foundation/base/fail.h"
#include "foundation/base/limits.h"
#include "foundation/base/parse.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define LINE_BYTES 64

cairn_status cairn_format_check(const char *path, uint64_t found, unsigned known, cairn_error *error)
{
    if (found <= known) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_VERSION,
                      "%s: " CAIRN_FORMAT_NEWER " (format %" PRIu64 "; this one reads up to %u)", path, found, known);
}

uint64_t cairn_format_after(const char *text, const char *prefix)
{
    uint64_t version = 1;

    if (cairn_take_text(&text, prefix) && *text >= '0' && *text <= '9' && !cairn_take_u64(&text, &version)) {
        return UINT64_MAX;
    }
    return version;
}

static int open_format(char path[CAIRN_PATH_BYTES], const char *directory, int flags)
{
    errno = ENAMETOOLONG;
    return snprintf(path, CAIRN_PATH_BYTES, "%s/format", directory) < CAIRN_PATH_BYTES
               ? open(path, flags | O_CLOEXEC, CAIRN_FILE_MODE)
               : -1;
}

cairn_status cairn_format_check_directory(const char *directory, cairn_directory_format format, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char prefix[LINE_BYTES];
    char line[LINE_BYTES] = "";

    int fd = open_format(path, directory, O_RDONLY);
    if (fd < 0) {
        return errno == ENOENT || errno == ENOTDIR ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");
    }
    int failed = read(fd, line, sizeof line - 1) < 0 ? errno : 0;
    (void)close(fd);
    if (failed != 0) {
        return cairn_fail_errno(error, failed, path, "read");
    }
    (void)snprintf(prefix, sizeof prefix, "cairn %s ", format.kind);
    return cairn_format_check(directory, cairn_format_after(line, prefix), format.version, error);
}

cairn_status cairn_format_claim_directory(const char *directory, cairn_directory_format format, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    int fd = open_format(path, directory, O_WRONLY | O_CREAT | O_EXCL);
    if (fd < 0) {
        return cairn_format_check_directory(directory, format, error);
    }
    (void)dprintf(fd, "cairn %s %u\n", format.kind, format.version);
    (void)close(fd);
    return CAIRN_OK;
}
