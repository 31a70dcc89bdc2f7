/* Finds the pages of a private mapping that the process has written to, through
 * /proc/PID/pagemap. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "transparent/image/capture/parts.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/mman.h>

/* The bits of an entry of pagemap. */
#define ENTRY_PRESENT   (UINT64_C(1) << 63)
#define ENTRY_SWAPPED   (UINT64_C(1) << 62)
#define ENTRY_FILE      (UINT64_C(1) << 61)
#define ENTRY_EXCLUSIVE (UINT64_C(1) << 56)

/* PAGEMAP_SCAN, which older headers lack. Its time depends on the pages in use, not on the
 * range. */
typedef struct scan_request {
    uint64_t size, flags, start, end, walk_end, regions, region_capacity, max_pages;
    uint64_t inverted, required, any_of, returned;
} scan_request;

typedef struct scan_region {
    uint64_t start, end, categories;
} scan_region;

#define SCAN _IOWR('f', 16, scan_request)
enum { SCAN_FILE = 1 << 2, SCAN_PRESENT = 1 << 3, SCAN_SWAPPED = 1 << 4, SCAN_ZERO = 1 << 5, SCAN_GUARD = 1 << 8 };

void cairn_capture_run(cairn_image_capture *capture, cairn_image_mapping *mapping, cairn_image_run run)
{
    cairn_pack *runs = &capture->sections[CAIRN_SECTION_RUNS];
    cairn_image_run *last = mapping->run_count > 0 ? cairn_capture_last(runs, sizeof *last) : NULL;

    if (run.start == run.end) {
        return;
    }
    if (last != NULL && last->end == run.start &&
        run.contents == last->contents + (cairn_run_is_inherited(last) ? last->end - last->start : 0)) {
        last->end = run.end;
    } else {
        cairn_pack_bytes(runs, &run, sizeof run);
        mapping->run_count++;
    }
}

/* A mapping whose pages are being found. */
typedef struct page_search {
    cairn_image_capture *capture;
    cairn_page_map *map;
    cairn_image_mapping *mapping;
    bool may_share; /* with another process of the tree */
} page_search;

/* The first kernels with guard pages show them only as swapped. From glibc 2.42 on, the stack of
 * every thread has one. */
static bool hides_guards(const cairn_page_map *map)
{
    return !map->can_scan_guards && madvise(NULL, 0, CAIRN_MADV_GUARD_INSTALL) == 0;
}

static uint64_t contents_of(const page_search *search, uint64_t address, uint64_t entry)
{
    const bool may_be_zeros = (entry & ENTRY_PRESENT) != 0 && !cairn_mapping_is_private_file(search->mapping->kind);
    char byte = 0;

    if ((entry & ENTRY_SWAPPED) != 0 && (search->mapping->protection & PROT_READ) != 0 && hides_guards(search->map) &&
        !cairn_tree_read(search->capture->tree, search->map->process, &byte, address, 1)) {
        return CAIRN_RUN_GUARD;
    }
    return (entry & ENTRY_EXCLUSIVE) == 0 && (search->may_share || may_be_zeros) ? CAIRN_RUN_NOT_EXCLUSIVE
                                                                                 : CAIRN_RUN_OWN;
}

static bool read_entries(const page_search *search, uint64_t at, uint64_t end)
{
    uint64_t entries[4096];

    while (at < end) {
        const uint64_t left = (end - at) / CAIRN_PAGE_BYTES;
        const size_t count = left < CAIRN_COUNT_OF(entries) ? left : CAIRN_COUNT_OF(entries);
        const ssize_t got =
            cairn_pread_all(search->map->fd, entries, count * sizeof *entries, at / CAIRN_PAGE_BYTES * sizeof *entries);

        if (got != (ssize_t)(count * sizeof *entries)) {
            errno = got >= 0 ? ESRCH : errno;
            return false;
        }
        for (size_t i = 0; i < count; i++, at += CAIRN_PAGE_BYTES) {
            if ((entries[i] & (ENTRY_PRESENT | ENTRY_SWAPPED)) != 0 && (entries[i] & ENTRY_FILE) == 0) {
                cairn_capture_run(search->capture, search->mapping,
                                  (cairn_image_run){at, at + CAIRN_PAGE_BYTES, contents_of(search, at, entries[i])});
            }
        }
    }
    return true;
}

/* The scan does not tell which pages are exclusive. It marks swapped ones only if it cannot mark
 * guards. */
static bool add_region(const page_search *search, const scan_region *region)
{
    const bool is_guard = (region->categories & SCAN_GUARD) != 0;

    if ((search->may_share || (region->categories & SCAN_SWAPPED) != 0) && !is_guard) {
        return read_entries(search, region->start, region->end);
    }
    cairn_capture_run(search->capture, search->mapping,
                      (cairn_image_run){region->start, region->end, is_guard ? CAIRN_RUN_GUARD : CAIRN_RUN_OWN});
    return true;
}

/* Moves *at as far as it gets. Pages that were only read are the kernel's page of zeros. */
static bool scan(const page_search *search, uint64_t *at)
{
    const uint64_t unwanted = SCAN_FILE | (cairn_mapping_is_private_file(search->mapping->kind) ? 0 : SCAN_ZERO);
    cairn_page_map *map = search->map;
    scan_region regions[256];

    while (map->can_scan && *at < search->mapping->end) {
        scan_request request = {.size = sizeof request,
                                .start = *at,
                                .end = search->mapping->end,
                                .regions = (uint64_t)regions,
                                .region_capacity = CAIRN_COUNT_OF(regions),
                                .inverted = unwanted,
                                .required = unwanted,
                                .any_of = SCAN_PRESENT | SCAN_SWAPPED,
                                .returned = map->can_scan_guards ? SCAN_GUARD : SCAN_SWAPPED};
        const int count = ioctl(map->fd, SCAN, &request);

        if (count < 0) {
            map->can_scan = map->can_scan_guards;
            map->can_scan_guards = false;
            continue;
        }
        for (int i = 0; i < count; i++) {
            if (!add_region(search, &regions[i])) {
                return false;
            }
        }
        *at = count > 0 && regions[count - 1].end > request.walk_end ? regions[count - 1].end : request.walk_end;
    }
    return true;
}

bool cairn_capture_own_pages(cairn_image_capture *capture, cairn_page_map *map, const cairn_maps_entry *entry,
                             cairn_image_mapping *mapping)
{
    /* smaps counts neither guard pages nor those of hugetlbfs. */
    const bool may_have_guards = !cairn_mapping_is_private_file(mapping->kind) && map->can_scan_guards;
    const bool may_have_pages = entry->has_own_pages || cairn_maps_has_flag(entry, "ht");
    const page_search search = {capture, map, mapping,
                                capture->tree->process_count > 1 &&
                                    (entry->has_shared_pages || entry->has_swapped_pages)};
    uint64_t at = mapping->start;

    if (capture->only_looks || (!may_have_guards && !may_have_pages)) {
        return true;
    }
    return scan(&search, &at) && (!may_have_pages || read_entries(&search, at, mapping->end));
}
