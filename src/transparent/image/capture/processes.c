/* Describes the processes of a stopped tree and their threads. */
#include "foundation/os/proc.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/descriptors/sharing.h"

#include <errno.h>
#include <linux/kcmp.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---------------------------------------------------------------- threads */

uint32_t cairn_capture_affinity(cairn_image_capture *capture, pid_t id)
{
    cairn_pack *all = &capture->sections[CAIRN_SECTION_AFFINITIES];
    cairn_image_affinity affinity = {0};
    uint32_t index = 0;

    if (sched_getaffinity(id, sizeof affinity, (cpu_set_t *)(void *)&affinity) != 0 && all->bytes > 0) {
        return 0;
    }
    while (index < all->bytes / sizeof affinity &&
           memcmp(all->data + (index * sizeof affinity), &affinity, sizeof affinity) != 0) {
        index++;
    }
    if (index == all->bytes / sizeof affinity) {
        cairn_pack_bytes(all, &affinity, sizeof affinity);
    }
    return index;
}

static void add_thread(cairn_image_capture *capture, cairn_image_process *process, pid_t id, int32_t library_id)
{
    const pid_t inner = cairn_tree_inner(capture->tree, id);
    const cairn_image_thread thread = {.stable = cairn_id_stable(capture->tree->control, inner),
                                       .previous = inner,
                                       .library = library_id,
                                       .affinity = library_id != 0 ? cairn_capture_affinity(capture, id) : 0};

    cairn_pack_bytes(&capture->sections[CAIRN_SECTION_THREADS], &thread, sizeof thread);
    process->thread_count++;
}

/* Returns 0 if two threads share the resource, 1 if they do not, and -1 if that is unknown. */
static int compare(pid_t a, pid_t b, int resource)
{
    const long result = syscall(SYS_kcmp, a, b, resource, 0, 0);

    return result > 0 ? 1 : (int)result;
}

/* A restore makes threads as pthread_create does, and processes as fork does. */
static cairn_status check_thread(const cairn_image_capture *capture, const cairn_tree_process *member, pid_t id)
{
    const cairn_tree *tree = capture->tree;

    if (id != member->live) {
        return compare(id, member->live, KCMP_FILES) == 1 || compare(id, member->live, KCMP_FS) == 1
                   ? cairn_tree_fail(capture->error, CAIRN_E_STATE, member->pid,
                                     "has a thread with descriptors or a working directory of its own (unshare); "
                                     "let it use a process for that")
                   : CAIRN_OK;
    }
    const cairn_status status = cairn_tree_check_namespaces(tree, member->pid, id, capture->error);
    if (status != CAIRN_OK || member->parent == CAIRN_TREE_NONE) {
        return status;
    }
    const pid_t parent = tree->processes[member->parent].live;
    if (compare(id, parent, KCMP_VM) == 0 || compare(id, parent, KCMP_FILES) == 0 ||
        compare(id, parent, KCMP_FS) == 0) {
        return cairn_tree_fail(capture->error, CAIRN_E_STATE, member->pid,
                               "shares its memory, its descriptors or its working directory with its parent (clone); "
                               "let it use fork or pthread_create");
    }
    return CAIRN_OK;
}

/* /proc lists the main thread first, so it has the process's first slot unless it has exited. */
static cairn_status add_threads(cairn_image_capture *capture, size_t index, cairn_image_process *process,
                                cairn_stopped_process *shown)
{
    cairn_tree *tree = capture->tree;
    cairn_tree_process *member = &tree->processes[index];
    cairn_stopped_thread thread = {0};

    if (member->live != member->pid) {
        process->flags |= CAIRN_PROCESS_MAIN_EXITED;
        add_thread(capture, process, member->pid, 0);
    }
    for (size_t slot = 0; slot < tree->thread_count; slot++) {
        if (!tree->threads[slot].is_listed || tree->threads[slot].process != index) {
            continue;
        }
        if (!cairn_tree_read(tree, index, &thread, tree->control->slots[slot] & ~(uint64_t)CAIRN_SLOT_FLAGS,
                             sizeof thread)) {
            return cairn_capture_fail_reading(capture, index, "memory");
        }
        if (thread.id != tree->threads[slot].inner_id ||
            (process->thread_count == 0 && tree->threads[slot].id != member->pid)) {
            return cairn_tree_fail(capture->error, CAIRN_E_AGAIN, member->pid, "has changed while it was stopped");
        }
        process->thread_pointer = process->thread_pointer != 0 ? process->thread_pointer : thread.thread_pointer;
        add_thread(capture, process, tree->threads[slot].id, thread.library_id);
        const cairn_status status = check_thread(capture, member, tree->threads[slot].id);
        if (status != CAIRN_OK) {
            return status;
        }
    }
    if (!cairn_tree_read(tree, index, shown, thread.process,
                         tree->has_old_agents ? offsetof(cairn_stopped_process, restores)
                                              : offsetof(cairn_stopped_process, guest_table))) {
        return cairn_capture_fail_reading(capture, index, "memory");
    }
    free(member->executable);
    member->executable = strndup(shown->executable, sizeof shown->executable - 1);
    member->is_restored = shown->restores > 0;
    member->frames = shown->frames;
    if (shown->refusal[0] != '\0') {
        return cairn_tree_fail(capture->error, CAIRN_E_STATE, member->pid, "%.*s", (int)sizeof shown->refusal,
                               shown->refusal);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- processes */

/* Most limits are the batch system's, and the next allocation has its own. The program keeps those
 * that it has set itself, and the two on which its layout of memory and descriptors depends. */
static bool read_limits(const cairn_tree *tree, pid_t pid, cairn_image_process *process)
{
    for (unsigned resource = 0; resource < CAIRN_IMAGE_LIMITS; resource++) {
        struct rlimit own;
        struct rlimit given;

        if (prlimit(pid, resource, NULL, &own) != 0 || prlimit(tree->keeper, resource, NULL, &given) != 0) {
            return false;
        }
        process->limits[resource][0] = own.rlim_cur;
        process->limits[resource][1] = own.rlim_max != given.rlim_max ? own.rlim_max : RLIM_INFINITY;
        if (resource == RLIMIT_STACK || resource == RLIMIT_NOFILE || memcmp(&own, &given, sizeof own) != 0) {
            process->own_limits |= 1U << resource;
        }
    }
    return true;
}

static cairn_status read_directory(const cairn_image_capture *capture, size_t index, cairn_image_process *process)
{
    const cairn_tree_process *member = &capture->tree->processes[index];
    char link[CAIRN_PATH_BYTES];
    char inside[CAIRN_PATH_BYTES];
    struct stat open_one;
    struct stat named;

    if (readlink(cairn_proc_path(link, member->live, "cwd"), process->directory, sizeof process->directory - 1) < 0) {
        return cairn_capture_fail_reading(capture, index, "working directory");
    }
    if (stat(link, &open_one) == 0 ? open_one.st_nlink == 0 : errno == ESTALE && cairn_sharing_is_on()) {
        return CAIRN_OK; /* as after `srun rm -r "$PWD"` */
    }
    /* A directory that cannot be reached by its name could not be entered again. */
    const char *const name = member->holder != 0 ? cairn_proc_path(inside, member->holder, "root%s", process->directory)
                                                 : process->directory;

    if (stat(link, &open_one) != 0 || stat(name, &named) != 0 || named.st_ino != open_one.st_ino) {
        return cairn_tree_fail(
            capture->error, CAIRN_E_STATE, member->pid,
            "has a working directory that was removed or cannot be reached: %s; let it change to another",
            process->directory);
    }
    return CAIRN_OK;
}

static cairn_status describe_running(cairn_image_capture *capture, size_t index, cairn_image_process *process)
{
    /* The fields of /proc/PID/stat in the order of struct prctl_mm_map, which has brk too. */
    static const unsigned bounds[CAIRN_IMAGE_BOUNDS] = {26, 27, 45, 46, 47, 0, 28, 48, 49, 50, 51};
    const pid_t live = capture->tree->processes[index].live;
    cairn_stopped_process shown = {0};
    cairn_tree_stat stat;
    size_t bytes = 0;

    cairn_status status = add_threads(capture, index, process, &shown);
    if (status != CAIRN_OK) {
        return status;
    }
    const int failure = shown.has_keys ? cairn_arch_read_keys(live, process->keys) : 0;
    if (failure != 0) {
        return cairn_tree_fail(capture->error, failure == ESRCH ? CAIRN_E_AGAIN : CAIRN_E_STATE,
                               capture->tree->processes[index].pid,
                               "has keys for pointer authentication that ptrace cannot read: %s", strerror(failure));
    }
    char *auxv = cairn_proc_read(live, "auxv", &bytes);
    if (auxv == NULL || !cairn_tree_read_stat(live, &stat) || !read_limits(capture->tree, live, process)) {
        status = cairn_capture_fail_reading(capture, index, "attributes");
        free(auxv);
        return status;
    }
    capture->tree->processes[index].started = stat.fields[CAIRN_STAT_STARTED];
    process->auxv_bytes = bytes <= sizeof process->auxv ? (uint32_t)bytes : 0;
    memcpy(process->auxv, auxv, process->auxv_bytes);
    free(auxv);
    for (size_t i = 0; i < CAIRN_IMAGE_BOUNDS; i++) {
        process->bounds[i] = bounds[i] != 0 ? stat.fields[bounds[i]] : shown.brk;
    }
    process->entry = shown.entry;
    process->first_vdso = shown.first_vdso;
    memcpy(process->vdso_functions, shown.vdso_functions, sizeof shown.vdso_functions);
    status = read_directory(capture, index, process);
    return status == CAIRN_OK ? cairn_capture_mappings(capture, index, process) : status;
}

cairn_status cairn_capture_process(cairn_image_capture *capture, size_t index)
{
    const cairn_tree *tree = capture->tree;
    const cairn_tree_process *member = &tree->processes[index];
    const pid_t group = getpgid(member->pid);

    cairn_tree_judge_tether(tree, member->pid); /* the signal may be pending */
    const uint32_t sent = cairn_tree_control_sent_to(tree->control, cairn_tree_inner(tree, member->pid),
                                                     cairn_proc_inner_group(member->pid));
    cairn_image_process process = {.parent = member->parent,
                                   .group = CAIRN_IMAGE_NONE,
                                   .sent = sent,
                                   .flags = getsid(member->pid) == member->pid ? CAIRN_PROCESS_LEADS_SESSION : 0};
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < tree->process_count; i++) {
        process.group = tree->processes[i].pid == group ? i : process.group;
    }
    if (member->is_zombie) {
        process.flags |= CAIRN_PROCESS_ZOMBIE;
        process.wait_status = member->wait_status;
        add_thread(capture, &process, member->pid, 0);
    } else {
        status = describe_running(capture, index, &process);
    }
    cairn_pack_bytes(&capture->sections[CAIRN_SECTION_PROCESSES], &process, sizeof process);
    return status;
}
