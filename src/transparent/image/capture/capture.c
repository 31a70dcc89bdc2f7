/* Makes the image of a stopped tree. Everything but the pages is described first, so that the size
 * is known; the pages are then copied once, straight into the image. */
#include "foundation/base/array.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/host/files.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/origin.h"

#include <errno.h>
#include <limits.h>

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

static cairn_status describe_descriptors(cairn_image_capture *capture, cairn_tree_externals externals)
{
    cairn_tree *tree = capture->tree;
    cairn_descriptors_process *processes = calloc(tree->process_count, sizeof *processes);
    running_processes running = {tree, calloc(tree->process_count, sizeof(size_t))};
    cairn_descriptors_tree described = {
        .processes = processes, .externals = externals, .borrow = borrow, .context = &running};
    const bool has_memory = processes != NULL && running.indexes != NULL;

    for (size_t i = 0; has_memory && i < tree->process_count; i++) {
        if (!tree->processes[i].is_zombie) {
            running.indexes[described.count] = i;
            processes[described.count++].pid = tree->processes[i].live;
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
    if (capture->externals == NULL) {
        return no_memory(capture->error);
    }
    for (const cairn_tree_external *given = externals.items; capture->external_count < externals.count; given++) {
        capture->externals[capture->external_count++] = (cairn_capture_external){cairn_inode_of(given->fd), given->id};
    }
    (void)cairn_capture_affinity(capture, tree->keeper);
    cairn_status status = cairn_kernel_vdso_read(&vdso, capture->error);
    status =
        status == CAIRN_OK ? cairn_mapped_files_begin(&capture->files, tree->files_directory, capture->error) : status;
    status = status == CAIRN_OK ? describe_descriptors(capture, externals) : status;
    status = status == CAIRN_OK ? cairn_ipc_describe(capture) : status;
    for (size_t i = 0; status == CAIRN_OK && i < tree->process_count; i++) {
        status = cairn_capture_process(capture, i);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    cairn_origin_capture(capture, &whole);
    whole.vdso = vdso.digest;
    memcpy(whole.clocks, tree->control->clocks, sizeof whole.clocks);
    cairn_pack_bytes(&capture->sections[CAIRN_SECTION_TREE], &whole, sizeof whole);
    cairn_mapped_files_pack(capture->files, &capture->sections[CAIRN_SECTION_FILES]);
    for (size_t i = 0; i < CAIRN_COUNT_OF(capture->sections); i++) {
        status = cairn_pack_ok(&capture->sections[i]) ? status : no_memory(capture->error);
    }
    return status;
}

/* Returns where the next process's pages go, or NULL. */
static unsigned char *copy_runs(cairn_tree *tree, size_t index, const cairn_image_run *runs, size_t count,
                                unsigned char *into)
{
    struct iovec ranges[IOV_MAX];
    size_t range_count = 0;
    size_t bytes = 0;

    for (size_t i = 0; i < count; i++) {
        if (!runs[i].is_guard) {
            ranges[range_count] = (struct iovec){(void *)runs[i].start, runs[i].end - runs[i].start};
            bytes += ranges[range_count++].iov_len;
        }
        if (range_count == IOV_MAX || i + 1 == count) {
            if (!cairn_tree_read_ranges(tree, index, into, ranges, range_count)) {
                return NULL;
            }
            into += bytes;
            range_count = bytes = 0;
        }
    }
    return into;
}

/* The pages come last. So a process that was killed at any time of the capture is noticed here. */
static cairn_status copy_pages(const cairn_image_capture *capture, const cairn_image *image, unsigned char *into)
{
    const cairn_image_mapping *mapping = image->mappings;
    const cairn_image_run *runs = image->runs;

    for (size_t i = 0; i < image->process_count; i++) {
        size_t count = 0;

        for (uint32_t k = 0; k < image->processes[i].mapping_count; k++) {
            count += mapping++->run_count;
        }
        into = copy_runs(capture->tree, i, runs, count, into);
        if (into == NULL) {
            return cairn_capture_fail_reading(capture, i, "memory");
        }
        runs += count;
    }
    return CAIRN_OK;
}

static cairn_status write_image(const cairn_image_capture *capture, cairn_tree_reserve reserve, void *context)
{
    cairn_image_header header = {.version = CAIRN_IMAGE_VERSION};
    uint64_t offsets[CAIRN_SECTIONS] = {0};
    cairn_image image;
    cairn_error invalid;

    memcpy(header.magic, CAIRN_IMAGE_MAGIC, sizeof header.magic);
    for (size_t i = 0; i < CAIRN_COUNT_OF(capture->sections); i++) {
        header.bytes[i] = capture->sections[i].bytes;
    }
    header.bytes[CAIRN_SECTION_DESCRIPTORS] = cairn_descriptors_bytes(capture->descriptors);
    header.bytes[CAIRN_SECTION_PAGES] = capture->page_bytes;
    const uint64_t bytes = cairn_image_layout(&header, offsets);
    unsigned char *data = bytes > 0 ? reserve(context, bytes) : NULL;
    if (data == NULL) {
        return no_memory(capture->error);
    }
    memcpy(data, &header, sizeof header);
    for (size_t i = 0, end = sizeof header; i < CAIRN_SECTIONS; end = offsets[i] + header.bytes[i], i++) {
        memset(data + end, 0, offsets[i] - end);
        if (capture->sections[i].bytes > 0) {
            memcpy(data + offsets[i], capture->sections[i].data, header.bytes[i]);
        }
    }
    /* What a restore would reject must not become a snapshot. */
    cairn_status status = cairn_image_parse(&image, data, bytes, &invalid);
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOMEM ? no_memory(capture->error)
                                       : cairn_fail(capture->error, CAIRN_E_STATE,
                                                    "the program's image would be unreadable (%s)", invalid.text);
    }
    status = cairn_descriptors_write(capture->descriptors, data + offsets[CAIRN_SECTION_DESCRIPTORS], capture->error);
    status = status == CAIRN_OK ? copy_pages(capture, &image, data + offsets[CAIRN_SECTION_PAGES]) : status;
    cairn_image_release(&image);
    return status;
}

/* A process that is killed meanwhile causes all kinds of errors, of which none is the program's
 * fault. */
static cairn_status blame_death(cairn_tree *tree, cairn_status status, cairn_error *error)
{
    char byte = 0;

    for (size_t slot = 0; slot < tree->thread_count; slot++) {
        const size_t index = tree->threads[slot].process;

        if (tree->threads[slot].is_listed && tree->threads[slot].id == tree->processes[index].live &&
            !cairn_tree_read(tree, index, &byte, tree->control->slots[slot], 1) &&
            (errno == ESRCH || errno == ENOENT)) {
            return index == 0 ? cairn_fail(error, CAIRN_E_PEER, "the program has ended")
                              : cairn_fail(error, CAIRN_E_AGAIN, "a process of the program has been killed");
        }
    }
    return status;
}

cairn_status cairn_tree_capture(cairn_tree *tree, cairn_tree_externals externals, cairn_tree_reserve reserve,
                                void *context, cairn_error *error)
{
    cairn_image_capture capture = {.tree = tree, .error = error, .only_looks = reserve == NULL};

    if (tree->state != CAIRN_TREE_STOPPED) {
        return cairn_fail(error, CAIRN_E_INVALID, "the program has not been stopped");
    }
    cairn_status status = describe(&capture, externals);
    status = status == CAIRN_OK && reserve != NULL ? write_image(&capture, reserve, context) : status;
    if (status == CAIRN_OK && reserve != NULL) {
        cairn_tree_files *older = tree->files;

        tree->files = capture.files;
        tree->holds_locks = cairn_descriptors_hold_locks(capture.descriptors);
        capture.files = older;
    }
    cairn_tree_files_free(capture.files);
    cairn_descriptors_free(capture.descriptors);
    for (size_t i = 0; i < CAIRN_COUNT_OF(capture.sections); i++) {
        free(capture.sections[i].data);
    }
    free(capture.externals);
    free(capture.shares);
    return status == CAIRN_OK ? status : blame_death(tree, status, error);
}
