/* Paths as strings. A path that does not fit its buffer is never cut to the name of another file:
 * the call fails, and leaves a name in the buffer that every system call refuses with ENAMETOOLONG.
 * So a caller that opens the path next, and reports that failure, may ignore the result. */
#ifndef CAIRN_OS_PATH_H
#define CAIRN_OS_PATH_H

#include "foundation/base/limits.h"

#include <cairn/status.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

/* Formats like printf. CAIRN_E_INVALID: too long. `error` may be NULL. `path` may be an argument too. */
cairn_status cairn_path_format(char path[static CAIRN_PATH_BYTES], cairn_error *error, const char *format, ...)
    CAIRN_PRINTF(3, 4);
cairn_status cairn_path_vformat(char path[static CAIRN_PATH_BYTES], cairn_error *error, const char *format,
                                va_list arguments) CAIRN_PRINTF(3, 0);
/* Writes "directory/name" and returns `path`, for use as the argument of a system call. */
const char *cairn_path_join(char path[static CAIRN_PATH_BYTES], const char *directory, const char *name);
/* Puts the working directory before a relative path. Links and ".." stay, and the file need not exist. */
cairn_status cairn_path_absolute(char path[static CAIRN_PATH_BYTES], const char *given, cairn_error *error);
/* Writes what comes before the last slash of `of` ("." if there is none), and returns `path`. */
const char *cairn_path_parent(char path[static CAIRN_PATH_BYTES], const char *of);
/* What follows the last slash. */
const char *cairn_path_base(const char *path);
/* Whether `path` is `directory` or lies below it, by their text. */
bool cairn_path_is_within(const char *path, const char *directory);

#endif
