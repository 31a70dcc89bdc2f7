/* Whether a process of a running tree was killed. The kernel closes a dying process's pipes before
 * it tells the parent, so the others can act on the death while no agent knows of it yet. /proc
 * shows the signal earlier than that. */
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "transparent/image/time_limit.h"
#include "transparent/image/tree_parts.h"

#include <sys/wait.h>

#define FLAG_EXITING 0x4 /* PF_EXITING, which a zombie keeps */

/* Returns the signal of which a process dies or has died, or 0. */
static int fatal_signal(pid_t pid)
{
    cairn_tree_stat stat;

    if (!cairn_tree_read_stat(pid, &stat) || (stat.fields[CAIRN_STAT_FLAGS] & FLAG_EXITING) == 0) {
        return 0;
    }
    const int wait_status = (int)stat.fields[CAIRN_STAT_WAIT_STATUS];

    return WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
}

/* Whether a thread of the process has this id in the tree, and has not begun to exit. */
static bool has_running_thread(pid_t pid, pid_t inner)
{
    cairn_dir threads = cairn_proc_threads(pid);
    cairn_tree_stat stat;
    pid_t thread = cairn_proc_next(&threads);

    while (thread > 0 && cairn_proc_inner_id(thread) != inner) {
        thread = cairn_proc_next(&threads);
    }
    cairn_dir_close(&threads);
    return thread > 0 && cairn_tree_read_stat(thread, &stat) && (stat.fields[CAIRN_STAT_FLAGS] & FLAG_EXITING) == 0;
}

void cairn_tree_judge_tether(const cairn_tree *tree, pid_t pid)
{
    const pid_t inner = cairn_tree_inner(tree, pid);
    const cairn_tether *const tether = inner > 0 ? cairn_tethers_find(&tree->control->tethers, inner) : NULL;

    if (tether == NULL) {
        return;
    }
    const pid_t parent = cairn_proc_parent(pid);

    if (parent <= 0 || !has_running_thread(parent, tether->parent_thread)) {
        tree->control->sent[inner] |= cairn_sent_bit(tether->signal);
    }
}

static bool is_kill_of_program(const cairn_tree_control *control, pid_t group, int signal)
{
    return cairn_signal_is_kill(signal) &&
           (cairn_tree_control_sent_to(control, control->program, group) & cairn_sent_bit(signal)) == 0;
}

/* The death of a descendant is recorded, so that the owner takes it. The program and the keepers
 * are no such deaths, since they end the tree. */
static bool ends_tree(const cairn_tree *tree, pid_t pid)
{
    cairn_tree_control *const control = tree->control;
    const int signal = fatal_signal(pid);

    if (signal == 0 || cairn_signal_is_crash(signal)) {
        return false;
    }
    if (pid == tree->keeper || pid == tree->parent) {
        return true;
    }
    const pid_t inner = cairn_tree_inner(tree, pid);
    const pid_t group = cairn_proc_inner_group(pid);

    cairn_note_time_limit(control, pid, inner, signal);
    cairn_tree_judge_tether(tree, pid);
    if (pid == cairn_tree_pid(tree)) {
        return is_kill_of_program(control, group, signal);
    }
    if (inner > 0 && cairn_tree_control_note_death(control, inner, group, signal)) {
        (void)kill(tree->parent, SIGCHLD);
    }
    return false;
}

/* A tree that was restored without its program has no id for it. */
static bool has_reaped_killed_program(const cairn_tree_control *control)
{
    const int wait_status = control->is_program_gone && control->program > 0 ? control->wait_status : 0;

    return WIFSIGNALED(wait_status) && is_kill_of_program(control, 0, WTERMSIG(wait_status));
}

/* The keeper is examined after its descendants, which leave the list when it dies. The record is
 * read last, because a process is in it before it is reaped. */
bool cairn_tree_is_broken(const cairn_tree *tree)
{
    const cairn_tree_control_ring *const deaths = &tree->control->deaths;
    size_t count = 0;
    pid_t *const pids = cairn_descendants(tree->keeper, &count);
    bool is_broken = false;

    for (size_t i = 0; i <= count && !is_broken; i++) {
        is_broken = ends_tree(tree, i < count ? pids[i] : tree->keeper);
    }
    free(pids);
    is_broken = is_broken || has_reaped_killed_program(tree->control);
    for (size_t i = 0; i < CAIRN_CONTROL_RING && !is_broken; i++) {
        const int signal = (int)(deaths->events[i] / CAIRN_ID_LIMIT);

        is_broken = signal != 0 && !cairn_signal_is_crash(signal);
    }
    return is_broken;
}
