/* Walks from a process up through its ancestors, and compares the environment with which each began
 * (members.h). The same DIR may have several paths, as in the mount view of a moved run, so it is
 * recognised by its inode as well as by its path. */
#include "foundation/rundir/members.h"

#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/step.h"

#include <stdlib.h>
#include <sys/stat.h>

/* `value` is the CAIRN_DIR of the process. A relative one begins in that process's directory. */
static cairn_membership compare_dirs(pid_t pid, const char *value, const char *dir)
{
    char in_cwd[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];
    char of_script[CAIRN_PATH_BYTES];
    struct stat own;
    struct stat its;

    if (value[0] == '\0') {
        return CAIRN_IN_OTHER_RUN;
    }
    const bool is_relative = value[0] != '/';
    const char *const named = is_relative ? cairn_proc_path(in_cwd, pid, "cwd/%s", value) : value;
    const bool is_resolved = realpath(named, real) != NULL;

    if (is_resolved && cairn_path_is_within(real, dir)) {
        return CAIRN_IN_THIS_RUN;
    }
    const bool is_step = is_resolved && cairn_step_split(real, of_script, &(uint64_t){0});

    if (stat(dir, &own) != 0 || stat(is_step ? of_script : named, &its) != 0) {
        return CAIRN_IN_UNKNOWN_RUN;
    }
    return own.st_dev == its.st_dev && own.st_ino == its.st_ino ? CAIRN_IN_THIS_RUN : CAIRN_IN_OTHER_RUN;
}

static cairn_membership judge_environment(pid_t pid, cairn_members members)
{
    char value[CAIRN_PATH_BYTES];
    const bool needs_run = members.needs_run || members.run != NULL;

    if (needs_run && !cairn_proc_has_env(pid, cairn_config_name(CONFIG_RUN), members.run)) {
        return CAIRN_IN_NO_RUN;
    }
    if (members.dir == NULL) {
        return CAIRN_IN_THIS_RUN;
    }
    if (!cairn_proc_getenv(pid, cairn_config_name(CONFIG_DIR), value, sizeof value)) {
        return CAIRN_IN_NO_RUN;
    }
    return compare_dirs(pid, value, members.dir);
}

/* Of the first four answers, the last in their order that any ancestor gives is the result. */
cairn_membership cairn_membership_of(pid_t pid, cairn_members members)
{
    cairn_membership best = CAIRN_IN_NO_RUN;

    for (; pid > 0 && best != CAIRN_IN_THIS_RUN; pid = cairn_proc_parent(pid)) {
        const cairn_membership found = judge_environment(pid, members);

        best = found > best ? found : best;
    }
    return pid < 0 && best == CAIRN_IN_NO_RUN ? CAIRN_OUT_OF_SIGHT : best;
}
