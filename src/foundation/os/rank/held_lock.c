#include "foundation/os/rank/held_lock.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

static const char *skip_words(const char *at, int count)
{
    for (; count > 0; count--) {
        at += strcspn(at, " \t\n");
        at += strspn(at, " \t");
    }
    return at;
}

/* A line is "lock: 1: POSIX  ADVISORY  WRITE 77 08:01:1234 0 EOF". */
bool cairn_held_lock_next(const char **info, cairn_held_lock *lock)
{
    const char *const line = *info == NULL ? NULL : strstr(*info, "\nlock:");

    if (line == NULL) {
        return false;
    }
    *info = line + 1;
    const char *const kind = skip_words(*info, 2);
    const int64_t first = cairn_leading_i64(skip_words(kind, 5), 0);

    lock->range = (struct flock){.l_type = cairn_starts_with(skip_words(kind, 2), "WRITE") ? F_WRLCK : F_RDLCK,
                                 .l_start = first,
                                 .l_len = cairn_leading_i64(skip_words(kind, 6), first - 1) + 1 - first};
    lock->command = cairn_starts_with(kind, "POSIX ")    ? F_SETLK
                    : cairn_starts_with(kind, "OFDLCK ") ? F_OFD_SETLK
                    : cairn_starts_with(kind, "FLOCK ")  ? CAIRN_HELD_FLOCK
                                                         : CAIRN_HELD_LEASE;
    return true;
}
