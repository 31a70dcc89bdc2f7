/* Opens what mappings refer to, and gives a loader one mapping without its pages. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/inexact.h"
#include "transparent/image/descriptors/packaged.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/restore/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define MAPPING_DROPPABLE 0x08 /* MAP_DROPPABLE of Linux 6.11 */

int cairn_restore_source(const cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    switch (mapping->kind) {
    case CAIRN_MAPPING_FILE:
    case CAIRN_MAPPING_SHARED_FILE:
        return mapping->source < restore->files.count ? restore->files.fds[mapping->source] : -1;
    case CAIRN_MAPPING_OBJECT:
        return restore->objects[mapping->source];
    case CAIRN_MAPPING_UNNAMED:
    case CAIRN_MAPPING_PRIVATE_UNNAMED:
        return cairn_descriptors_unnamed(restore->descriptors, (uint32_t)mapping->source);
    case CAIRN_MAPPING_EXTERNAL:
        return cairn_tree_find_external(restore->options->externals, mapping->source);
    case CAIRN_MAPPING_CONTROL:
        return restore->tree->control_fd;
    default:
        return -1;
    }
}

cairn_status cairn_restore_open_sources(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;

    for (size_t i = 0; i < image->object_count; i++) {
        restore->objects[i] = memfd_create("cairn-shared", MFD_CLOEXEC);
        if (restore->objects[i] < 0 || ftruncate(restore->objects[i], (off_t)image->objects[i]) != 0) {
            return cairn_fail_errno(error, errno, "the program's shared memory", "cannot be created");
        }
    }
    cairn_restore_seek(restore, CAIRN_SECTION_UNNAMED);
    cairn_descriptors_set_packaged(restore->descriptors, &restore->files);
    const cairn_status status =
        cairn_descriptors_open(restore->descriptors, restore->options->externals, &restore->reader, error);
    cairn_descriptors_addresses(restore->descriptors, &restore->tree->control->addresses);
    for (size_t kind = 0; status == CAIRN_OK && kind < CAIRN_DESCRIPTORS_WARNINGS; kind++) {
        const char *text = cairn_descriptors_warning(restore->descriptors, kind);

        if (text[0] == '\0') {
            continue;
        }
        if (kind == CAIRN_DESCRIPTORS_DIRECTORY_POSITION || kind == CAIRN_DESCRIPTORS_EARLY_CLOSE) {
            cairn_inexact_record(&(cairn_inexact){.dir = cairn_config_text(CONFIG_DIR),
                                                  .warn = restore->options->warn,
                                                  .context = restore->options->context},
                                 "%s", text);
        } else {
            cairn_restore_warn(restore, "%s", text);
        }
    }
    for (size_t i = 0; status == CAIRN_OK && i < image->mapping_count; i++) {
        const cairn_image_mapping *mapping = &image->mappings[i];

        if (mapping->kind >= CAIRN_MAPPING_FILE && mapping->kind != CAIRN_MAPPING_SYSTEM_V &&
            cairn_restore_source(restore, mapping) < 0) {
            return mapping->kind == CAIRN_MAPPING_EXTERNAL
                       ? cairn_fail(error, CAIRN_E_MISMATCH,
                                    "the program had mapped external %llu, which it does not get now",
                                    (unsigned long long)mapping->source)
                       : cairn_fail(error, CAIRN_E_CORRUPT,
                                    "the process image is damaged: the file of a mapping is wrong");
        }
    }
    return status;
}

/* A program may have opened its `>` file again to map it. Returns -1 if `external` will do. */
static int open_to_map(int external)
{
    char path[CAIRN_PATH_BYTES];

    if ((fcntl(external, F_GETFL) & O_ACCMODE) != O_WRONLY) {
        return -1;
    }
    return open(cairn_proc_path(path, getpid(), "fd/%d", external), O_RDWR | O_CLOEXEC);
}

void cairn_restore_map(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    cairn_batch *batch = &restore->batch;
    const uint64_t bytes = mapping->end - mapping->start;

    if (mapping->kind == CAIRN_MAPPING_SYSTEM_V) {
        cairn_ipc_attach(restore, mapping);
        return;
    }
    /* Adjacent mappings are merged, and the kernel's heuristic might refuse as one what it granted
     * in parts. */
    if (mapping->kind < CAIRN_MAPPING_FILE) {
        const uint64_t growth = mapping->kind == CAIRN_MAPPING_STACK ? MAP_GROWSDOWN : 0;

        CAIRN_BATCH_CALL(batch, "cannot map its memory", SYS_mmap, mapping->start, bytes, mapping->protection,
                         MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | growth, UINT64_MAX);
        /* Otherwise the next image would have the state of getrandom, and each restore of it would
         * give the same numbers. A kernel without such mappings keeps no such state. */
        if ((mapping->advice & CAIRN_ADVICE_DROPPABLE) != 0) {
            CAIRN_BATCH_TRY(batch, SYS_mmap, mapping->start, bytes, mapping->protection,
                            MAP_FIXED | MAPPING_DROPPABLE | MAP_ANONYMOUS, UINT64_MAX);
        }
        return;
    }
    const uint64_t flags =
        MAP_FIXED | MAP_NORESERVE | (cairn_mapping_is_private_file(mapping->kind) ? MAP_PRIVATE : MAP_SHARED);
    const int source = cairn_restore_source(restore, mapping);
    int readable = mapping->kind == CAIRN_MAPPING_EXTERNAL ? open_to_map(source) : -1;
    const uint64_t fd = cairn_batch_descriptor(batch, readable >= 0 ? readable : source);

    cairn_batch_add(
        batch, "cannot map one of its files",
        (cairn_order){CAIRN_ORDER_MAP, 0, {mapping->start, bytes, mapping->protection, flags, fd, mapping->offset}});
    if (readable >= 0) {
        (void)cairn_batch_execute(batch); /* a failure lasts */
        cairn_close(&readable);
    }
}

void cairn_restore_advise(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
#define ADVICE(name, advice) advice,
    static const int advice[CAIRN_ADVICE_COUNT] = {CAIRN_ADVICE_LIST(ADVICE)};
    const uint64_t bytes = mapping->end - mapping->start;

    for (size_t i = 0; i < CAIRN_ADVICE_COUNT; i++) {
        if ((mapping->advice >> i & 1) != 0 && advice[i] >= 0) {
            CAIRN_BATCH_TRY(&restore->batch, SYS_madvise, mapping->start, bytes, (uint64_t)advice[i]);
        }
    }
    if ((mapping->advice & CAIRN_ADVICE_LOCKED) != 0) {
        CAIRN_BATCH_TRY(&restore->batch, SYS_mlock2, mapping->start, bytes, MLOCK_ONFAULT);
    }
}
