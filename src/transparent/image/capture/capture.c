/* Describes a stopped tree: all of its image but the bulk, of which it notes where it lies. */
#include "foundation/base/array.h"
#include "foundation/os/proc.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/descriptors/packaged.h"
#include "transparent/image/host/files.h"
#include "transparent/image/host/limit.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/origin.h"

#include <errno.h>
#include <fcntl.h>

static cairn_status no_memory(cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the image of the program");
}

/* The section of descriptors counts only the processes that run. */
typedef struct running_processes {
    cairn_tree *tree;
    size_t *indexes;
} running_processes;

static int borrow(void *context, size_t process, int number)
{
    const running_processes *running = context;

    return cairn_tree_borrow(running->tree, running->indexes[process], number);
}

static pid_t known_id(void *context, size_t process)
{
    const running_processes *running = context;
    const cairn_tree *tree = running->tree;

    return cairn_id_stable(tree->control, cairn_proc_inner_id(tree->processes[running->indexes[process]].pid));
}

static cairn_status describe_descriptors(cairn_image_capture *capture, cairn_tree_externals externals)
{
    cairn_tree *tree = capture->tree;
    cairn_descriptors_process *processes = calloc(tree->process_count, sizeof *processes);
    running_processes running = {tree, calloc(tree->process_count, sizeof(size_t))};
    cairn_descriptors_tree described = {.processes = processes,
                                        .externals = externals,
                                        .borrow = borrow,
                                        .known_id = known_id,
                                        .context = &running,
                                        .addresses = &tree->control->addresses};
    const bool has_memory = processes != NULL && running.indexes != NULL;

    for (size_t i = 0; has_memory && i < tree->process_count; i++) {
        if (!tree->processes[i].is_zombie) {
            running.indexes[described.count] = i;
            processes[described.count++] =
                (cairn_descriptors_process){tree->processes[i].live, capture->guests[i].descriptors,
                                            capture->guests[i].descriptor_count, tree->processes[i].holder};
        }
    }
    for (size_t i = 0; has_memory && i < tree->process_count; i++) {
        if (tree->processes[i].is_zombie) {
            processes[described.count + described.zombie_count++].pid = tree->processes[i].pid;
        }
    }
    const cairn_status status = has_memory
                                    ? cairn_descriptors_describe(&capture->descriptors, &described, capture->error)
                                    : no_memory(capture->error);
    free(processes);
    free(running.indexes);
    return status;
}

static cairn_status describe(cairn_image_capture *capture, cairn_tree_externals externals)
{
    cairn_tree *tree = capture->tree;
    cairn_image_tree whole = {0};
    cairn_kernel_vdso vdso;

    capture->control = cairn_inode_of(tree->control_fd);
    capture->externals = calloc(externals.count + 1, sizeof *capture->externals);
    capture->guests = calloc(tree->process_count, sizeof *capture->guests);
    if (capture->externals == NULL || capture->guests == NULL) {
        return no_memory(capture->error);
    }
    for (const cairn_tree_external *given = externals.items; capture->external_count < externals.count; given++) {
        capture->externals[capture->external_count++] = (cairn_capture_external){cairn_inode_of(given->fd), given->id};
    }
    cairn_capture_find_holders(tree);
    if (cairn_capture_check_containers(tree, capture->error) != CAIRN_OK) {
        return CAIRN_E_STATE;
    }
    (void)cairn_capture_affinity(capture, tree->keeper);
    cairn_status status = cairn_kernel_vdso_read(&vdso, capture->error);
    status =
        status == CAIRN_OK ? cairn_mapped_files_begin(&capture->files, tree->files_directory, capture->error) : status;
    for (size_t i = 0; status == CAIRN_OK && i < tree->process_count; i++) {
        status = cairn_capture_find_guest(capture, i);
    }
    status = status == CAIRN_OK ? describe_descriptors(capture, externals) : status;
    status = status == CAIRN_OK ? cairn_ipc_describe(capture) : status;
    for (size_t i = 0; status == CAIRN_OK && i < tree->process_count; i++) {
        status = cairn_capture_process(capture, i);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_descriptors_add_packaged(capture->descriptors, capture->files, capture->error);
    if (status != CAIRN_OK) {
        return status;
    }
    cairn_origin_capture(capture, &whole);
    whole.vdso = vdso.digest;
    memcpy(whole.clocks, tree->control->clocks, sizeof whole.clocks);
    cairn_pack_bytes(&capture->sections[CAIRN_SECTION_TREE], &whole, sizeof whole);
    status = cairn_capture_containers(capture);
    cairn_mapped_files_pack(capture->files, &capture->sections[CAIRN_SECTION_FILES]);
    for (size_t i = 0; i < CAIRN_COUNT_OF(capture->sections); i++) {
        status = cairn_pack_ok(&capture->sections[i]) ? status : no_memory(capture->error);
    }
    return status == CAIRN_OK && !capture->only_looks ? cairn_capture_place_pages(capture) : status;
}

/* The tree keeps the files open, because the other descriptors are closed before it resumes. */
static cairn_status list_unnamed(cairn_image_capture *capture)
{
    cairn_tree *tree = capture->tree;
    cairn_unpack extents;
    int fd = -1;

    for (uint32_t next = 0; cairn_descriptors_next_unnamed(capture->descriptors, &next, &fd, &extents);) {
        const uint32_t index = (uint32_t)tree->unnamed_count;

        if (CAIRN_APPEND(tree->unnamed, tree->unnamed_count, tree->unnamed_capacity) == NULL) {
            return no_memory(capture->error);
        }
        if ((tree->unnamed[index] = fcntl(fd, F_DUPFD_CLOEXEC, 0)) < 0) {
            return cairn_fail(capture->error, CAIRN_E_STATE, "a deleted file of the program cannot be saved: %s",
                              strerror(errno));
        }
        while (cairn_unpack_left(&extents) > 0) {
            const uint64_t offset = cairn_unpack_u64(&extents);
            const uint64_t bytes = cairn_unpack_u64(&extents);

            cairn_capture_piece(capture, CAIRN_SECTION_UNNAMED, CAIRN_ORIGIN_UNNAMED, index, offset, bytes);
            cairn_capture_piece(capture, CAIRN_SECTION_UNNAMED, CAIRN_ORIGIN_PADDING, 0, 0,
                                cairn_whole_pages(bytes) - bytes);
        }
    }
    return CAIRN_OK;
}

static cairn_status make_image(cairn_image_capture *capture, cairn_tree_image **out)
{
    cairn_status status = list_unnamed(capture);
    cairn_image parsed;
    cairn_error invalid;

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_descriptors_pack(capture->descriptors, &capture->sections[CAIRN_SECTION_DESCRIPTORS]);
    *out = cairn_capture_image(capture);
    if (*out == NULL) {
        return no_memory(capture->error);
    }
    /* What a restore would reject must not become a snapshot. */
    const cairn_byte_source source = cairn_tree_image_source(*out);
    status = cairn_image_parse(&parsed, &source, (*out)->bytes, &invalid);
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOMEM ? no_memory(capture->error)
                                       : cairn_fail(capture->error, CAIRN_E_STATE,
                                                    "the program's image would be unreadable (%s)", invalid.text);
    }
    cairn_image_release(&parsed);
    return CAIRN_OK;
}

/* A process that is killed meanwhile causes all kinds of errors, of which none is the program's
 * fault. Older kernels deny access to a process that has no memory any more. */
static cairn_status blame_death(cairn_tree *tree, cairn_status status, cairn_error *error)
{
    char byte = 0;

    for (size_t slot = 0; slot < tree->thread_count; slot++) {
        const size_t index = tree->threads[slot].process;

        if (tree->threads[slot].is_listed && tree->threads[slot].id == tree->processes[index].live &&
            !cairn_tree_read(tree, index, &byte, tree->control->slots[slot], 1) &&
            (errno == ESRCH || errno == ENOENT || cairn_proc_has_ended(tree->processes[index].pid))) {
            return cairn_capture_fail_death(index, error);
        }
    }
    return status;
}

static void release(cairn_image_capture *capture)
{
    cairn_tree_files_free(capture->files);
    cairn_descriptors_free(capture->descriptors);
    for (size_t i = 0; i < CAIRN_COUNT_OF(capture->sections); i++) {
        free(capture->sections[i].data);
    }
    cairn_capture_free_guests(capture);
    free(capture->externals);
    free(capture->shares);
}

cairn_status cairn_tree_capture(cairn_tree *tree, cairn_tree_externals externals, cairn_tree_image **out,
                                cairn_error *error)
{
    cairn_image_capture capture = {.tree = tree, .error = error, .only_looks = out == NULL};
    cairn_tree_image *image = NULL;

    if (tree->state != CAIRN_TREE_STOPPED) {
        return cairn_fail(error, CAIRN_E_INVALID, "the program has not been stopped");
    }
    if (out != NULL) {
        cairn_tree_revoke_image(tree);
        tree->earlier_limit = cairn_open_limit_raise(); /* the image needs a descriptor for each process and file */
    }
    cairn_tree_lock(); /* after a look, an earlier image is still read */
    cairn_status status = describe(&capture, externals);
    status = status == CAIRN_OK ? CAIRN_OK : blame_death(tree, status, error);
    cairn_tree_unlock();
    status = status == CAIRN_OK && out != NULL ? make_image(&capture, &image) : status;
    if (status == CAIRN_OK && image != NULL) {
        cairn_tree_files *older = tree->files;

        tree->files = capture.files;
        tree->holds_locks = cairn_descriptors_hold_locks(capture.descriptors);
        capture.files = older;
        tree->image_link = &image->tree;
        image->tree = tree;
        *out = image;
    } else {
        cairn_tree_image_free(image);
    }
    release(&capture);
    return status;
}
