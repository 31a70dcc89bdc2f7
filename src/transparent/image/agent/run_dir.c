/* Without Cairn, a program that lists its working directory would find no DIR there, and `rm -r *`
 * would not reach it. So the agent leaves the entry that leads to DIR out of listings, if it has
 * one of Cairn's default names. This file recognises that *hidden entry*.
 *
 * A script's control block names DIR. Otherwise DIR follows from the path of the journal, which is
 * DIR/transparent/RUN/journal, or DIR/steps/NUMBER/transparent/RUN/journal in a step, whose number
 * is padded with zeros. A restore may change that path. */
#include "transparent/image/agent/run_dir.h"

#include "transparent/image/agent/parts.h"

#include <string.h>

#define JOBS_NAME  ".cairn" /* holds the DIRs of `cairn sbatch`, perhaps with "-USER" */
#define RUN_PREFIX "cairn-"

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Removes the last `count` names of a path, if they start with `start`. */
static bool remove_names(char *path, int count, const char *start)
{
    char *at = path + strlen(path);

    for (int i = 0; i < count && at != NULL; i++) {
        at = memrchr(path, '/', (size_t)(at - path));
    }
    if (at == NULL || !starts_with(at, start)) {
        return false;
    }
    *at = '\0';
    return true;
}

bool cairn_run_dir_path(char path[static PATH_MAX])
{
    const cairn_tree_control *const control = cairn_self.control;

    if (control->script.dir[0] != '\0') {
        (void)stpcpy(path, control->script.dir);
        return true;
    }
    (void)stpcpy(path, control->kept_links.directory);
    if (!remove_names(path, 3, "/transparent/")) {
        return false;
    }
    (void)remove_names(path, 2, "/steps/0");
    return true;
}

/* Returns the name of the hidden entry within `path`, or NULL. A `cairn stop` or `cairn snapshot`
 * that a rank calls has to find DIR. */
static const char *find_entry(char path[static PATH_MAX], struct stat *parent)
{
    if (!cairn_run_dir_path(path) ||
        (cairn_self.control->script.dir[0] == '\0' && strcmp(program_invocation_short_name, "cairn") == 0)) {
        return NULL;
    }
    const char *start = RUN_PREFIX;

    for (char *slash; (slash = strrchr(path, '/')) != NULL; start = JOBS_NAME) {
        *slash = '\0';
        if (starts_with(slash + 1, start)) {
            return CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, slash == path ? "/" : path, parent, 0) == 0 ? slash + 1
                                                                                                           : NULL;
        }
    }
    return NULL;
}

/* The parent's numbers hold until the next restore. */
static _Atomic uint64_t parent_device, parent_inode;
static _Atomic uint32_t parent_known_until;

/* This and is_entry are not inlined, so that most calls need little stack. */
__attribute__((noinline)) static void find_parent(void)
{
    char path[PATH_MAX];
    struct stat parent = {0};

    cairn_agent_defer();
    (void)find_entry(path, &parent);
    parent_device = parent.st_dev;
    parent_inode = parent.st_ino;
    parent_known_until = cairn_self.restores + 1;
    cairn_agent_allow();
}

bool cairn_run_dir_is_hidden_in(const struct stat *directory)
{
    if (parent_known_until <= cairn_self.restores) {
        find_parent();
    }
    return directory->st_ino == parent_inode && directory->st_dev == parent_device;
}

__attribute__((noinline)) static bool is_entry(int base, const char *path, const char *name)
{
    char own_path[PATH_MAX];
    struct stat parent = {0};
    struct stat listed = {0};

    cairn_agent_defer();
    const char *const own = find_entry(own_path, &parent);
    const bool has_name =
        own != NULL && strcmp(own, name) == 0 && CAIRN_SYSTEM_CALL(SYS_newfstatat, base, path, &listed, 0) == 0;
    cairn_agent_allow();
    return has_name && listed.st_dev == parent.st_dev && listed.st_ino == parent.st_ino;
}

bool cairn_run_dir_is_hidden_as(int base, const char *path, const char *name)
{
    return (starts_with(name, RUN_PREFIX) || starts_with(name, JOBS_NAME)) && is_entry(base, path, name);
}
