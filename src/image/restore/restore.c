/* Makes a tree of an image. Everything is checked and opened before a process starts. Then one
 * loader forks into the shape of the tree, each copy gets its memory and descriptors, and its agent
 * does the rest. */
#include "base/fail.h"
#include "image/host/cpu.h"
#include "image/ipc/ipc.h"
#include "image/restore/parts.h"
#include "image/system_call.h"
#include "os/file.h"
#include "os/path.h"
#include "os/proc.h"
#include "os/time.h"

#include <asm/prctl.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PIPE_BYTES    (1 << 20)
#define AGENT_SECONDS 60.0

static bool is_zombie(const cairn_image_process *process)
{
    return (process->flags & CAIRN_PROCESS_ZOMBIE) != 0;
}

static rlim_t lower(rlim_t a, rlim_t b)
{
    return a < b ? a : b;
}

/* ---------------------------------------------------------------- before any process starts */

static cairn_status check(cairn_image_restore *restore, const void *data, size_t bytes, bool with_data,
                          cairn_error *error)
{
    const cairn_image *image = &restore->image;
    cairn_status status = cairn_image_parse(&restore->image, data, bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < image->process_count; i++) {
        restore->running_count += !is_zombie(&image->processes[i]);
    }
    status = cairn_descriptors_read(&restore->descriptors, image->sections[CAIRN_SECTION_DESCRIPTORS],
                                    image->bytes[CAIRN_SECTION_DESCRIPTORS], restore->running_count, error);
    if (status == CAIRN_OK) {
        status = cairn_ipc_read(restore, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_cpu_check(image->sections[CAIRN_SECTION_CPU], image->bytes[CAIRN_SECTION_CPU], error);
    }
    if (status == CAIRN_OK && !cairn_tree_is_supported()) {
        status = cairn_fail(error, CAIRN_E_MISMATCH, CAIRN_TREE_UNSUPPORTED);
    }
    if (status == CAIRN_OK) {
        status = cairn_files_open(&restore->files, restore->options->files, image->sections[CAIRN_SECTION_FILES],
                                  image->bytes[CAIRN_SECTION_FILES], with_data, error);
    }
    return status;
}

static cairn_status prepare(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    cairn_control *control = restore->tree->control;
    size_t thread = 0;

    restore->processes = calloc(image->process_count, sizeof *restore->processes);
    restore->objects = calloc(image->object_count + 1, sizeof *restore->objects);
    for (size_t i = 0; restore->processes != NULL && i < image->process_count; i++) {
        restore->processes[i] = (cairn_restored_process){.socket = -1, .first_thread = thread};
        thread += image->processes[i].thread_count;
    }
    for (size_t i = 0; restore->objects != NULL && i < image->object_count; i++) {
        restore->objects[i] = -1;
    }
    if (restore->processes == NULL || restore->objects == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    for (size_t i = 0; i < image->thread_count; i++) {
        const cairn_image_thread *saved = &image->threads[i];

        control->ids[i] =
            (cairn_control_id){.stable = saved->stable, .previous = saved->previous, .library = saved->library};
    }
    control->ids[image->thread_count] = (cairn_control_id){.stable = image->tree->keeper};
    control->id_count = (uint32_t)image->thread_count + 1;
    control->program = -1;
    memcpy(control->clocks, image->tree->clocks, sizeof control->clocks);
    restore->mapping = image->mappings;
    restore->run = image->runs;
    restore->pages = image->sections[CAIRN_SECTION_PAGES];
    cairn_status status = cairn_kernel_vdso_read(&restore->vdso, error);
    restore->has_same_vdso = cairn_digest_equal(restore->vdso.digest, image->tree->vdso);
    status = status == CAIRN_OK ? cairn_ipc_create(restore, error) : status;
    return status == CAIRN_OK ? cairn_restore_open_sources(restore, error) : status;
}

/* ---------------------------------------------------------------- the shape of the tree */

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
        const rlim_t wanted = lower(restore->image.processes[i].limits[RLIMIT_STACK][0], limit.rlim_max);

        limit.rlim_cur = wanted > limit.rlim_cur ? wanted : limit.rlim_cur;
    }
    if (setrlimit(RLIMIT_STACK, &limit) != 0) {
        return errno;
    }
    return options->before_exec != NULL ? options->before_exec(options->context) : 0;
}

static void start_first_loader(cairn_image_restore *restore)
{
    cairn_batch *batch = &restore->batch;
    cairn_tree_options options = *restore->options;
    char loader[CAIRN_PATH_BYTES];
    cairn_order_reply greeting;
    int ends[2];

    if (pipe2(batch->pipe, O_CLOEXEC) != 0 || fcntl(batch->pipe[1], F_SETFL, O_NONBLOCK) != 0 ||
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        batch->status = cairn_fail_errno(batch->error, errno, CAIRN_LOADER_NAME, "cannot be started");
        return;
    }
    (void)fcntl(batch->pipe[1], F_SETPIPE_SZ, PIPE_BYTES); /* a smaller pipe is only slower */
    restore->first_loader = ends[0];
    options.before_exec = before_keeper;
    options.context = restore;
    batch->status = cairn_tree_launch(restore->tree, &options,
                                      (const char *[]){cairn_path_join(loader, options.tools, CAIRN_LOADER_NAME), NULL},
                                      (const char *[]){NULL}, (const int[]){ends[1], batch->pipe[0], -1}, batch->error);
    cairn_close(&ends[1]);
    restore->tree->control->ids[restore->image.thread_count].real = restore->tree->keeper;
    if (cairn_batch_greet(batch, restore->first_loader, &greeting)) {
        cairn_batch_select(batch, restore->first_loader);
        cairn_restore_clear(restore, (uint64_t)greeting.result);
    }
}

static void end_loader(cairn_batch *batch, int *socket, int exit_status)
{
    cairn_batch_select(batch, *socket);
    CAIRN_BATCH_CALL(batch, "", SYS_exit_group, (uint64_t)exit_status);
    (void)cairn_batch_post(batch);
    cairn_close(socket);
}

static bool fork_loader(cairn_batch *batch, int parent, bool as_sibling, cairn_restored_process *child)
{
    cairn_order_reply greeting = {0};
    int ends[2];

    cairn_batch_select(batch, parent);
    if (batch->status == CAIRN_OK && socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        batch->status = cairn_fail_errno(batch->error, errno, CAIRN_LOADER_NAME, "cannot be started");
    }
    if (batch->status != CAIRN_OK) {
        return false;
    }
    child->socket = ends[0];
    (void)cairn_batch_descriptor(batch, ends[1]);
    cairn_batch_add(batch, "cannot create a process",
                    (cairn_order){CAIRN_ORDER_FORK, 0, {as_sibling ? CLONE_PARENT : 0}});
    (void)cairn_batch_execute(batch);
    cairn_close(&ends[1]);
    const bool ok = cairn_batch_greet(batch, child->socket, &greeting);
    child->pid = greeting.pid;
    return ok;
}

static void create_process(cairn_image_restore *restore, size_t index)
{
    const cairn_image_process *saved = &restore->image.processes[index];
    const bool is_top = saved->parent == CAIRN_IMAGE_NONE;
    const int parent = is_top ? restore->first_loader : restore->processes[saved->parent].socket;
    cairn_restored_process *process = &restore->processes[index];
    cairn_control *control = restore->tree->control;
    cairn_batch *batch = &restore->batch;

    while (fork_loader(batch, parent, is_top, process) && cairn_id_is_taken(control, process->pid)) {
        end_loader(batch, &process->socket, 0);
        cairn_batch_select(batch, parent);
        CAIRN_BATCH_TRY(batch, SYS_wait4, (uint64_t)process->pid);
    }
    if (batch->status != CAIRN_OK) {
        return;
    }
    control->ids[process->first_thread].real = process->pid;
    control->sent[process->pid] = saved->sent & UINT16_MAX;
    control->program = restore->processes[0].pid;
    cairn_batch_select(batch, process->socket);
    if ((saved->flags & CAIRN_PROCESS_LEADS_SESSION) != 0) {
        CAIRN_BATCH_CALL(batch, "cannot create a session", SYS_setsid, 0);
    } else if (saved->group == index) {
        CAIRN_BATCH_CALL(batch, "cannot create a process group", SYS_setpgid, 0);
    }
}

/* A limit of one byte prevents a core dump also where they go to a pipe. */
static void end_zombie(cairn_image_restore *restore, size_t index)
{
    static const uint64_t arguments[] = {0, 0, 0, 0, 1, 1};
    const cairn_image_process *saved = &restore->image.processes[index];
    cairn_restored_process *process = &restore->processes[index];
    cairn_batch *batch = &restore->batch;

    if (WIFSIGNALED(saved->wait_status)) {
        const int signal = WTERMSIG(saved->wait_status);

        restore->tree->control->sent[process->pid] |= cairn_sent_bit(signal);
        cairn_batch_select(batch, process->socket);
        cairn_batch_fill(batch, CAIRN_LOADER_SCRATCH, arguments, sizeof arguments);
        CAIRN_BATCH_TRY(batch, SYS_setrlimit, RLIMIT_CORE, CAIRN_LOADER_SCRATCH + sizeof(cairn_kernel_action));
        CAIRN_BATCH_TRY(batch, SYS_rt_sigaction, (uint64_t)signal, CAIRN_LOADER_SCRATCH, 0, 8);
        CAIRN_BATCH_TRY(batch, SYS_rt_sigprocmask, SIG_SETMASK, CAIRN_LOADER_SCRATCH, 0, 8);
        (void)cairn_batch_execute(batch);
        (void)kill(process->pid, batch->status == CAIRN_OK ? signal : 0);
    } else {
        end_loader(batch, &process->socket, WEXITSTATUS(saved->wait_status));
    }
    cairn_batch_select(batch, restore->processes[saved->parent].socket);
    CAIRN_BATCH_CALL(batch, "cannot wait for a child", SYS_waitid, P_PID, (uint64_t)process->pid, 0, WEXITED | WNOWAIT);
}

static void create_processes(cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;
    cairn_batch *batch = &restore->batch;

    start_first_loader(restore);
    for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
        create_process(restore, i);
    }
    end_loader(batch, &restore->first_loader, 0);
    for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
        if (image->processes[i].group != CAIRN_IMAGE_NONE) {
            cairn_batch_select(batch, restore->processes[i].socket);
            CAIRN_BATCH_TRY(batch, SYS_setpgid, 0, (uint64_t)restore->processes[image->processes[i].group].pid);
        }
    }
    for (size_t i = 0; i < image->process_count && batch->status == CAIRN_OK; i++) {
        if (is_zombie(&image->processes[i])) {
            end_zombie(restore, i);
        }
    }
}

/* ---------------------------------------------------------------- each process */

static void set_limit(pid_t pid, unsigned resource, const uint64_t wanted[2])
{
    struct rlimit limit;

    if (prlimit(pid, resource, NULL, &limit) == 0) {
        limit.rlim_max = lower(wanted[1], limit.rlim_max);
        limit.rlim_cur = lower(wanted[0], limit.rlim_max);
        (void)prlimit(pid, resource, &limit, NULL);
    }
}

static void load_process(cairn_image_restore *restore, size_t index, size_t running_index, const pid_t *pids)
{
    const cairn_image_process *saved = &restore->image.processes[index];
    cairn_restored_process *process = &restore->processes[index];
    cairn_batch *batch = &restore->batch;

    cairn_batch_select(batch, process->socket);
    cairn_batch_fill(batch, CAIRN_LOADER_SCRATCH, saved->directory, sizeof saved->directory);
    CAIRN_BATCH_CALL(batch, saved->directory, SYS_chdir, CAIRN_LOADER_SCRATCH);
    const uint64_t vdso = cairn_restore_memory(restore, saved);
    set_limit(process->pid, RLIMIT_NOFILE, (const uint64_t[]){RLIM_INFINITY, RLIM_INFINITY});
    cairn_batch_add(batch, "", (cairn_order){.kind = CAIRN_ORDER_DESCRIPTORS});
    if (cairn_batch_post(batch)) {
        batch->status =
            cairn_descriptors_send(restore->descriptors, running_index, pids, process->socket, batch->error);
    }
    CAIRN_BATCH_CALL(batch, "cannot set a thread pointer", SYS_arch_prctl, ARCH_SET_FS, saved->thread_pointer);
    cairn_batch_add(batch, "", (cairn_order){CAIRN_ORDER_ENTER, 0, {saved->entry, vdso, restore->vdso.code_bytes}});
    (void)cairn_batch_post(batch);
}

static void load_processes(cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;
    pid_t *pids = calloc(image->process_count, sizeof *pids);

    if (pids == NULL) {
        restore->batch.status = cairn_fail(restore->batch.error, CAIRN_E_NOMEM, "no memory to restore the program");
        return;
    }
    for (size_t i = 0, running = 0; i < image->process_count; i++) {
        if (!is_zombie(&image->processes[i])) {
            pids[running++] = restore->processes[i].pid;
        }
    }
    for (size_t i = 0, running = 0; i < image->process_count && restore->batch.status == CAIRN_OK; i++) {
        if (!is_zombie(&image->processes[i])) {
            load_process(restore, i, running++, pids);
        }
    }
    free(pids);
}

static cairn_status await_agents(const cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    const cairn_control *control = restore->tree->control;
    const double deadline = cairn_monotonic() + AGENT_SECONDS;
    size_t expected = 0; /* one for each thread, and one for each process */

    for (const cairn_image_process *saved = image->processes; saved < image->processes + image->process_count;
         saved++) {
        expected += is_zombie(saved) ? 0 : saved->thread_count + ((saved->flags & CAIRN_PROCESS_MAIN_EXITED) == 0);
    }
    for (uint32_t seen = control->to_owner; control->restored != expected; seen = control->to_owner) {
        bool is_lost = cairn_monotonic() > deadline;

        cairn_tree_await(restore->tree, seen);
        for (size_t i = 0; seen == control->to_owner && i < image->process_count; i++) {
            is_lost |= !is_zombie(&image->processes[i]) && cairn_proc_has_ended(restore->processes[i].pid);
        }
        if (control->restore_error != 0) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "the program cannot be restored on this host: %.*s: %s",
                              (int)sizeof control->restore_step, control->restore_step,
                              strerror(control->restore_error));
        }
        if (is_lost) {
            return cairn_fail(error, CAIRN_E_PEER, "a process has ended while it was restored");
        }
    }
    return CAIRN_OK;
}

/* A limit or a binding that this host refuses is no reason to give up the program's work. */
static void set_attributes(const cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;
    cairn_image_affinity allowed = {0};
    cairn_image_affinity own;

    for (size_t i = 0; i < image->process_count; i++) {
        for (unsigned resource = 0; resource < CAIRN_IMAGE_LIMITS; resource++) {
            if ((image->processes[i].own_limits >> resource & 1) != 0) {
                set_limit(restore->processes[i].pid, resource, image->processes[i].limits[resource]);
            }
        }
    }
    if (sched_getaffinity(restore->tree->keeper, sizeof allowed, (cpu_set_t *)(void *)&allowed) != 0) {
        return;
    }
    for (size_t i = 0; i < image->thread_count; i++) {
        const pid_t id = restore->tree->control->ids[i].real;

        if (image->threads[i].affinity != 0 && id > 0) {
            cairn_affinity_translate(&image->affinities[image->threads[i].affinity], &image->affinities[0], &allowed,
                                     &own);
            (void)sched_setaffinity(id, sizeof own, (cpu_set_t *)(void *)&own);
        }
    }
}

static void release(cairn_image_restore *restore)
{
    for (size_t i = 0; restore->processes != NULL && i < restore->image.process_count; i++) {
        cairn_close(&restore->processes[i].socket);
    }
    for (size_t i = 0; restore->objects != NULL && i < restore->image.object_count; i++) {
        cairn_close(&restore->objects[i]);
    }
    free(restore->processes);
    free(restore->objects);
    cairn_files_close(&restore->files);
    cairn_descriptors_free(restore->descriptors);
    cairn_image_release(&restore->image);
}

cairn_status cairn_tree_check(const cairn_tree_options *options, const void *image, size_t bytes, cairn_error *error)
{
    cairn_image_restore restore = {.options = options};
    const cairn_status status = check(&restore, image, bytes, false, error);

    release(&restore);
    return status;
}

cairn_status cairn_tree_restore(cairn_tree **out, const cairn_tree_options *options, const void *image, size_t bytes,
                                cairn_error *error)
{
    cairn_image_restore restore = {.options = options, .batch = {.pipe = {-1, -1}, .error = error}, .first_loader = -1};
    cairn_status status = check(&restore, image, bytes, true, error);

    status = status == CAIRN_OK ? cairn_tree_create(&restore.tree, options, error) : status;
    status = status == CAIRN_OK ? prepare(&restore, error) : status;
    if (status == CAIRN_OK) {
        create_processes(&restore);
        load_processes(&restore);
        status = restore.batch.status == CAIRN_OK ? await_agents(&restore, error) : restore.batch.status;
    }
    if (status == CAIRN_OK) {
        set_attributes(&restore);
        restore.tree->state = CAIRN_TREE_RESTORED;
        *out = restore.tree;
    } else {
        cairn_tree_free(restore.tree);
    }
    cairn_close(&restore.first_loader);
    cairn_close(&restore.batch.pipe[0]);
    cairn_close(&restore.batch.pipe[1]);
    release(&restore);
    return status;
}
