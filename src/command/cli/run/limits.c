#include "command/cli/run/limits.h"

#include "foundation/base/fail.h"
#include "foundation/base/limits.h"
#if CAIRN_HAVE_TRANSPARENT
#include "transparent/image/control.h"
#endif

#include <errno.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define DIR_MAX ((size_t)CAIRN_DIR_BYTES - 32) /* the DIR of a step is below that of its script */

cairn_status run_check_dir_length(const char *dir, size_t extra, const char *option, cairn_error *error)
{
    if (strlen(dir) + extra > DIR_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "the path of the run directory is longer than %zu bytes: give a shorter one with %s", DIR_MAX,
                          option);
    }
    return CAIRN_OK;
}

cairn_status run_check_limits(const cairn_run_options *options, cairn_error *error)
{
    char workdir[CAIRN_PATH_BYTES];

    if (options->kind.has_journal && getcwd(workdir, sizeof workdir) == NULL && errno == ERANGE) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "the path of the working directory is longer than %zu bytes: start from a shorter one",
                          sizeof workdir - 1);
    }
#if CAIRN_HAVE_TRANSPARENT
    struct rlimit limit;

    /* The kernel counts shared memory as a file, and this is the largest that every rank has. */
    if (options->kind.saves_processes && getrlimit(RLIMIT_FSIZE, &limit) == 0 &&
        limit.rlim_max < sizeof(cairn_tree_control)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "the hard limit on file sizes (ulimit -f) must be at least %zu KiB. To limit only the "
                          "program, use ulimit -Sf",
                          (sizeof(cairn_tree_control) + 1023) / 1024);
    }
#endif
    return run_check_dir_length(options->dir, 0, "--dir", error);
}
