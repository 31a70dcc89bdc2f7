/* Forks loaders into the shape of the saved tree. In a PID namespace each gets its process's old
 * id. Otherwise it gets one that no old id can be mistaken for, and the agents translate. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/image/restore/parts.h"
#include "transparent/image/system_call.h"
#include "transparent/image/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define PIPE_BYTES  (1 << 20)
#define ANY_SESSION (-1)

static bool has_namespace(const cairn_image_restore *restore)
{
    return restore->tree->control->namespace.is_active;
}

/* The loaders have it as their standard error. -1: there is none. */
static int owners_terminal(const cairn_image_restore *restore)
{
    return cairn_tree_find_external(restore->options->externals, CAIRN_TERMINAL_EXTERNAL);
}

static bool is_program(const cairn_image_restore *restore, size_t index)
{
    return index == 0 && restore->options->gone_status == NULL;
}

static int32_t stable_id(const cairn_image_restore *restore, size_t index)
{
    return restore->image.threads[restore->processes[index].first_thread].stable;
}

/* ---------------------------------------------------------------- loaders */

/* When it executes the loader, the kernel leaves space for a stack of this size above all new
 * mappings. */
static int before_keeper(void *context)
{
    const cairn_image_restore *restore = context;
    const cairn_tree_options *options = restore->options;
    struct rlimit limit;

    if (getrlimit(RLIMIT_STACK, &limit) != 0) {
        return errno;
    }
    for (size_t i = 0; i < restore->image.process_count; i++) {
        const rlim_t wanted = restore->image.processes[i].limits[RLIMIT_STACK][0];

        limit.rlim_cur = wanted > limit.rlim_cur ? wanted : limit.rlim_cur;
    }
    limit.rlim_cur = limit.rlim_cur < limit.rlim_max ? limit.rlim_cur : limit.rlim_max;
    if (setrlimit(RLIMIT_STACK, &limit) != 0) {
        return errno;
    }
    return options->before_exec != NULL ? options->before_exec(options->context) : 0;
}

static void start_first_loader(cairn_image_restore *restore)
{
    cairn_restored_process *first = &restore->first_loader;
    cairn_batch *batch = &restore->batch;
    cairn_tree *tree = restore->tree;
    cairn_tree_options options = *restore->options;
    char loader[CAIRN_PATH_BYTES];
    cairn_order_reply greeting;
    cairn_tree_stat stat;
    int ends[2];

    if (pipe2(batch->pipe, O_CLOEXEC) != 0 || fcntl(batch->pipe[1], F_SETFL, O_NONBLOCK) != 0) {
        batch->status = cairn_fail_errno(batch->error, errno, CAIRN_LOADER_NAME, "cannot be started");
    }
    if (!cairn_batch_connect(batch, ends)) {
        return;
    }
    (void)fcntl(batch->pipe[1], F_SETPIPE_SZ, PIPE_BYTES); /* a smaller pipe is only slower */
    first->socket = ends[0];
    options.before_exec = before_keeper;
    options.context = restore;
    batch->status = cairn_tree_launch(
        tree, &options, (const char *[]){cairn_path_join(loader, options.tools, CAIRN_LOADER_NAME), NULL},
        (const char *[]){NULL}, (const int[]){ends[1], batch->pipe[0], owners_terminal(restore)}, batch->error);
    cairn_close(&ends[1]);
    tree->control->ids[restore->image.thread_count].real = tree->control->keeper;
    if (!cairn_batch_greet(batch, first->socket, &greeting, &first->pid)) {
        return;
    }
    if (!cairn_tree_read_stat(first->pid, &stat)) {
        batch->status = cairn_fail(batch->error, CAIRN_E_PEER, "a process has ended while it was restored");
        return;
    }
    tree->parent = (pid_t)stat.fields[CAIRN_STAT_PARENT];
    cairn_batch_select(batch, first->socket);
    cairn_restore_place_loader(restore);
    cairn_restore_clear(restore, (uint64_t)greeting.result);
    cairn_restore_map_areas(restore);
}

static void end_loader(cairn_batch *batch, cairn_restored_process *loader, int exit_status)
{
    cairn_batch_select(batch, loader->socket);
    CAIRN_BATCH_CALL(batch, "", SYS_exit_group, (uint64_t)exit_status);
    (void)cairn_batch_post(batch);
    cairn_close(&loader->socket);
}

/* When this has been executed, its children have become the keeper's. */
static void dismiss(cairn_batch *batch, const cairn_restored_process *parent, cairn_restored_process *child)
{
    end_loader(batch, child, 0);
    cairn_batch_select(batch, parent->socket);
    CAIRN_BATCH_TRY(batch, SYS_wait4, (uint64_t)child->inner_id);
}

static void choose_next_id(cairn_batch *batch, int32_t id)
{
    cairn_batch_add(batch, "cannot choose a process id", (cairn_order){CAIRN_ORDER_NEXT_ID, 0, {(uint64_t)id}});
}

static bool fork_once(cairn_batch *batch, uint64_t flags, cairn_restored_process *child)
{
    cairn_order_reply greeting = {0};
    int ends[2];

    if (!cairn_batch_connect(batch, ends)) {
        return false;
    }
    child->socket = ends[0];
    (void)cairn_batch_descriptor(batch, ends[1]);
    cairn_batch_add(batch, "cannot create a process", (cairn_order){CAIRN_ORDER_FORK, 0, {flags}});
    (void)cairn_batch_execute(batch);
    cairn_close(&ends[1]);
    const bool ok = cairn_batch_greet(batch, child->socket, &greeting, &child->pid);
    child->inner_id = greeting.pid;
    return ok;
}

/* Makes a loader that the program will know as `stable`, and selects it. */
static bool fork_loader(cairn_image_restore *restore, const cairn_restored_process *parent, uint64_t flags,
                        int32_t stable, cairn_restored_process *child)
{
    cairn_batch *batch = &restore->batch;

    cairn_batch_select(batch, parent->socket);
    if (has_namespace(restore)) {
        choose_next_id(batch, stable);
        if (fork_once(batch, flags, child) && child->inner_id != stable) {
            batch->status = cairn_fail(batch->error, CAIRN_E_MISMATCH, "cannot give a process its id %d", (int)stable);
        }
    } else {
        while (fork_once(batch, flags, child) && cairn_id_is_taken(restore->tree->control, child->inner_id)) {
            dismiss(batch, parent, child);
            (void)cairn_batch_execute(batch);
        }
    }
    child->session = parent->session;
    child->held = parent->held;
    cairn_batch_select(batch, child->socket);
    return batch->status == CAIRN_OK;
}

/* ---------------------------------------------------------------- sessions and groups */

/* The entry of an id in the control block's table, or NULL. */
static cairn_tree_control_id *find_id(cairn_tree_control *control, int32_t stable)
{
    for (uint32_t i = 0; i < control->id_count; i++) {
        if (control->ids[i].stable == stable) {
            return &control->ids[i];
        }
    }
    return NULL;
}

/* Makes a loader that stands for the leader of a group or a session, which has ended. */
static bool fork_leader(cairn_image_restore *restore, const cairn_restored_process *parent, int32_t stable,
                        cairn_restored_process *leader)
{
    cairn_tree_control *control = restore->tree->control;

    if (control->id_count == CAIRN_CONTROL_THREADS || !fork_loader(restore, parent, 0, stable, leader)) {
        return false;
    }
    control->ids[control->id_count++] = (cairn_tree_control_id){.stable = stable, .real = leader->inner_id};
    return true;
}

static bool leads_session(const cairn_image_restore *restore, size_t index)
{
    return (restore->image.processes[index].flags & CAIRN_PROCESS_LEADS_SESSION) != 0;
}

/* Whether a group has this process's id. The process itself may have left it. */
static bool names_group(const cairn_image_restore *restore, size_t index)
{
    bool does = false;

    for (size_t i = 0; i < restore->image.process_count; i++) {
        does |= restore->image.processes[i].group == index;
    }
    return does;
}

/* Sets the session that each process must be forked in. That of a leader matters only if it has a
 * descendant from before it began its own. */
static void find_first_sessions(cairn_image_restore *restore)
{
    for (size_t i = 0; i < restore->image.process_count; i++) {
        const bool is_known = restore->origin.processes != NULL && !leads_session(restore, i);

        restore->processes[i].first_session = is_known ? restore->origin.processes[i].session : ANY_SESSION;
    }
    for (size_t i = restore->image.process_count; i-- > 0;) {
        const uint32_t parent = restore->image.processes[i].parent;
        const int32_t session = restore->processes[i].first_session;

        if (parent != CAIRN_IMAGE_NONE && leads_session(restore, parent) && session != ANY_SESSION &&
            session != stable_id(restore, parent)) {
            restore->processes[parent].first_session = session;
        }
    }
}

/* Only children that are created afterwards inherit a controlling terminal. */
static void take_terminal(cairn_image_restore *restore, size_t index)
{
    const cairn_image_process *processes = restore->image.processes;
    size_t running = 0;

    for (size_t i = 0; i < index; i++) {
        running += (processes[i].flags & CAIRN_PROCESS_ZOMBIE) == 0;
    }
    const int terminal = cairn_descriptors_terminal(restore->descriptors, running);

    if (terminal >= 0 && (processes[index].flags & CAIRN_PROCESS_ZOMBIE) == 0) {
        const uint64_t place = cairn_batch_descriptor(&restore->batch, terminal);

        cairn_batch_add(&restore->batch, "cannot take its terminal", (cairn_order){CAIRN_ORDER_TERMINAL, 0, {place}});
    }
}

static void create_process(cairn_image_restore *restore, size_t index, cairn_restored_process *parent, uint64_t flags);

// NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
static void create_children(cairn_image_restore *restore, size_t index)
{
    for (size_t i = index + 1; i < restore->image.process_count; i++) {
        const int32_t present = restore->processes[index].session;
        const bool is_next = !leads_session(restore, index) || present == stable_id(restore, index) ||
                             present == restore->processes[i].first_session;

        if (restore->image.processes[i].parent == index && restore->processes[i].pid == 0 && is_next) {
            create_process(restore, i, &restore->processes[index], 0);
        }
    }
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
static void create_process(cairn_image_restore *restore, size_t index, cairn_restored_process *parent, uint64_t flags)
{
    const cairn_image_process *saved = &restore->image.processes[index];
    cairn_restored_process *process = &restore->processes[index];
    cairn_tree_control *control = restore->tree->control;
    cairn_batch *batch = &restore->batch;

    cairn_restore_preload(restore, index, parent);
    if (!fork_loader(restore, parent, flags, stable_id(restore, index), process)) {
        return;
    }
    control->ids[process->first_thread].real = process->inner_id;
    control->sent[process->inner_id] = saved->sent & UINT16_MAX;
    if (is_program(restore, index)) {
        control->program = restore->processes[0].inner_id;
        control->namespace.outer_program = restore->tree->program = restore->processes[0].pid;
    }
    if (names_group(restore, index) && !leads_session(restore, index)) {
        CAIRN_BATCH_CALL(batch, "cannot create a process group", SYS_setpgid, 0);
    }
    if (index == 0 && owners_terminal(restore) >= 0) {
        cairn_batch_fill(batch, cairn_restore_scratch(restore), &process->inner_id, sizeof process->inner_id);
        CAIRN_BATCH_TRY(batch, SYS_ioctl, STDERR_FILENO, TIOCSPGRP, cairn_restore_scratch(restore));
    }
    create_children(restore, index);
    if (leads_session(restore, index)) {
        cairn_batch_select(batch, process->socket);
        CAIRN_BATCH_CALL(batch, "cannot create a session", SYS_setsid, 0);
        take_terminal(restore, index);
        process->session = stable_id(restore, index);
        create_children(restore, index);
    }
}

/* A child of the keeper in another session, such as a daemon, gets a parent in that session, which
 * then ends again. */
static void create_orphan(cairn_image_restore *restore, size_t index, int32_t session)
{
    const cairn_restored_process *source = &restore->first_loader;
    cairn_restored_process parent = {.socket = -1};
    cairn_batch *batch = &restore->batch;

    for (size_t i = 0; i < restore->image.process_count; i++) {
        source = restore->processes[i].session == session ? &restore->processes[i] : source;
    }
    if (source->session != session && find_id(restore->tree->control, session) == NULL &&
        fork_leader(restore, source, session, &parent)) {
        CAIRN_BATCH_CALL(batch, "cannot create a session", SYS_setsid, 0);
        parent.session = session;
    } else if (!fork_loader(restore, source, 0, cairn_restore_spare_id(restore), &parent)) {
        cairn_close(&parent.socket);
        return;
    }
    create_process(restore, index, &parent, 0);
    dismiss(batch, source, &parent);
}

static void join_group(cairn_image_restore *restore, size_t index)
{
    const uint32_t leader = restore->image.processes[index].group;
    const int32_t group = leader != CAIRN_IMAGE_NONE          ? stable_id(restore, leader)
                          : restore->origin.processes != NULL ? restore->origin.processes[index].group
                                                              : 0;
    const cairn_restored_process *process = &restore->processes[index];
    const cairn_tree_control_id *known = find_id(restore->tree->control, group);
    cairn_restored_process stand_in = {.socket = -1};
    cairn_batch *batch = &restore->batch;

    if (known != NULL) {
        cairn_batch_select(batch, process->socket);
        CAIRN_BATCH_TRY(batch, SYS_setpgid, 0, (uint64_t)known->real);
    } else if (group != 0 && fork_leader(restore, process, group, &stand_in)) {
        CAIRN_BATCH_TRY(batch, SYS_setpgid, 0);
        cairn_batch_select(batch, process->socket);
        CAIRN_BATCH_TRY(batch, SYS_setpgid, 0, (uint64_t)stand_in.inner_id);
        dismiss(batch, process, &stand_in);
    }
    cairn_close(&stand_in.socket);
    if (batch->status == CAIRN_OK && restore->origin.processes != NULL &&
        restore->origin.processes[index].session != process->session) {
        cairn_restore_warn(restore, "process %d of the program is in another session than in the snapshot",
                           (int)stable_id(restore, index));
    }
}

/* ---------------------------------------------------------------- the tree */

/* A limit of one byte prevents a core dump also where they go to a pipe. */
static void end_zombie(cairn_image_restore *restore, size_t index)
{
    const cairn_image_process *saved = &restore->image.processes[index];
    cairn_restored_process *process = &restore->processes[index];
    cairn_batch *batch = &restore->batch;

    if (WIFSIGNALED(saved->wait_status)) {
        const int signal = WTERMSIG(saved->wait_status);
        const uint64_t scratch = cairn_restore_scratch(restore);
        /* An action, a limit and a mask. A batch system's signal may be pending, and stays so. */
        const uint64_t arguments[] = {0, 0, 0, 0, 1, 1, CAIRN_SIGNAL_BIT(signal)};

        restore->tree->control->sent[process->inner_id] |= cairn_sent_bit(signal);
        cairn_batch_select(batch, process->socket);
        cairn_batch_fill(batch, scratch, arguments, sizeof arguments);
        CAIRN_BATCH_TRY(batch, SYS_setrlimit, RLIMIT_CORE, scratch + sizeof(cairn_kernel_action));
        CAIRN_BATCH_TRY(batch, SYS_rt_sigaction, (uint64_t)signal, scratch, 0, 8);
        CAIRN_BATCH_TRY(batch, SYS_rt_sigprocmask, SIG_UNBLOCK, scratch + (6 * sizeof *arguments), 0, 8);
        (void)cairn_batch_execute(batch);
        (void)kill(process->pid, batch->status == CAIRN_OK ? signal : 0);
    } else {
        end_loader(batch, process, WEXITSTATUS(saved->wait_status));
    }
    cairn_batch_select(batch, restore->processes[saved->parent].socket);
    CAIRN_BATCH_CALL(batch, "cannot wait for a child", SYS_waitid, P_PID, (uint64_t)process->inner_id, 0,
                     WEXITED | WNOWAIT);
}

void cairn_restore_shape(cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;
    cairn_batch *batch = &restore->batch;

    find_first_sessions(restore);
    start_first_loader(restore);
    for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
        if (image->processes[i].parent == CAIRN_IMAGE_NONE &&
            (is_program(restore, i) || restore->processes[i].first_session <= 0)) {
            create_process(restore, i, &restore->first_loader, CLONE_PARENT);
        }
    }
    for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
        if (image->processes[i].parent == CAIRN_IMAGE_NONE && restore->processes[i].pid == 0) {
            create_orphan(restore, i, restore->processes[i].first_session);
        }
    }
    for (int are_leaders = 0; are_leaders < 2; are_leaders++) { /* a group ends with its last member */
        for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
            if (names_group(restore, i) == are_leaders) {
                join_group(restore, i);
            }
        }
    }
    cairn_batch_select(batch, restore->first_loader.socket);
    if (has_namespace(restore)) {
        choose_next_id(batch, restore->tree->control->namespace.first_new_id);
    }
    end_loader(batch, &restore->first_loader, 0);
    for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
        if ((image->processes[i].flags & CAIRN_PROCESS_ZOMBIE) != 0) {
            end_zombie(restore, i);
        }
    }
}
