/* Errors of system calls as a cairn_status. */
#ifndef CAIRN_BASE_FAIL_H
#define CAIRN_BASE_FAIL_H

#include <cairn/status.h>

/* ENOSPC, EDQUOT: FULL. EACCES, EPERM, EROFS: ACCESS. ENOENT, ENOTDIR: NOT_FOUND. ENOMEM: NOMEM.
 * All others: IO. */
cairn_status cairn_errno_status(int error_number);
/* Fails with the status of `error_number` and the text "path: what: strerror". */
cairn_status cairn_fail_errno(cairn_error *error, int error_number, const char *path, const char *what);

#endif
