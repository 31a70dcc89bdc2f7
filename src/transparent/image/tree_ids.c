/* The processes of a tree as the owner sees them, and as they see themselves. */
#include "foundation/base/array.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/tree_parts.h"

#include <errno.h>
#include <sys/stat.h>

pid_t cairn_tree_inner(const cairn_tree *tree, pid_t id)
{
    return tree->control->namespace.is_active ? cairn_proc_inner_id(id) : id;
}

bool cairn_tree_has_member(const cairn_tree *tree, pid_t pid)
{
    cairn_tree_stat stat;

    for (; pid > 1 && cairn_tree_read_stat(pid, &stat); pid = (pid_t)stat.fields[CAIRN_STAT_PARENT]) {
        if ((pid_t)stat.fields[CAIRN_STAT_PARENT] == tree->parent) {
            return true;
        }
    }
    return false;
}

/* The kernel's lists of children may skip one while another exits, so a miss is checked against all
 * processes. */
static pid_t find_in_namespace(const cairn_tree *tree, pid_t inner)
{
    size_t count = 0;
    pid_t *pids = cairn_descendants(tree->parent, &count);
    pid_t found = 0;

    for (size_t i = 0; i < count && found == 0; i++) {
        found = cairn_proc_inner_id(pids[i]) == inner ? pids[i] : 0;
    }
    free(pids);
    if (found == 0) {
        CAIRN_PROC_EACH(pid) {
            if (cairn_proc_inner_id(pid) == inner && cairn_tree_has_member(tree, pid)) {
                return pid;
            }
        }
    }
    return found;
}

pid_t cairn_tree_find(const cairn_tree *tree, pid_t known)
{
    if (known <= 0) {
        return 0;
    }
    const pid_t real =
        tree->control->namespace.is_active ? find_in_namespace(tree, known) : cairn_id_real(tree->control, known);
    return cairn_tree_has_member(tree, real) && !cairn_proc_has_ended(real) ? real : 0;
}

/* What cannot be compared counts as equal: the kernel lacks the kind, or a later step names a
 * process that hides its state. A PID namespace that has no process yet has a link that leads
 * nowhere. */
static bool differs(pid_t model, pid_t thread, const char *link)
{
    char path[CAIRN_PATH_BYTES];
    struct stat given;
    struct stat own;

    if (stat(cairn_proc_path(path, model, "%s", link), &given) != 0) {
        return false;
    }
    if (stat(cairn_proc_path(path, thread, "%s", link), &own) != 0) {
        return errno == ENOENT && stat(cairn_proc_path(path, thread, "ns/mnt"), &own) == 0;
    }
    return own.st_dev != given.st_dev || own.st_ino != given.st_ino;
}

cairn_status cairn_tree_check_namespaces(const cairn_tree *tree, pid_t pid, pid_t thread, cairn_error *error)
{
    static const struct {
        const char *link, *name;
        bool is_of_container;
    } kinds[] = {{"ns/mnt", "mount namespace", true},      {"ns/pid_for_children", "PID namespace", false},
                 {"ns/user", "user namespace", true},      {"ns/net", "network namespace", false},
                 {"ns/ipc", "IPC namespace", false},       {"ns/uts", "UTS namespace", false},
                 {"ns/cgroup", "cgroup namespace", false}, {"ns/time_for_children", "time namespace", false},
                 {"root", "root directory", true}};
    const pid_t holder = cairn_container_holder(thread);

    for (size_t i = 0; i < CAIRN_COUNT_OF(kinds); i++) {
        if (differs(holder != 0 && kinds[i].is_of_container ? holder : tree->parent, thread, kinds[i].link)) {
            return cairn_tree_fail(error, CAIRN_E_STATE, pid,
                                   "has a %s of its own, which a restore cannot make again; of containers, those "
                                   "of apptainer, singularity and bwrap are saved",
                                   kinds[i].name);
        }
    }
    return CAIRN_OK;
}
