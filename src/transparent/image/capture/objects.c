/* Finds the pages of shared memory that exist, if there is no descriptor of it. Reading any other
 * would allocate it. A process's page table lacks those that only others have touched, so its agent
 * asks mincore(2). */
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "transparent/image/capture/parts.h"

#include <sys/stat.h>
#include <sys/sysinfo.h>

#define FEW_HOLES_BYTES (16 * CAIRN_PAGE_BYTES) /* reading these is faster than asking the agent */

/* Elsewhere a page that is not resident may be on a disk. Anonymous shared memory is in the file
 * system of all memfds. */
static bool is_in_memory(const cairn_image_capture *capture, const cairn_maps_entry *entry)
{
    char directory[CAIRN_PATH_BYTES];
    struct stat about;

    return entry->inode.device == capture->control.device ||
           (stat(cairn_path_parent(directory, entry->path), &about) == 0 && about.st_dev == entry->inode.device &&
            cairn_fs_type_at(directory) == CAIRN_FS_TMPFS);
}

/* mincore misses the pages that are swapped out. */
static bool may_be_swapped(const cairn_tree_process *process, uint64_t start)
{
    struct sysinfo host;
    cairn_maps_entry entry;
    bool may = true;

    if (sysinfo(&host) == 0 && host.freeswap == host.totalswap) {
        return false;
    }
    char *text = cairn_smaps_read(process->live);
    for (char *at = text; text != NULL && cairn_maps_next(&at, &entry) && entry.start <= start;) {
        may = entry.start != start || entry.has_swapped_pages;
    }
    free(text);
    return may;
}

static bool add_resident(cairn_image_capture *capture, size_t index, cairn_image_mapping *mapping, uint64_t end)
{
    const cairn_tree_control_residency *answer = &capture->tree->control->residency;
    const uint64_t most = sizeof answer->pages * CAIRN_PAGE_BYTES;

    for (uint64_t at = mapping->start; at < end;) {
        const uint64_t bytes = end - at < most ? end - at : most;

        if (!cairn_tree_ask_residency(capture->tree, index, at, bytes)) {
            return false;
        }
        for (size_t i = 0; i < bytes / CAIRN_PAGE_BYTES; i++, at += CAIRN_PAGE_BYTES) {
            if ((answer->pages[i] & 1) != 0) {
                cairn_capture_run(capture, mapping, (cairn_image_run){at, at + CAIRN_PAGE_BYTES, CAIRN_RUN_OWN});
            }
        }
    }
    return true;
}

void cairn_capture_object_pages(cairn_image_capture *capture, size_t index, const cairn_maps_entry *entry,
                                cairn_image_mapping *mapping, uint64_t end)
{
    cairn_pack *runs = &capture->sections[CAIRN_SECTION_RUNS];
    const size_t before = runs->bytes;
    const bool may_have_holes = entry->resident_bytes + FEW_HOLES_BYTES < end - entry->start;

    if (capture->only_looks || (may_have_holes && !entry->has_swapped_pages && is_in_memory(capture, entry) &&
                                add_resident(capture, index, mapping, end) &&
                                !may_be_swapped(&capture->tree->processes[index], entry->start))) {
        return;
    }
    runs->bytes = before;
    mapping->run_count = 0;
    cairn_capture_run(capture, mapping, (cairn_image_run){entry->start, end, CAIRN_RUN_OWN});
}
