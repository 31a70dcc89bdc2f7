#include "foundation/rundir/input_files/manifest.h"

#include "foundation/base/invariant.h"
#include "foundation/os/host/file_time.h"
#include "foundation/rundir/input_files/places.h"

#include <string.h>

#define CLOCK_SLACK_NS UINT64_C(60000000000) /* by which the clocks of two hosts may differ */

/* The first row that does not sort before the key. */
static const cairn_input_note *find(const cairn_input_list *list, const cairn_input_note *key)
{
    size_t low = 0;

    for (size_t high = list->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (cairn_input_note_order(&list->items[middle], key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 ? list->items + low : list->items;
}

/* The rows of the key's name and kind from the key on, up to those of `last_writer`. */
static cairn_manifest_rows find_range(const cairn_input_list *list, cairn_input_note key, uint64_t last_writer)
{
    const cairn_input_note *const begin = find(list, &key);

    key.origin = (cairn_note_origin){.writer = last_writer, .time_ns = UINT64_MAX};
    return (cairn_manifest_rows){begin, find(list, &key)};
}

static cairn_manifest_rows find_kind(const cairn_input_list *list, const char *name, cairn_input_kind kind)
{
    return find_range(list, (cairn_input_note){.name = name, .kind = kind}, UINT64_MAX);
}

static bool has_any(cairn_manifest_rows rows)
{
    return rows.begin != rows.end;
}

cairn_manifest_rows cairn_manifest_find(const cairn_input_list *list, const char *name)
{
    return (cairn_manifest_rows){find(list, &(cairn_input_note){.name = name, .kind = CAIRN_NOTED_BEFORE}),
                                 find(list, &(cairn_input_note){.name = name, .kind = CAIRN_NOTED_BEYOND})};
}

bool cairn_manifest_next(const cairn_input_list *list, cairn_manifest_rows *rows)
{
    const cairn_input_note *const next = rows->end != NULL ? rows->end : list->items;

    if (list->count == 0 || next == list->items + list->count) {
        return false;
    }
    *rows = cairn_manifest_find(list, next->name);
    CAIRN_ASSERT(rows->begin == next);
    CAIRN_ASSERT(has_any(*rows));
    return true;
}

bool cairn_manifest_has(const cairn_input_list *list, const char *name, cairn_input_kind kind)
{
    return has_any(find_kind(list, name, kind));
}

static bool go_up(char *name)
{
    char *const slash = strrchr(name, '/');

    if (slash != NULL) {
        *slash = '\0';
    }
    return slash != NULL;
}

bool cairn_manifest_covers(const cairn_input_list *list, const char *name, cairn_input_kind kind)
{
    char above[CAIRN_PATH_BYTES];

    (void)cairn_path_format(above, NULL, "%s", name);
    do {
        if (cairn_manifest_has(list, above, kind)) {
            return true;
        }
    } while (go_up(above));
    return false;
}

bool cairn_manifest_is_written(const cairn_input_list *list, const char *name)
{
    return cairn_manifest_covers(list, name, CAIRN_NOTED_WRITTEN);
}

bool cairn_manifest_is_retired(const cairn_input_list *list, uint64_t writer)
{
    const cairn_input_note key = {.kind = CAIRN_NOTED_RETIRED, .name = CAIRN_NO_NAME, .origin.writer = writer};

    return has_any(find_range(list, key, writer));
}

uint64_t cairn_manifest_taken_back_at(const cairn_input_list *list, const cairn_input_note *read)
{
    const uint64_t writer = read->origin.writer;
    const cairn_input_note key = {.kind = CAIRN_NOTED_TAKEN_BACK, .name = CAIRN_NO_NAME, .origin.writer = writer};

    for (cairn_manifest_rows rows = find_range(list, key, writer); has_any(rows); rows.begin++) {
        if (rows.begin->origin.attempt <= read->origin.attempt) {
            return rows.begin->origin.time_ns;
        }
    }
    return 0;
}

bool cairn_manifest_is_open_mark(const cairn_input_list *list, const cairn_input_note *row)
{
    const cairn_input_note key = {.kind = CAIRN_NOTED_CLOSED, .name = row->name, .origin = row->origin};

    return row->kind == CAIRN_NOTED_MARK && !has_any(find_range(list, key, row->origin.writer)) &&
           !cairn_manifest_is_retired(list, row->origin.writer);
}

bool cairn_manifest_is_last(const cairn_input_list *list, const cairn_input_note *row)
{
    cairn_input_note key = *row;

    key.origin.time_ns++;
    return !has_any(find_range(list, key, row->origin.writer));
}

bool cairn_manifest_may_follow(const cairn_input_note *row, const cairn_input_note *other)
{
    const uint64_t slack = row->origin.host == other->origin.host ? 0 : CLOCK_SLACK_NS;

    return row->origin.time_ns + slack > other->origin.time_ns;
}

bool cairn_manifest_is_dated_read(const cairn_input_note *row)
{
    const bool is_read = row->kind == CAIRN_NOTED_READ || row->kind == CAIRN_NOTED_TEMPORARY ||
                         row->kind == CAIRN_NOTED_OVERTAKEN || row->kind == CAIRN_NOTED_LISTING ||
                         row->kind == CAIRN_NOTED_FOLLOWED || row->kind == CAIRN_NOTED_AT_END ||
                         row->kind == CAIRN_NOTED_RENAMED;

    return is_read && row->origin.writer != 0;
}

bool cairn_manifest_has_facts(const cairn_input_note *row)
{
    return row->facts.size > 0 || cairn_facts_have_digest(&row->facts) || row->facts.type != CAIRN_FACTS_FILE;
}

static bool may_have_moved(const cairn_input_list *list, const cairn_input_note *closed)
{
    char above[CAIRN_PATH_BYTES];

    (void)cairn_path_format(above, NULL, "%s", closed->name);
    while (go_up(above)) {
        for (cairn_manifest_rows moves = find_kind(list, above, CAIRN_NOTED_MOVED); has_any(moves); moves.begin++) {
            if (cairn_manifest_may_follow(moves.begin, closed)) {
                return true;
            }
        }
    }
    return false;
}

cairn_output_state cairn_manifest_output(const cairn_input_list *list, cairn_manifest_rows rows,
                                         cairn_file_facts *facts)
{
    const cairn_input_note *newest = NULL;
    bool is_marked = false;

    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        if (row->kind == CAIRN_NOTED_STREAM) {
            return CAIRN_OUTPUT_NONE;
        }
        is_marked = is_marked || cairn_manifest_is_open_mark(list, row);
        if (row->kind == CAIRN_NOTED_CLOSED && (newest == NULL || row->origin.time_ns > newest->origin.time_ns)) {
            newest = row;
        }
    }
    /* A file that was only open for writing, or was only linked, is still an input. */
    if ((newest == NULL && !is_marked) || !cairn_manifest_is_written(list, rows.begin->name)) {
        return CAIRN_OUTPUT_NONE;
    }
    if (is_marked) {
        return CAIRN_OUTPUT_MARKED;
    }
    bool exists = cairn_manifest_has_facts(newest);

    /* Of hosts that have written at about the same time, none is known to have seen the last bytes. */
    *facts = newest->facts;
    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        if (row->kind == CAIRN_NOTED_CLOSED && cairn_manifest_may_follow(row, newest)) {
            exists = exists && cairn_manifest_has_facts(row) && row->facts.type == facts->type;
            *facts = (cairn_file_facts){.size = row->facts.size < facts->size ? row->facts.size : facts->size,
                                        .type = facts->type};
        }
    }
    return !exists || may_have_moved(list, newest) ? CAIRN_OUTPUT_NONE : CAIRN_OUTPUT_CLOSED;
}

/* Whether the job has only read what has this real name, even if it has made a directory above it. Each
 * change leaves a mark, except in the places that get none. */
static bool is_only_read(const cairn_input_list *list, const char *name)
{
    char path[CAIRN_PATH_BYTES];

    for (cairn_manifest_rows rows = cairn_manifest_find(list, name); has_any(rows); rows.begin++) {
        if (rows.begin->kind != CAIRN_NOTED_READ && rows.begin->kind != CAIRN_NOTED_TAILED) {
            return false;
        }
    }
    (void)cairn_path_format(path, NULL, "/%s", name);
    return !cairn_place_is_temporary("/", name) && !cairn_place_is_cache("/", path) &&
           !cairn_manifest_covers(list, name, CAIRN_NOTED_MOVED);
}

bool cairn_manifest_may_have_rewritten(const cairn_input_list *list, const cairn_input_note *read)
{
    const char *const name = read->kind == CAIRN_NOTED_AT_END ? read->target : read->name;
    cairn_file_facts closed = {0};

    if (read->kind == CAIRN_NOTED_RENAMED) { /* cairn_manifest_was_so_at decides */
        return false;
    }
    if (!cairn_manifest_is_written(list, name) && !cairn_manifest_is_written(list, read->target)) {
        return false;
    }
    if (strcmp(name, read->target) != 0 && cairn_manifest_is_written(list, name)) {
        return true; /* the target has a row of its own */
    }
    if (strcmp(name, read->target) == 0 && is_only_read(list, name)) {
        return false;
    }
    return cairn_manifest_output(list, cairn_manifest_find(list, read->target), &closed) != CAIRN_OUTPUT_CLOSED ||
           closed.size == 0 || !cairn_facts_have_digest(&closed) ||
           !cairn_digest_equal(closed.digest, read->facts.digest);
}

/* The mark of the rename itself tells on which host the row has got its time. NULL: the place gets no
 * marks, or the call was never made. */
static const cairn_input_note *find_mark_of(const cairn_input_list *list, const cairn_input_note *rename)
{
    const cairn_input_note *next = NULL;

    for (cairn_manifest_rows rows = find_kind(list, rename->target, CAIRN_NOTED_MARK); has_any(rows); rows.begin++) {
        const uint64_t time_ns = rows.begin->origin.time_ns;

        if (time_ns >= rename->origin.time_ns && (next == NULL || time_ns < next->origin.time_ns)) {
            next = rows.begin;
        }
    }
    return next;
}

/* A CLOSED row is measured after its cut, when another rank may have changed the file again. */
static bool is_as_at_cut(const cairn_input_note *closed)
{
    return closed->facts.changed_ns != 0 &&
           cairn_file_time_is_settled(closed->facts.changed_ns, closed->origin.time_ns);
}

bool cairn_manifest_was_so_at(const cairn_input_list *list, const cairn_input_note *rename, uint64_t attempt)
{
    const cairn_input_note *const own = find_mark_of(list, rename);
    const cairn_input_note *last = NULL; /* of the job's earlier changes */

    if (own == NULL || rename->origin.attempt < attempt ||
        cairn_manifest_has(list, rename->target, CAIRN_NOTED_STREAM) ||
        cairn_manifest_covers(list, rename->target, CAIRN_NOTED_MOVED)) {
        return false;
    }
    for (cairn_manifest_rows rows = cairn_manifest_find(list, rename->target); has_any(rows); rows.begin++) {
        const cairn_input_note *const row = rows.begin;

        if ((row->kind == CAIRN_NOTED_MARK || row->kind == CAIRN_NOTED_CLOSED) && cairn_manifest_may_follow(own, row) &&
            (last == NULL || row->origin.time_ns > last->origin.time_ns)) {
            last = row;
        }
    }
    if (last == NULL) {
        return true;
    }
    return last->kind == CAIRN_NOTED_CLOSED && is_as_at_cut(last) && last->origin.step == rename->origin.step &&
           last->origin.attempt <= attempt && last->facts.size == rename->facts.size &&
           last->facts.modified_ns == rename->facts.modified_ns;
}
