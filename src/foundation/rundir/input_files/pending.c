#include "foundation/rundir/input_files/pending.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/repeats.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>

static int by_time(const void *left, const void *right)
{
    const cairn_pending_read *const a = left;
    const cairn_pending_read *const b = right;

    return cairn_descending_u64(&b->row.origin.time_ns, &a->row.origin.time_ns);
}

/* The rank whose reads of this name `rank` repeats. */
static uint32_t choose_reader(cairn_manifest_rows rows, uint32_t rank)
{
    uint32_t lowest = UINT32_MAX;

    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        const uint32_t reader = cairn_manifest_is_dated_read(row) ? cairn_repeats_rank_of(row) : UINT32_MAX;

        if (reader == rank) {
            return rank;
        }
        lowest = reader < lowest ? reader : lowest;
    }
    return lowest;
}

static void add_name(cairn_pending *pending, cairn_manifest_rows rows, uint32_t rank)
{
    const bool is_given = cairn_manifest_has(&pending->list, rows.begin->name, CAIRN_NOTED_UNSETTLED);
    const bool is_listing = cairn_manifest_has(&pending->list, rows.begin->name, CAIRN_NOTED_LISTING);
    const uint32_t reader = is_listing ? rank : choose_reader(rows, rank);
    const size_t first = pending->count;

    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        if (cairn_manifest_is_dated_read(row) && cairn_repeats_rank_of(row) == reader) {
            pending->items[pending->count++] = (cairn_pending_read){.row = *row, .is_given = is_given};
        }
    }
    qsort(pending->items + first, pending->count - first, sizeof *pending->items, by_time);
    pending->listings_left += is_listing ? pending->count - first : 0;
    pending->has_given = pending->has_given || is_given;
}

cairn_status cairn_pending_load(cairn_pending *pending, const cairn_input_notes *notes, uint64_t step, uint32_t rank,
                                cairn_error *error)
{
    cairn_input_list *const list = &pending->list;
    char path[CAIRN_PATH_BYTES];

    *pending = (cairn_pending){0};
    (void)cairn_rundir_child(path, notes->directory, RUNDIR_REPEATED_NOTES, step, NULL);
    cairn_fs_refresh(AT_FDCWD, notes->directory); /* another host may just have written it */
    const cairn_status status = cairn_input_list_add_file(list, path, error);

    if (status != CAIRN_OK || list->count == 0) {
        return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
    }
    qsort(list->items, list->count, sizeof *list->items, cairn_input_note_order);
    pending->items = calloc(list->count, sizeof *pending->items);
    if (pending->items == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for %s", path);
    }
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(list, &rows);) {
        add_name(pending, rows, rank);
    }
    return CAIRN_OK;
}

void cairn_pending_free(cairn_pending *pending)
{
    cairn_input_list_free(&pending->list);
    free(pending->items);
    *pending = (cairn_pending){0};
}

static size_t find_first(const cairn_pending *pending, const char *name)
{
    size_t low = 0;

    for (size_t high = pending->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (strcmp(pending->items[middle].row.name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool has_name(const cairn_pending *pending, size_t index, const char *name)
{
    return index < pending->count && strcmp(pending->items[index].row.name, name) == 0;
}

cairn_pending_read *cairn_pending_next(const cairn_pending *pending, const char *name)
{
    for (size_t i = find_first(pending, name); has_name(pending, i, name); i++) {
        if (!pending->items[i].is_made) {
            return &pending->items[i];
        }
    }
    return NULL;
}

cairn_pending_read *cairn_pending_last(const cairn_pending *pending, const char *name)
{
    cairn_pending_read *last = NULL;

    for (size_t i = find_first(pending, name); has_name(pending, i, name); i++) {
        last = pending->items[i].is_made ? &pending->items[i] : last;
    }
    return last;
}

bool cairn_pending_awaits_sequel(const cairn_pending *pending, const cairn_pending_read *read)
{
    const cairn_pending_read *sequel = NULL;

    for (size_t i = 0; i < pending->count; i++) {
        const cairn_input_note *const row = &pending->items[i].row;
        const bool follows = row->kind != CAIRN_NOTED_LISTING && row->origin.time_ns > read->row.origin.time_ns &&
                             cairn_repeats_rank_of(row) == cairn_repeats_rank_of(&read->row);

        if (follows && (sequel == NULL || row->origin.time_ns < sequel->row.origin.time_ns)) {
            sequel = &pending->items[i];
        }
    }
    return sequel != NULL && !sequel->is_made;
}

void cairn_pending_make(cairn_pending *pending, cairn_pending_read *read)
{
    const char *const target = read->row.target;

    pending->listings_left -= read->row.kind == CAIRN_NOTED_LISTING && !read->is_made;
    read->is_made = true;
    for (size_t i = find_first(pending, target); has_name(pending, i, target); i++) {
        pending->items[i].is_made |= pending->items[i].row.origin.time_ns == read->row.origin.time_ns;
    }
}

void cairn_pending_drop(cairn_pending *pending, const char *name)
{
    for (size_t i = find_first(pending, name); has_name(pending, i, name); i++) {
        cairn_pending_make(pending, &pending->items[i]);
    }
}
