/* Moves pages from the image into the selected loader, and makes no others resident. */
#include "foundation/arch/core.h"
#include "foundation/os/file.h"
#include "transparent/image/restore/parts.h"

#include <sys/prctl.h>

#define ADVICE_POPULATE_WRITE 23 /* the headers of Linux 4.18 lack these two */
#define ADVICE_COLLAPSE       25
#define POPULATE_BYTES        (16 * CAIRN_PAGE_BYTES) /* from here on, one call is faster than a fault for each page */
#define COLLAPSE_BYTES        (4 * CAIRN_MEMORY_STEP_BYTES) /* at a time, since each call involves all processors */

static void fill_piece(cairn_batch *batch, uint64_t address, const unsigned char *data, uint64_t bytes)
{
    if (bytes >= POPULATE_BYTES) {
        CAIRN_BATCH_TRY(batch, SYS_madvise, address, bytes, ADVICE_POPULATE_WRITE);
    }
    cairn_batch_fill(batch, address, data, bytes);
}

/* In shared memory, a page exists as soon as it has been read. */
static void fill_nonzero(cairn_batch *batch, uint64_t address, const unsigned char *data, uint64_t bytes)
{
    for (uint64_t first = 0, end = 0; first < bytes; first = end + CAIRN_PAGE_BYTES) {
        for (end = first; end < bytes && !cairn_page_is_zero(data + end);) {
            end += CAIRN_PAGE_BYTES;
        }
        if (end > first) {
            fill_piece(batch, address + first, data + first, end - first);
        }
    }
}

/* The loader empties one window while the next is read. */
static void fill(cairn_image_restore *restore, const cairn_image_mapping *mapping, uint64_t start, uint64_t end)
{
    cairn_batch *batch = &restore->batch;

    for (uint64_t at = start, bytes = 0; at < end; at += bytes) {
        const size_t begun = cairn_image_reader_is_empty(&restore->reader) ? cairn_batch_begin(batch) : 0;
        const unsigned char *data = NULL;

        bytes = end - at;
        if (batch->status != CAIRN_OK) {
            return;
        }
        batch->status = cairn_image_reader_next(&restore->reader, &data, &bytes, batch->error);
        if (!cairn_batch_await(batch, begun)) {
            return;
        }
        if (mapping->kind == CAIRN_MAPPING_OBJECT) {
            fill_nonzero(batch, at, data, bytes);
        } else {
            fill_piece(batch, at, data, bytes);
        }
    }
}

/* A huge page would make its neighbours resident too. Unlike madvise, this leaves no mark on the
 * mapping. */
static void fill_small(cairn_image_restore *restore, const cairn_image_mapping *mapping, uint64_t start, uint64_t end)
{
    const bool must_disable = start < end && restore->has_huge_pages;

    if (must_disable) {
        CAIRN_BATCH_TRY(&restore->batch, SYS_prctl, PR_SET_THP_DISABLE, 1);
    }
    fill(restore, mapping, start, end);
    if (must_disable) {
        CAIRN_BATCH_TRY(&restore->batch, SYS_prctl, PR_SET_THP_DISABLE, 0);
    }
}

/* Fills a range of whole huge pages. They are made and freed several times as fast as small ones,
 * and take the place of those that the held image has just given up. Unlike MADV_HUGEPAGE,
 * MADV_COLLAPSE leaves no mark on the mapping, but it needs one small page in each. */
static void fill_huge(cairn_image_restore *restore, const cairn_image_mapping *mapping, uint64_t start, uint64_t end)
{
    for (uint64_t stop = 0; start < end; start = stop) {
        stop = end - start > COLLAPSE_BYTES ? start + COLLAPSE_BYTES : end;
        for (uint64_t at = start; at < stop; at += CAIRN_HUGE_PAGE_BYTES) {
            CAIRN_BATCH_TRY(&restore->batch, SYS_madvise, at, CAIRN_PAGE_BYTES, ADVICE_POPULATE_WRITE);
        }
        CAIRN_BATCH_TRY(&restore->batch, SYS_madvise, start, stop - start, ADVICE_COLLAPSE);
        fill(restore, mapping, start, stop);
    }
}

/* A child that drops a part of an inherited huge page would keep all of it. */
static bool is_collapsed(const cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    return restore->collapses && mapping->kind == CAIRN_MAPPING_ANONYMOUS &&
           (mapping->advice & CAIRN_ADVICE_HUGE_PAGES) == 0 && !cairn_restore_is_inherited(restore, mapping);
}

void cairn_restore_choose_pages(cairn_image_restore *restore)
{
    char policy[64];

    restore->has_huge_pages = prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0) == 0;
    restore->collapses = restore->has_huge_pages && CAIRN_HUGE_PAGE_BYTES <= CAIRN_MEMORY_STEP_BYTES &&
                         cairn_file_read_line("/sys/kernel/mm/transparent_hugepage/enabled", policy, sizeof policy) &&
                         strstr(policy, "[madvise]") != NULL;
}

void cairn_restore_fill(cairn_image_restore *restore, const cairn_image_mapping *mapping, uint64_t start, uint64_t end)
{
    const uint64_t huge_start = (start + CAIRN_HUGE_PAGE_BYTES - 1) / CAIRN_HUGE_PAGE_BYTES * CAIRN_HUGE_PAGE_BYTES;
    const uint64_t huge_end = end / CAIRN_HUGE_PAGE_BYTES * CAIRN_HUGE_PAGE_BYTES;

    if (huge_start < huge_end) {
        fill_small(restore, mapping, start, huge_start);
        (is_collapsed(restore, mapping) ? fill_huge : fill)(restore, mapping, huge_start, huge_end);
        start = huge_end;
    }
    fill_small(restore, mapping, start, end);
}
