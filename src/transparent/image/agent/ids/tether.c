/* Records and judges the parent-death signals of a tree's processes (image/tethers.h).
 *
 * The kernel sends that signal when a thread ends, and getppid names only a process. So the thread
 * is looked up in /proc, which lists the children of each. All of this may run in a signal
 * handler. */
#include "transparent/image/agent/parts.h"

#include <dirent.h>
#include <fcntl.h>

#define PATH_BYTES 64

/* The list has ids that are each followed by a space, and can be of any length. */
static bool lists(long fd, int32_t pid)
{
    char text[256] = "";
    int32_t number = 0;

    for (long bytes; (bytes = CAIRN_SYSTEM_CALL(SYS_read, fd, text, sizeof text)) > 0;) {
        for (long i = 0; i < bytes; i++) {
            if (text[i] != ' ') {
                number = (number * 10) + (text[i] - '0');
            } else if (number == pid) {
                return true;
            } else {
                number = 0;
            }
        }
    }
    return false;
}

static bool has_child(long threads, int32_t thread, int32_t pid)
{
    char path[PATH_BYTES];

    memcpy(cairn_agent_digits(path, thread), "/children", sizeof "/children");
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, threads, path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    const bool has = lists(fd, pid);

    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    return has;
}

/* Returns 0 if it is not found. */
static int32_t find_parent_thread(int32_t parent, int32_t pid)
{
    char path[PATH_BYTES];
    struct dirent64 entry = {0};
    int32_t found = 0;
    const long threads = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, cairn_agent_proc_path(path, parent, "/task"),
                                           O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (threads < 0) {
        return 0;
    }
    while (found == 0 && CAIRN_SYSTEM_CALL(SYS_getdents64, threads, &entry, sizeof entry) > 0) {
        const int32_t thread = (int32_t)cairn_agent_number(entry.d_name, 10);

        if (thread > 0 && has_child(threads, thread, pid)) {
            found = thread;
        }
        (void)CAIRN_SYSTEM_CALL(SYS_lseek, threads, entry.d_off, SEEK_SET); /* it has read further ones */
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, threads);
    return found;
}

void cairn_tether_note(int signal)
{
    cairn_tree_control *const control = cairn_self.control;
    const int32_t pid = (int32_t)CAIRN_SYSTEM_CALL(SYS_getpid);
    const int32_t parent = (int32_t)CAIRN_SYSTEM_CALL(SYS_getppid);

    if (control == NULL || signal < 0 || signal >= NSIG) {
        return;
    }
    cairn_tethers_remove(&control->tethers, pid);
    if (signal == 0 || parent == control->keeper) { /* the keeper outlives the tree */
        return;
    }
    const int32_t thread = find_parent_thread(parent, pid);

    /* Without a record, each ordinary end of the parent would roll the job back. */
    if (thread == 0 || !cairn_tethers_add(&control->tethers, pid, thread, signal)) {
        cairn_ids_note_own_signal(signal);
    }
}

/* A thread gives up its memory, and with it this link, before it signals its children. */
static bool has_ended(int32_t thread)
{
    char path[PATH_BYTES];

    (void)cairn_agent_proc_path(path, thread, "/exe");
    return CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, path, &(char){0}, 1) == -ENOENT;
}

void cairn_tether_judge(cairn_tree_control *control, int32_t pid)
{
    const cairn_tether *const tether = cairn_tethers_find(&control->tethers, pid);

    if (tether != NULL && has_ended(tether->parent_thread)) {
        control->sent[pid] |= cairn_sent_bit(tether->signal);
    }
}
