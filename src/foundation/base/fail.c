#include "foundation/base/fail.h"

#include <errno.h>
#include <string.h>

cairn_status cairn_errno_status(int error_number)
{
    switch (error_number) {
    case ENOSPC:
    case EDQUOT:
        return CAIRN_E_FULL;
    case EACCES:
    case EPERM:
    case EROFS:
        return CAIRN_E_ACCESS;
    case ENOENT:
    case ENOTDIR:
        return CAIRN_E_NOT_FOUND;
    case ENOMEM:
        return CAIRN_E_NOMEM;
    default:
        return CAIRN_E_IO;
    }
}

cairn_status cairn_fail_errno(cairn_error *error, int error_number, const char *path, const char *what)
{
    char text[128];

    return cairn_fail(error, cairn_errno_status(error_number), "%s: %s: %s%s", path, what,
                      strerror_r(error_number, text, sizeof text), error_number == EFBIG ? " (see `ulimit -f`)" : "");
}
