/* Makes a tree of an image. Everything is checked and opened before a process starts. Then one
 * loader forks into the shape of the tree, each copy gets its memory and descriptors, and its agent
 * does the rest. */
#include "foundation/arch/arch.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/namespace.h"
#include "transparent/image/descriptors/sharing.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/restore/parts.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#define AGENT_SECONDS 60.0

static bool is_zombie(const cairn_image_process *process)
{
    return (process->flags & CAIRN_PROCESS_ZOMBIE) != 0;
}

void cairn_restore_warn(const cairn_image_restore *restore, const char *format, ...)
{
    char text[sizeof(cairn_error)];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    CAIRN_DEBUG(DEBUG_RESTORE, "%s", text);
    if (restore->options->warn != NULL) {
        restore->options->warn(restore->options->context, text);
    }
}

/* ---------------------------------------------------------------- before any process starts */

static cairn_status note_if_unfit(const cairn_tree_options *options, cairn_status status, const cairn_error *error)
{
    if (status == CAIRN_E_MISMATCH && options->note_unfit != NULL) {
        options->note_unfit(options->context, error->text);
    }
    return status;
}

static cairn_status parse(cairn_image_restore *restore, uint64_t bytes, cairn_error *error)
{
    const cairn_status status = cairn_image_parse(&restore->image, restore->reader.source, bytes, error);

    return status == CAIRN_OK ? cairn_restore_read_containers(restore, error)
                              : note_if_unfit(restore->options, status, error);
}

/* How many bits the addresses below `end` have. */
static int address_bits(uint64_t end)
{
    return 64 - __builtin_clzll(end - 1);
}

/* Whether the kernel's address space includes the page before `end`, which may be in use. */
static bool reaches(uint64_t end)
{
    void *const page = mmap((void *)(end - CAIRN_PAGE_BYTES), CAIRN_PAGE_BYTES, PROT_NONE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);

    if (page == MAP_FAILED) {
        return errno != ENOMEM;
    }
    (void)munmap(page, CAIRN_PAGE_BYTES);
    return true;
}

/* CAIRN_USER_END is only the most that a kernel may have. */
static cairn_status check_addresses(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    uint64_t end = CAIRN_USER_END;
    uint64_t needed = 0;

    while (end > UINT32_MAX && !reaches(end)) {
        end = UINT64_C(1) << (address_bits(end) - 1);
    }
    restore->user_end = end;
    for (size_t i = 0; i < image->mapping_count; i++) {
        needed = image->mappings[i].end > needed ? image->mappings[i].end : needed;
    }
    return needed <= end ? CAIRN_OK
                         : cairn_fail(error, CAIRN_E_MISMATCH,
                                      "the program uses addresses of %d bits, and this host's kernel has only %d; "
                                      "resume it on a host with a larger address space",
                                      address_bits(needed), address_bits(end));
}

static cairn_status check_host(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    const cairn_tree_options *options = restore->options;
    cairn_status status = cairn_cpu_check(image->sections[CAIRN_SECTION_CPU], image->bytes[CAIRN_SECTION_CPU],
                                          options->ignores_cpu_features, error);

    status = status == CAIRN_OK ? check_addresses(restore, error) : status;
    if (status == CAIRN_OK && !cairn_tree_is_supported()) {
        status = cairn_fail(error, CAIRN_E_MISMATCH, CAIRN_TREE_UNSUPPORTED);
    }
    if (status == CAIRN_OK) {
        status = cairn_restore_check_bare(restore, error);
    }
    return note_if_unfit(options, status, error);
}

static cairn_status check(cairn_image_restore *restore, bool with_data, cairn_error *error)
{
    const cairn_image *image = &restore->image;

    for (size_t i = 0; i < image->process_count; i++) {
        restore->running_count += !is_zombie(&image->processes[i]);
    }
    cairn_status status = cairn_descriptors_read(&restore->descriptors, image->sections[CAIRN_SECTION_DESCRIPTORS],
                                                 image->bytes[CAIRN_SECTION_DESCRIPTORS],
                                                 image->bytes[CAIRN_SECTION_UNNAMED], restore->running_count, error);
    if (status == CAIRN_OK) {
        cairn_descriptors_set_shared(restore->descriptors, restore->options->files, restore->options->run_journal);
        status = cairn_ipc_read(restore, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_origin_read(&restore->origin, image, error);
    }
    status = status == CAIRN_OK ? check_host(restore, error) : status;
    if (status == CAIRN_OK) {
        status = cairn_mapped_files_open(&restore->files, restore->options->files, image->sections[CAIRN_SECTION_FILES],
                                         image->bytes[CAIRN_SECTION_FILES], with_data, error);
    }
    return status;
}

static cairn_status prepare(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    cairn_tree_control *control = restore->tree->control;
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
            (cairn_tree_control_id){.stable = saved->stable, .previous = saved->previous, .library = saved->library};
    }
    control->ids[image->thread_count] = (cairn_tree_control_id){.stable = image->tree->keeper};
    control->id_count = (uint32_t)image->thread_count + 1;
    control->program = -1;
    memcpy(control->clocks, image->tree->clocks, sizeof control->clocks);
    cairn_restore_request_namespace(restore);
    restore->tree->has_old_agents = restore->origin.processes == NULL;
    restore->tree->control->forbids_guests = restore->tree->has_old_agents;
    cairn_pack_bytes(&restore->tree->first_cpu, image->sections[CAIRN_SECTION_CPU], image->bytes[CAIRN_SECTION_CPU]);
    if (!cairn_pack_ok(&restore->tree->first_cpu)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    restore->has_huge_pages = prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0) == 0;
    restore->mapping = image->mappings;
    restore->run = image->runs;
    cairn_status status = cairn_kernel_vdso_read(&restore->vdso, error);
    restore->has_same_vdso = cairn_digest_equal(restore->vdso.digest, image->tree->vdso);
    status = status == CAIRN_OK ? cairn_ipc_create(restore, error) : status;
    return status == CAIRN_OK ? cairn_restore_open_sources(restore, error) : status;
}

/* ---------------------------------------------------------------- each process */

static void enter_directory(cairn_batch *batch, const char *directory)
{
    char substitute[CAIRN_PATH_BYTES];
    const bool is_removed = cairn_sharing_replace_directory(directory, substitute);
    const char *path = is_removed ? substitute : directory;

    cairn_batch_fill(batch, CAIRN_LOADER_SCRATCH, path, strlen(path) + 1);
    CAIRN_BATCH_CALL(batch, directory, SYS_chdir, CAIRN_LOADER_SCRATCH);
    if (is_removed) {
        (void)cairn_batch_execute(batch);
        (void)rmdir(substitute);
    }
}

/* The loader itself signs nothing, so its keys can change at any time. */
static void set_keys(cairn_batch *batch, pid_t loader, const cairn_image_process *saved)
{
    const int failure = batch->status == CAIRN_OK ? cairn_arch_write_keys(loader, saved->keys) : 0;

    if (failure == ESRCH) {
        batch->status = cairn_fail(batch->error, CAIRN_E_PEER, "a process has ended while it was restored");
    } else if (failure != 0) {
        batch->status = cairn_fail(batch->error, CAIRN_E_MISMATCH,
                                   "the program cannot be restored on this host: ptrace cannot set its keys for "
                                   "pointer authentication: %s",
                                   strerror(failure));
    }
}

static void load_process(cairn_image_restore *restore, size_t index, size_t running_index, const pid_t *pids)
{
    const cairn_image_process *saved = &restore->image.processes[index];
    cairn_restored_process *process = &restore->processes[index];
    cairn_batch *batch = &restore->batch;

    cairn_batch_select(batch, process->socket);
    set_keys(batch, process->pid, saved);
    cairn_restore_join_container(restore, index);
    enter_directory(batch, saved->directory);
    const uint64_t vdso = cairn_restore_memory(restore, index);
    cairn_restore_executable(restore, index);
    cairn_restore_limit(process->pid, RLIMIT_NOFILE, (const uint64_t[]){RLIM_INFINITY, RLIM_INFINITY});
    cairn_batch_add(batch, "", (cairn_order){.kind = CAIRN_ORDER_DESCRIPTORS});
    if (cairn_batch_post(batch)) {
        batch->status =
            cairn_descriptors_send(restore->descriptors, running_index, pids, process->socket, batch->error);
    }
    cairn_batch_add(batch, "cannot set a thread pointer",
                    (cairn_order){CAIRN_ORDER_POINTER, 0, {saved->thread_pointer}});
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
    for (size_t i = 0, running = 0, ended = restore->running_count; i < image->process_count; i++) {
        pids[is_zombie(&image->processes[i]) ? ended++ : running++] = restore->processes[i].pid;
    }
    cairn_restore_seek(restore, CAIRN_SECTION_PAGES);
    cairn_descriptors_set_zombies(restore->descriptors, image->process_count - restore->running_count);
    if (restore->batch.status == CAIRN_OK && restore->tree->control->namespace.is_active) {
        restore->batch.status =
            cairn_descriptors_move(restore->descriptors, restore->tree->parent, pids, restore->batch.error);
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
    const cairn_tree_control *control = restore->tree->control;
    const double deadline = cairn_attended() + AGENT_SECONDS;
    size_t expected = 0; /* one for each thread, and one for each process */

    for (const cairn_image_process *saved = image->processes; saved < image->processes + image->process_count;
         saved++) {
        expected += is_zombie(saved) ? 0 : saved->thread_count + ((saved->flags & CAIRN_PROCESS_MAIN_EXITED) == 0);
    }
    for (uint32_t seen = control->to_owner; control->restored != expected; seen = control->to_owner) {
        bool is_lost = cairn_attended() > deadline;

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

static void warn_of_cpu(const cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;
    const cairn_origin *origin = &restore->origin;
    char lacking[CAIRN_CPU_NAMES_BYTES];

    if (cairn_cpu_lacks(image->sections[CAIRN_SECTION_CPU], image->bytes[CAIRN_SECTION_CPU], lacking)) {
        cairn_restore_warn(restore,
                           "this processor lacks features that the program started with:%s. If it uses one, it gets "
                           "SIGILL",
                           lacking);
    } else if (origin->processes != NULL && cairn_cpu_lacks(origin->cpu, origin->cpu_bytes, lacking)) {
        cairn_restore_warn(restore,
                           "this processor lacks features of the last one:%s. A library that the program first used "
                           "there may get SIGILL",
                           lacking);
    }
}

static void release(cairn_image_restore *restore)
{
    for (size_t i = 0; restore->processes != NULL && i < restore->image.process_count; i++) {
        cairn_close(&restore->processes[i].socket);
        free(restore->processes[i].preloaded.runs);
    }
    for (size_t i = 0; restore->objects != NULL && i < restore->image.object_count; i++) {
        cairn_close(&restore->objects[i]);
    }
    free(restore->reader.buffers);
    free(restore->origin.processes);
    free(restore->processes);
    free(restore->objects);
    free(restore->is_inherited);
    cairn_restore_release_containers(restore);
    cairn_mapped_files_close(&restore->files);
    cairn_descriptors_free(restore->descriptors);
    cairn_image_release(&restore->image);
}

bool cairn_tree_is_foreign(const cairn_byte_source *image, uint64_t bytes)
{
    cairn_image_header header;

    return bytes >= sizeof header && cairn_image_copy(image, 0, sizeof header, &header, NULL) == CAIRN_OK &&
           cairn_image_check_machine(header.machine, NULL) == CAIRN_E_MISMATCH;
}

cairn_status cairn_tree_check(const cairn_tree_options *options, const cairn_byte_source *image, uint64_t bytes,
                              cairn_error *error)
{
    cairn_image_restore restore = {.options = options, .reader.source = image};
    cairn_status status = parse(&restore, bytes, error);

    status = status == CAIRN_OK ? check(&restore, false, error) : status;
    if (status == CAIRN_OK) {
        cairn_sharing_hold(restore.descriptors);
    }
    release(&restore);
    return status;
}

cairn_status cairn_tree_restore(cairn_tree **out, const cairn_tree_options *options, const cairn_byte_source *image,
                                uint64_t bytes, cairn_error *error)
{
    cairn_image_restore restore = {.options = options,
                                   .reader.source = image,
                                   .batch = {.pipe = {-1, -1}, .error = error},
                                   .first_loader.socket = -1};
    cairn_status status = parse(&restore, bytes, error);

    status = status == CAIRN_OK ? cairn_tree_create(&restore.tree, options, error) : status;
    status = status == CAIRN_OK ? cairn_restore_start_containers(&restore, error) : status;
    status = status == CAIRN_OK ? check(&restore, true, error) : status;
    status = status == CAIRN_OK ? prepare(&restore, error) : status;
    cairn_sharing_release();
    if (status == CAIRN_OK) {
        cairn_restore_shape(&restore);
        cairn_restore_confirm_bare(&restore);
        load_processes(&restore);
        status = restore.batch.status == CAIRN_OK ? await_agents(&restore, error) : restore.batch.status;
    }
    status = status == CAIRN_OK ? cairn_ipc_finish(&restore, error) : status;
    if (status == CAIRN_OK) {
        cairn_restore_attributes(&restore);
        cairn_restore_identities(&restore);
        warn_of_cpu(&restore);
        CAIRN_DEBUG(DEBUG_RESTORE,
                    "the program is restored from %llu bytes, with %s; processes: %zu, threads: %zu; the first is "
                    "process %d of this host",
                    (unsigned long long)bytes,
                    restore.tree->control->namespace.is_active ? "its own ids in a PID namespace" : "translated ids",
                    (size_t)restore.image.process_count, (size_t)restore.image.thread_count,
                    (int)restore.processes[0].pid);
        restore.tree->state = CAIRN_TREE_RESTORED;
        *out = restore.tree;
    } else {
        cairn_tree_free(restore.tree);
    }
    cairn_close(&restore.first_loader.socket);
    cairn_close(&restore.batch.pipe[0]);
    cairn_close(&restore.batch.pipe[1]);
    release(&restore);
    return status;
}
