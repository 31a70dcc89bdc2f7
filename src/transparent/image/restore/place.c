/* Moves the first loader, from which all others are forked, out of the program's way. A program may
 * use any address, so the loader goes to the middle of the widest range that no process of the image
 * uses. That is also far from where heaps and stacks will grow. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/uses/maps.h"
#include "transparent/image/restore/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>

#define OWN_MAPPINGS_MAX 32

typedef struct used_range {
    uint64_t start, end;
} used_range;

static int by_start(const void *left, const void *right)
{
    const used_range *a = left;
    const used_range *b = right;

    return (a->start > b->start) - (a->start < b->start);
}

/* Returns 0 if no range is wide enough. */
static uint64_t middle_of_widest_gap(used_range *used, size_t count, uint64_t user_end)
{
    uint64_t widest = 4 * CAIRN_LOADER_BYTES;
    uint64_t middle = 0;
    uint64_t low = 0;

    qsort(used, count, sizeof *used, by_start);
    for (size_t i = 0; i < count && used[i].start < user_end; i++) {
        if (used[i].start > low + widest) {
            widest = used[i].start - low;
            middle = low + (widest / 2);
        }
        low = used[i].end > low ? used[i].end : low;
    }
    return middle - (middle % CAIRN_LOADER_BYTES);
}

static cairn_status choose_place(cairn_image_restore *restore, const cairn_maps_entry *own, size_t own_count)
{
    const cairn_image *image = &restore->image;
    used_range *used = calloc(own_count + image->mapping_count + image->process_count, sizeof *used);
    size_t count = 0;

    if (used == NULL) {
        return cairn_fail(restore->batch.error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    for (size_t i = 0; i < own_count; i++) {
        used[count++] = (used_range){own[i].start, own[i].end};
    }
    for (size_t i = 0; i < image->mapping_count; i++) {
        used[count++] = (used_range){image->mappings[i].start, image->mappings[i].end};
    }
    for (size_t i = 0; i < image->process_count; i++) { /* the vDSO of an earlier restore has no mapping */
        used[count++] = (used_range){image->processes[i].vdso, image->processes[i].vdso};
    }
    restore->tree->loader = middle_of_widest_gap(used, count, restore->user_end);
    free(used);
    return restore->tree->loader != 0 ? CAIRN_OK
                                      : cairn_fail(restore->batch.error, CAIRN_E_MISMATCH,
                                                   "the program leaves no addresses free for " CAIRN_LOADER_NAME);
}

/* The copy's code is mapped from the owner's mount namespace, where the file counts as another than
 * the loader's executable. The kernel replaces an executable only if that is not mapped. */
static void start_copy(cairn_image_restore *restore, const cairn_maps_entry *own, size_t own_count, int file)
{
    const uint64_t place = restore->tree->loader;
    const uint64_t distance = place - own[0].start;
    cairn_batch *batch = &restore->batch;

    cairn_restore_map(
        restore,
        &(cairn_image_mapping){.start = place, .end = place + CAIRN_LOADER_VDSO, .protection = PROT_READ | PROT_WRITE});
    for (const cairn_maps_entry *entry = own; entry < own + own_count; entry++) {
        if (entry->inode.number != 0 && (entry->protection & PROT_WRITE) == 0) {
            const uint64_t fd = cairn_batch_descriptor(batch, file);

            cairn_batch_add(batch, "cannot map " CAIRN_LOADER_NAME,
                            (cairn_order){CAIRN_ORDER_MAP,
                                          0,
                                          {entry->start + distance, entry->end - entry->start,
                                           cairn_full_protection(entry), MAP_FIXED | MAP_PRIVATE, fd, entry->offset}});
        }
    }
    (void)cairn_batch_execute(batch); /* the copy would not close the descriptors of this batch */
    cairn_batch_add(batch, "cannot move " CAIRN_LOADER_NAME, (cairn_order){CAIRN_ORDER_MOVE, 0, {distance}});
    (void)cairn_batch_execute(batch);
}

void cairn_restore_place_loader(cairn_image_restore *restore)
{
    cairn_batch *batch = &restore->batch;
    cairn_maps_entry own[OWN_MAPPINGS_MAX];
    char path[CAIRN_PATH_BYTES];
    char *maps = cairn_smaps_read(restore->first_loader.pid);
    size_t count = 0;

    for (char *at = maps; at != NULL && count < CAIRN_COUNT_OF(own) && cairn_maps_next(&at, &own[count]);) {
        count++;
    }
    int file = open(cairn_path_join(path, restore->options->tools, CAIRN_LOADER_NAME), O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        batch->status = cairn_fail_errno(batch->error, errno, path, "cannot be opened");
    } else if (count == 0) {
        batch->status = cairn_fail(batch->error, CAIRN_E_PEER, "a process has ended while it was restored");
    } else {
        batch->status = choose_place(restore, own, count);
        start_copy(restore, own, count, file); /* a batch that has failed sends nothing */
    }
    cairn_close(&file);
    free(maps);
}

void cairn_restore_unmap(cairn_image_restore *restore, uint64_t start, uint64_t end)
{
    const uint64_t loader = restore->tree->loader;

    if (start <= loader && loader < end) {
        CAIRN_BATCH_CALL(&restore->batch, "cannot unmap memory", SYS_munmap, start, loader - start);
        start = loader + CAIRN_LOADER_BYTES;
    }
    if (start < end) {
        CAIRN_BATCH_CALL(&restore->batch, "cannot unmap memory", SYS_munmap, start, end - start);
    }
}
