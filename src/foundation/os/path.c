#include "foundation/os/path.h"

#include "foundation/base/fail.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

cairn_status cairn_path_vformat(char path[static CAIRN_PATH_BYTES], cairn_error *error, const char *format,
                                va_list arguments)
{
    char text[CAIRN_PATH_BYTES] = "";
    const int length = vsnprintf(text, sizeof text, format, arguments);

    if (length >= 0 && length < CAIRN_PATH_BYTES) {
        memcpy(path, text, (size_t)length + 1);
        return CAIRN_OK;
    }
    /* One component that is longer than NAME_MAX, and short enough to leave space in a message. */
    memset(path, '.', NAME_MAX + 3);
    path[NAME_MAX + 3] = '\0';
    for (size_t i = 0; i < NAME_MAX && text[i] != '\0'; i++) {
        path[i] = text[i] == '/' ? '|' : text[i];
    }
    errno = ENAMETOOLONG;
    return cairn_fail(error, CAIRN_E_INVALID, "%.100s...: path too long", text);
}

cairn_status cairn_path_format(char path[static CAIRN_PATH_BYTES], cairn_error *error, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    const cairn_status status = cairn_path_vformat(path, error, format, arguments);
    va_end(arguments);
    return status;
}

const char *cairn_path_join(char path[static CAIRN_PATH_BYTES], const char *directory, const char *name)
{
    (void)cairn_path_format(path, NULL, "%s/%s", directory, name);
    return path;
}

cairn_status cairn_path_absolute(char path[static CAIRN_PATH_BYTES], const char *given, cairn_error *error)
{
    char cwd[CAIRN_PATH_BYTES];

    if (given[0] == '/') {
        return cairn_path_format(path, error, "%s", given);
    }
    if (getcwd(cwd, sizeof cwd) == NULL) {
        return cairn_fail_errno(error, errno, given, "find the working directory");
    }
    return cairn_path_format(path, error, "%s/%s", cwd, given);
}

const char *cairn_path_parent(char path[static CAIRN_PATH_BYTES], const char *of)
{
    const char *slash = strrchr(of, '/');

    (void)cairn_path_format(path, NULL, "%.*s", slash == NULL || slash == of ? 1 : (int)(slash - of),
                            slash == NULL ? "." : of);
    return path;
}

const char *cairn_path_base(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash == NULL ? path : slash + 1;
}

bool cairn_path_is_within(const char *path, const char *directory)
{
    const size_t length = strlen(directory);

    return length > 0 && strncmp(path, directory, length) == 0 &&
           (path[length] == '\0' || path[length] == '/' || directory[length - 1] == '/');
}
