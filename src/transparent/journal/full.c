/* Ends the run when a full disk has cost the program a write. Snapshots and the journal take space
 * on DIR's file system, and the journal keeps removed files there, so the write might have
 * succeeded without Cairn. Many programs ignore the error, and would finish with a truncated file.
 *
 * The journal does not see a write's errno, only that it has fallen short (running.c, grants.c). So
 * it tries to allocate some space itself. If that fails too, it halts: no further snapshot commits,
 * and a resume repeats the work since the last one. space.c tries to prevent all this. */
#include "foundation/base/fail.h"
#include "foundation/os/path.h"
#include "foundation/rundir/config.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TRIAL_BYTES ((off_t)1 << 20)
#define CURE                                                                                                           \
    "Snapshots take space there, and so do files that were removed or overwritten since. Free some, and `cairn "       \
    "resume` repeats the work since the last snapshot"
#define CURE_BY_FORCE "The files cannot be rolled back. Free some space; `cairn resume --force` takes them as they are"

/* Returns 0 or an errno. Only a trial finds a quota that statfs hides. */
static int try_space(const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_path_format(path, NULL, "%s/.space-XXXXXX", directory) != CAIRN_OK) {
        return ENAMETOOLONG;
    }
    const int fd = mkostemp(path, O_CLOEXEC);

    if (fd < 0) {
        return errno;
    }
    int failure = posix_fallocate(fd, 0, TRIAL_BYTES);

    if (close(fd) != 0 && failure == 0) {
        failure = errno;
    }
    (void)unlink(path);
    return failure;
}

void jn_check_short_write(cairn_journal *journal, const jn_known *file)
{
    struct stat about;

    if (cairn_journal_has_lost_data(journal)) {
        return;
    }
    if (cairn_config_number(CONFIG_DISK_RESERVE, 1.0) <= 0.0) {
        return; /* the user has turned the care for disk space off */
    }
    if (stat(journal->directory, &about) != 0 || about.st_dev != file->device) {
        return; /* Cairn has not filled that disk */
    }
    const int failure = try_space(journal->directory);
    cairn_error cause;

    if (failure == ENOSPC || failure == EDQUOT) {
        (void)cairn_fail_errno(&cause, failure, file->path, "write");
        /* A *broken* segment was given up, so no undo can reach the last snapshot. */
        jn_halt_for_loss(journal, &cause, journal->writer->is_broken ? CURE_BY_FORCE : CURE);
    }
}

void jn_halt_for_loss(cairn_journal *journal, const cairn_error *cause, const char *cure)
{
    if (!atomic_load(&journal->is_halted)) {
        (void)cairn_fail(&journal->halt, cause->status, "%.300s. %s", cause->text, cure);
    }
    atomic_store(&journal->has_lost_data, true);
    atomic_store(&journal->is_halted, true);
}

bool cairn_journal_has_lost_data(const cairn_journal *journal)
{
    return atomic_load(&journal->has_lost_data);
}
