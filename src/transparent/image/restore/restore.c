/* Turns an image back into a tree of processes, without privileges. This code runs in the
 * companion. Begin at cairn_tree_restore, at the end.
 *
 *   1. The image is checked against this host, and the files that it needs are opened.
 *   2. The keeper starts cairn-loader, a tiny program without libraries that makes system calls
 *      on the companion's orders. It forks until there is a loader for each saved process, with
 *      the right parent (shape.c).
 *   3. Each loader is given its process's memory, at the old addresses, and its descriptors.
 *   4. The loader jumps into the agent, Cairn's preloaded library, which has come back with that
 *      memory. The agent creates the threads (agent/cut.c).
 *
 * Each thread was saved while it waited in the agent's signal handler, so its registers are in a
 * signal frame in the restored memory. After cairn_tree_resume it returns from the handler, and the
 * program continues where the snapshot had interrupted it.
 *
 * Orders to loaders are collected in a batch, which keeps the first error. That is why the
 * functions that give orders return no status. */
#include "foundation/arch/arch.h"
#include "foundation/base/invariant.h"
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
#include <sys/resource.h>
#include <unistd.h>

#define AGENT_SECONDS 60.0 /* for the agents to create all threads */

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

/* Passes a status on. If it blames this host and not the image, the caller is told, since another
 * host may be able to run the program. */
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

    if (status != CAIRN_OK) {
        return note_if_unfit(restore->options, status, error);
    }
    return cairn_restore_read_containers(restore, error);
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

/* Memory must return to its old addresses, but kernels differ in the size of their address space.
 * CAIRN_USER_END is only the most that one may have, so this finds the real end by trying. */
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
    if (needed <= end) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program uses addresses of %d bits, and this host's kernel has only %d; "
                      "resume it on a host with a larger address space",
                      address_bits(needed), address_bits(end));
}

/* Checks that this processor and this kernel can continue the program. */
static cairn_status check_host(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    const cairn_tree_options *options = restore->options;
    const unsigned allowances =
        (options->ignores_cpu_features ? CAIRN_CPU_IGNORES_FEATURES : 0) |
        (cairn_origin_converts(&restore->origin, image->process_count) ? CAIRN_CPU_CONVERTS : 0);
    cairn_status status =
        cairn_cpu_check(image->sections[CAIRN_SECTION_CPU], image->bytes[CAIRN_SECTION_CPU], allowances, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = check_addresses(restore, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (!cairn_tree_is_supported()) {
        return cairn_fail(error, CAIRN_E_MISMATCH, CAIRN_TREE_UNSUPPORTED);
    }
    return cairn_restore_check_bare(restore, error);
}

/* Reads and checks the image's metadata. Without `with_data` it leaves out the program's own mapped
 * files, which may not have been rolled back yet. */
static cairn_status check(cairn_image_restore *restore, bool with_data, cairn_error *error)
{
    const cairn_image *image = &restore->image;

    for (size_t i = 0; i < image->process_count; i++) {
        restore->running_count += !is_zombie(&image->processes[i]);
    }
    cairn_status status = cairn_descriptors_read(&restore->descriptors, image->sections[CAIRN_SECTION_DESCRIPTORS],
                                                 image->bytes[CAIRN_SECTION_DESCRIPTORS],
                                                 image->bytes[CAIRN_SECTION_UNNAMED], restore->running_count, error);
    if (status != CAIRN_OK) {
        return status;
    }
    cairn_descriptors_set_shared(restore->descriptors, restore->options->files, restore->options->run_journal);
    status = cairn_ipc_read(restore, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_origin_read(&restore->origin, image, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = check_host(restore, error);
    if (status != CAIRN_OK) {
        return note_if_unfit(restore->options, status, error);
    }
    return cairn_mapped_files_open(&restore->files, restore->options->files, image->sections[CAIRN_SECTION_FILES],
                                   image->bytes[CAIRN_SECTION_FILES], with_data, error);
}

/* Returns false without memory. Even then, a table that exists is fit for `release`. */
static bool allocate_tables(cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;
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
    return restore->processes != NULL && restore->objects != NULL;
}

/* The control block is memory that the companion shares with the agents. It tells them which ids
 * and clocks the program has seen so far. */
static void fill_control(cairn_tree_control *control, const cairn_image *image)
{
    CAIRN_ASSERT(image->thread_count < CAIRN_CONTROL_THREADS); /* the parser has refused more */
    for (size_t i = 0; i < image->thread_count; i++) {
        const cairn_image_thread *saved = &image->threads[i];

        control->ids[i] =
            (cairn_tree_control_id){.stable = saved->stable, .previous = saved->previous, .library = saved->library};
    }
    control->ids[image->thread_count] = (cairn_tree_control_id){.stable = image->tree->keeper};
    control->id_count = (uint32_t)image->thread_count + 1;
    control->program = -1;
    memcpy(control->clocks, image->tree->clocks, sizeof control->clocks);
}

/* Creates and opens all that the loaders will be given. */
static cairn_status prepare(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;

    if (!allocate_tables(restore)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    fill_control(restore->tree->control, image);
    cairn_restore_request_namespace(restore);
    restore->tree->has_old_agents = restore->origin.processes == NULL;
    restore->tree->control->forbids_guests = restore->tree->has_old_agents;
    cairn_pack_bytes(&restore->tree->first_cpu, image->sections[CAIRN_SECTION_CPU], image->bytes[CAIRN_SECTION_CPU]);
    if (!cairn_pack_ok(&restore->tree->first_cpu)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    cairn_restore_choose_pages(restore);
    restore->mapping = image->mappings;
    restore->run = image->runs;
    cairn_status status = cairn_kernel_vdso_read(&restore->vdso, error);
    restore->has_same_vdso = cairn_digest_equal(restore->vdso.digest, image->tree->vdso);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_ipc_create(restore, error);
    return status == CAIRN_OK ? cairn_restore_open_sources(restore, error) : status;
}

/* ---------------------------------------------------------------- each process */

/* Restores the working directory. If that has been removed, the process enters a substitute, which
 * is then removed too. */
static void enter_directory(cairn_batch *batch, uint64_t scratch, const char *directory)
{
    char substitute[CAIRN_PATH_BYTES];
    const bool is_removed = cairn_sharing_replace_directory(directory, substitute);
    const char *path = is_removed ? substitute : directory;

    cairn_batch_fill(batch, scratch, path, strlen(path) + 1);
    CAIRN_BATCH_CALL(batch, directory, SYS_chdir, scratch);
    if (is_removed) {
        (void)cairn_batch_execute(batch);
        (void)rmdir(substitute);
    }
}

/* On ARM, return addresses on the saved stacks may be signed with the process's keys. The loader
 * itself signs nothing, so its keys can change at any time. */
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

/* Turns one loader into a saved process. The last order makes it jump into the agent. */
static void load_process(cairn_image_restore *restore, size_t index, size_t running_index, const pid_t *pids)
{
    const cairn_image_process *saved = &restore->image.processes[index];
    cairn_restored_process *process = &restore->processes[index];
    cairn_batch *batch = &restore->batch;

    CAIRN_ASSERT(running_index < restore->running_count && pids[running_index] == process->pid);
    cairn_batch_select(batch, process->socket);
    set_keys(batch, process->pid, saved);
    cairn_restore_join_container(restore, index);
    enter_directory(batch, cairn_restore_scratch(restore), saved->directory);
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

/* Loads all processes but the zombies, which have no memory. Descriptors may refer to processes, so
 * they need the new ids: first those of the running processes, and then those of the zombies. */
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

/* Waits until the agents have reported every thread as restored. A process that is killed meanwhile
 * reports nothing, so a wait without news is followed by a look for dead ones. */
static cairn_status await_agents(const cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;
    const cairn_tree_control *control = restore->tree->control;
    const double deadline = cairn_attended() + AGENT_SECONDS;
    size_t expected = 0; /* one for each thread, and for each process whose main thread lives */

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

/* ---------------------------------------------------------------- the whole restore */

/* Libraries choose their instructions once, for the processor that they find at first. This warns
 * of missing features for which check_host has not refused the image. */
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

/* Step 1. No process of the program exists before this has succeeded. */
static cairn_status open_image(cairn_image_restore *restore, uint64_t bytes, cairn_error *error)
{
    cairn_status status = parse(restore, bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_tree_create(&restore->tree, restore->options, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_restore_start_containers(restore, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = check(restore, true /* with_data */, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return prepare(restore, error);
}

/* Steps 2 to 4. */
static cairn_status create_processes(cairn_image_restore *restore, cairn_error *error)
{
    cairn_restore_shape(restore);
    cairn_restore_confirm_bare(restore);
    load_processes(restore);
    if (restore->batch.status != CAIRN_OK) {
        return restore->batch.status;
    }
    cairn_status status = await_agents(restore, error);

    if (status == CAIRN_OK) {
        status = cairn_restore_check_parents(restore, error);
    }
    return status == CAIRN_OK ? cairn_ipc_finish(restore, error) : status;
}

/* Sets what needs all threads to exist, such as their limits and affinities. */
static void finish(cairn_image_restore *restore, uint64_t bytes)
{
    const char *const forced = cairn_mapped_files_find_forced(&restore->files);

    if (forced != NULL) {
        cairn_restore_warn(restore,
                           "%s, which the program has mapped, has changed; as --force demands, it reads on in the new "
                           "contents, so its results may be wrong",
                           forced);
    }
    cairn_restore_attributes(restore);
    cairn_restore_identities(restore);
    warn_of_cpu(restore);
    CAIRN_DEBUG(DEBUG_RESTORE,
                "the program is restored from %llu bytes, with %s; processes: %zu, threads: %zu; the first is "
                "process %d of this host",
                (unsigned long long)bytes,
                restore->tree->control->namespace.is_active ? "its own ids in a PID namespace" : "translated ids",
                (size_t)restore->image.process_count, (size_t)restore->image.thread_count,
                (int)restore->processes[0].pid);
    restore->tree->state = CAIRN_TREE_RESTORED;
}

/* Frees what only the restore has needed, however far it has got. */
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

    if (status == CAIRN_OK) {
        status = check(&restore, false /* with_data */, error);
    }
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
    cairn_status status = open_image(&restore, bytes, error);

    cairn_sharing_release(); /* of the files that cairn_tree_check has held open until now */
    if (status == CAIRN_OK) {
        status = create_processes(&restore, error);
    }
    if (status == CAIRN_OK) {
        finish(&restore, bytes);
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
