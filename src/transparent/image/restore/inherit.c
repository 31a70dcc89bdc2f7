/* Lets processes share pages again, in the only way that private memory can be shared: by fork.
 *
 * The first loader maps areas that cover all mappings with inherited runs. Before a loader forks a
 * process, it gets that process's preloads. When all exist, each keeps what is its own of this and
 * drops the rest. What each loader holds is tracked, so a plan that does not suit the forks costs
 * memory, and never gives a process a wrong page.
 *
 * A private mapping of a memfd could share pages without a fork, but MADV_DONTNEED would then bring
 * back the saved contents instead of zeros. */
#include "transparent/image/restore/parts.h"

#include <sys/mman.h>

static void no_memory(cairn_image_restore *restore)
{
    restore->batch.status = cairn_fail(restore->batch.error, CAIRN_E_NOMEM, "no memory to restore the program");
}

/* ---------------------------------------------------------------- areas */

bool cairn_restore_is_inherited(const cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    return restore->is_inherited != NULL && restore->is_inherited[mapping - restore->image.mappings];
}

static int by_start(const void *left, const void *right)
{
    const cairn_image_mapping *a = *(const cairn_image_mapping *const *)left;
    const cairn_image_mapping *b = *(const cairn_image_mapping *const *)right;

    return a->start != b->start ? (a->start < b->start ? -1 : 1) : (a > b) - (a < b);
}

/* Whether the mapping can be cut out of the area. */
static bool fits(const cairn_image_mapping *area, const cairn_image_mapping *mapping)
{
    return mapping->kind == area->kind && mapping->source == area->source &&
           (mapping->advice & CAIRN_ADVICE_HUGE_PAGES) == area->advice &&
           (!cairn_mapping_is_private_file(area->kind) ||
            mapping->offset - mapping->start == area->offset - area->start);
}

static size_t list_heirs(const cairn_image *image, const cairn_image_mapping **list)
{
    const cairn_image_run *run = image->runs;
    size_t count = 0;

    for (const cairn_image_mapping *mapping = image->mappings; mapping < image->mappings + image->mapping_count;
         mapping++) {
        bool inherits = false;

        for (uint32_t i = 0; i < mapping->run_count; i++) {
            inherits |= cairn_run_is_inherited(run++);
        }
        if (inherits) {
            list[count++] = mapping;
        }
    }
    qsort((void *)list, count, sizeof(const cairn_image_mapping *), by_start);
    return count;
}

void cairn_restore_map_areas(cairn_image_restore *restore)
{
    const cairn_image *image = &restore->image;

    if (image->preload_count == 0) {
        return;
    }
    const cairn_image_mapping **list =
        (const cairn_image_mapping **)calloc(image->mapping_count, sizeof(const cairn_image_mapping *));
    restore->is_inherited = calloc(image->mapping_count, sizeof *restore->is_inherited);
    if (list == NULL || restore->is_inherited == NULL) {
        free((void *)list);
        no_memory(restore);
        return;
    }
    for (size_t i = 0, count = list_heirs(image, list); i < count;) {
        cairn_image_mapping area = *list[i];

        area.protection = PROT_READ | PROT_WRITE;
        area.advice &= CAIRN_ADVICE_HUGE_PAGES;
        for (; i < count && list[i]->start < area.end; i++) {
            if (fits(&area, list[i])) {
                restore->is_inherited[list[i] - image->mappings] = true;
                area.end = list[i]->end > area.end ? list[i]->end : area.end;
            }
        }
        cairn_restore_map(restore, &area);
        cairn_restore_advise(restore, &area);
    }
    free((void *)list);
}

/* ---------------------------------------------------------------- before a fork */

/* Appends the parts of the old runs from `low` to `high`. *next is the first that may have one. */
static void keep_between(const cairn_held_pages *old, size_t *next, uint64_t low, uint64_t high, cairn_held_pages *into)
{
    for (; *next < old->count && old->runs[*next].start < high; ++*next) {
        const cairn_image_run *run = &old->runs[*next];
        const uint64_t start = run->start > low ? run->start : low;
        const uint64_t end = run->end < high ? run->end : high;

        if (start < end) {
            into->runs[into->count++] = cairn_inherited_run(start, end - start, cairn_run_offset(run, start));
        }
        if (run->end > high) {
            break;
        }
    }
}

/* Returns the first of a process's preloads, and sets their number and their range of the section
 * INHERITED. */
static const cairn_image_preload *find_preloads(const cairn_image *image, size_t index, size_t *count, uint64_t *offset,
                                                uint64_t *bytes)
{
    const cairn_image_preload *const end = image->preloads + image->preload_count;
    const cairn_image_preload *first = image->preloads;

    for (; first < end && first->child != index; first++) {
        *offset += first->end - first->start;
    }
    for (; first + *count < end && first[*count].child == index; ++*count) {
        *bytes += first[*count].end - first[*count].start;
    }
    return first;
}

void cairn_restore_preload(cairn_image_restore *restore, size_t index, cairn_restored_process *parent)
{
    const cairn_image *image = &restore->image;
    cairn_held_pages *held = &restore->processes[index].preloaded;
    uint64_t offset = 0;
    uint64_t bytes = 0;
    uint64_t low = 0;
    size_t count = 0;
    size_t next = 0;
    const cairn_image_preload *preload = find_preloads(image, index, &count, &offset, &bytes);

    if (count == 0 || restore->batch.status != CAIRN_OK) {
        return;
    }
    held->runs = calloc(parent->held.count + (2 * count), sizeof *held->runs); /* each may split an old one */
    if (held->runs == NULL) {
        no_memory(restore);
        return;
    }
    cairn_batch_select(&restore->batch, parent->socket);
    cairn_image_reader_seek(&restore->reader, image->offsets[CAIRN_SECTION_INHERITED] + offset, bytes);
    for (; count > 0; count--, preload++, offset += bytes) {
        const cairn_image_mapping *mapping = &image->mappings[preload->mapping];

        bytes = preload->end - preload->start;
        if (!cairn_restore_is_inherited(restore, mapping)) {
            cairn_image_reader_skip(&restore->reader, bytes);
            continue;
        }
        cairn_restore_fill(restore, mapping, preload->start, preload->end);
        keep_between(&parent->held, &next, low, preload->start, held);
        held->runs[held->count++] = cairn_inherited_run(preload->start, bytes, offset);
        low = preload->end;
    }
    keep_between(&parent->held, &next, low, CAIRN_USER_END, held);
    parent->held = *held;
}

/* ---------------------------------------------------------------- after all forks */

bool cairn_restore_holds(const cairn_held_pages *held, const cairn_image_run *run, uint64_t at, uint64_t *end)
{
    size_t low = 0;

    for (size_t high = held->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (held->runs[middle].end <= at) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const cairn_image_run *next = low < held->count ? &held->runs[low] : NULL;
    const bool is_inside = next != NULL && next->start <= at;

    *end = next == NULL ? run->end : is_inside ? next->end : next->start;
    *end = *end < run->end ? *end : run->end;
    return is_inside && cairn_run_offset(next, at) == cairn_run_offset(run, at);
}

static void drop(cairn_batch *batch, uint64_t start, uint64_t end)
{
    if (start < end) {
        CAIRN_BATCH_CALL(batch, "cannot drop the memory of another process", SYS_madvise, start, end - start,
                         MADV_DONTNEED);
    }
}

static void drop_foreign(cairn_batch *batch, const cairn_held_pages *held, const cairn_image_mapping *mapping,
                         const cairn_image_run *runs)
{
    uint64_t low = mapping->start;

    for (const cairn_image_run *run = runs; run < runs + mapping->run_count; run++) {
        for (uint64_t at = run->start, end = 0; cairn_run_is_inherited(run) && at < run->end; at = end) {
            if (cairn_restore_holds(held, run, at, &end)) {
                drop(batch, low, at);
                low = end;
            }
        }
    }
    drop(batch, low, mapping->end);
}

void cairn_restore_trim(cairn_image_restore *restore, size_t index)
{
    const cairn_image_mapping *mapping = restore->mapping;
    const cairn_image_run *runs = restore->run;
    uint64_t low = 0;

    for (uint32_t i = 0; i < restore->image.processes[index].mapping_count; i++, runs += mapping++->run_count) {
        if (cairn_restore_is_inherited(restore, mapping)) {
            cairn_restore_unmap(restore, low, mapping->start);
            drop_foreign(&restore->batch, &restore->processes[index].held, mapping, runs);
            low = mapping->end;
        }
    }
    cairn_restore_unmap(restore, low, restore->user_end);
}
