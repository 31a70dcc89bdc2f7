/* From runs of groups, ordered by the hashes of their keys, to runs in the order of the answer: see
 * answer.h.
 *
 * Groups of one key come together by merging; what is merged is collected in a table that fits in
 * memory, sorted, and written out again. The runs that come of it are merged once more when the
 * answer is printed. */
#include "extras/scan/answer/answer_parts.h"

#include <stdlib.h>
#include <unistd.h>

/* Of the memory that there is, the groups that are sorted at once take no more than this part:
 * their rows take as much again, and those who read still have theirs. */
enum { SORT_SHARE = 8, STEP_GROUPS = 1 << 14 };

struct cairn_sorter {
    cairn_answer_rows about; /* what rows are compared by */
    cairn_spill *spill;
    cairn_runs runs; /* what is merged */
    uint32_t keep;   /* of them are not made here */
    cairn_range range;
    cairn_merge *merge; /* NULL: not begun */
    cairn_groups chunk;
    cairn_sorted sorted;
};

/* ---------------------------------------------------------------- what is sorted */

void cairn_sorted_drop(cairn_sorted *sorted)
{
    cairn_runs_remove_files(&sorted->runs);
    cairn_runs_free(&sorted->runs);
    *sorted = (cairn_sorted){.groups = 0};
}

void cairn_sorted_pack(const cairn_sorted *sorted, const char *folder, cairn_pack *pack)
{
    cairn_pack_u64(pack, sorted->groups);
    cairn_pack_u8(pack, sorted->steady);
    for (uint32_t i = 0; i < CAIRN_GROUP_COLUMNS_MAX; i++) {
        cairn_pack_u8(pack, sorted->numeric[i]);
    }
    cairn_runs_pack(&sorted->runs, folder, pack);
}

cairn_status cairn_sorted_unpack(cairn_sorted *sorted, const char *folder, cairn_unpack *unpack)
{
    sorted->groups = cairn_unpack_u64(unpack);
    sorted->steady = cairn_unpack_u8(unpack) != 0;
    for (uint32_t i = 0; i < CAIRN_GROUP_COLUMNS_MAX; i++) {
        sorted->numeric[i] = cairn_unpack_u8(unpack) != 0;
    }
    return cairn_runs_unpack(&sorted->runs, folder, unpack);
}

void cairn_sorted_agree(const cairn_sorted *sorted, uint32_t count, bool numeric[CAIRN_GROUP_COLUMNS_MAX])
{
    for (uint32_t k = 0; k < CAIRN_GROUP_COLUMNS_MAX; k++) {
        numeric[k] = true;
        for (uint32_t i = 0; i < count; i++) {
            numeric[k] = numeric[k] && sorted[i].numeric[k];
        }
    }
}

bool cairn_sorted_fits(const cairn_sorted *sorted, const bool numeric[CAIRN_GROUP_COLUMNS_MAX])
{
    return sorted->steady && (sorted->runs.count == 0 || memcmp(sorted->numeric, numeric, sizeof sorted->numeric) == 0);
}

/* ---------------------------------------------------------------- sorting */

cairn_status cairn_sorter_begin(cairn_sorter **out, cairn_runs *runs, uint32_t part, uint32_t parts,
                                const bool *numeric, cairn_shape shape, cairn_spill *spill, const cairn_query *query,
                                cairn_error *error)
{
    cairn_sorter *s = calloc(1, sizeof *s);
    cairn_status status = s == NULL ? CAIRN_E_NOMEM : cairn_groups_init(&s->chunk, shape);

    if (status != CAIRN_OK) {
        cairn_runs_free(runs);
        free(s);
        return cairn_fail(error, status, "sorting groups");
    }
    answer_begin(&s->about, shape, query, error);
    if (numeric != NULL) {
        memcpy(s->about.numeric, numeric, sizeof s->about.numeric);
    }
    s->spill = spill;
    s->runs = *runs;
    *runs = (cairn_runs){0};
    s->keep = s->runs.count;
    s->range = (cairn_range){(uint32_t)((uint64_t)CAIRN_SLICES * part / parts),
                             (uint32_t)((uint64_t)CAIRN_SLICES * (part + UINT64_C(1)) / parts)};
    s->sorted.steady = true;
    *out = s;
    return CAIRN_OK;
}

static cairn_status write_chunk(cairn_sorter *s)
{
    cairn_answer_rows *a = &s->about;
    bool before[CAIRN_GROUP_COLUMNS_MAX];
    rows some = {0};
    cairn_run_writer writer;

    memcpy(before, a->numeric, sizeof before);
    cairn_status status = answer_sort_rows(a, &s->chunk, &some);
    s->sorted.steady =
        s->sorted.steady && (s->sorted.runs.count == 0 || memcmp(before, a->numeric, sizeof before) == 0);
    if (status == CAIRN_OK) {
        status = cairn_spill_begin(s->spill, &writer, a->shape, a->error);
    }
    if (status == CAIRN_OK) {
        for (uint64_t i = 0; i < answer_limited(a, some.count) && status == CAIRN_OK; i++) {
            if (i + CAIRN_GROUPS_AHEAD < some.count) {
                cairn_groups_fetch(&s->chunk, answer_row(&some, i + CAIRN_GROUPS_AHEAD)->group,
                                   answer_row(&some, i + CAIRN_GROUPS_AHEAD / 2)->group);
            }
            status = cairn_run_put(&writer, &s->chunk, answer_row(&some, i)->group, a->error);
        }
        if (status == CAIRN_OK) {
            status = cairn_run_end(&writer, &s->sorted.runs, a->error);
        } else {
            cairn_run_abandon(&writer);
        }
    }
    answer_free_rows(&some);
    if (status == CAIRN_OK) {
        cairn_groups_drop(&s->chunk);
    }
    return status;
}

static cairn_status open_merge(cairn_sorter *s)
{
    const cairn_answer_rows *a = &s->about;
    cairn_status status =
        cairn_spill_reduce(s->spill, &s->runs, &s->keep, s->range, a->shape, &cairn_merge_by_key, a->error);

    if (status == CAIRN_OK && (s->merge = calloc(1, sizeof *s->merge)) == NULL) {
        status = CAIRN_E_NOMEM;
    }
    return status == CAIRN_OK ? cairn_merge_open(s->merge, s->runs.run, s->runs.count, s->range, a->shape,
                                                 &cairn_merge_by_key, a->error)
                              : status;
}

static cairn_status step(cairn_sorter *s, bool *done)
{
    cairn_error *error = s->about.error;
    cairn_status status = s->merge == NULL ? open_merge(s) : CAIRN_OK;

    for (uint32_t i = 0; i < STEP_GROUPS && status == CAIRN_OK && !*done; i++) {
        const cairn_run_reader *from = NULL;
        status = cairn_merge_next(s->merge, &from, error);
        *done = status == CAIRN_OK && from == NULL;
        if (from != NULL && status == CAIRN_OK) {
            s->sorted.groups++;
            status = cairn_groups_append(&s->chunk, &from->one, cairn_groups_one(&from->one));
        }
        if (status == CAIRN_OK &&
            (*done ? s->chunk.count > 0 : cairn_groups_bytes(&s->chunk) > s->spill->memory / SORT_SHARE)) {
            return write_chunk(s);
        }
    }
    return status;
}

cairn_status cairn_sorter_step(cairn_sorter *s, bool *done, cairn_sorted *sorted)
{
    *done = false;
    cairn_status status = step(s, done);

    if (status != CAIRN_OK) {
        return s->about.error->status == CAIRN_OK ? cairn_fail(s->about.error, status, "sorting groups") : status;
    }
    if (*done) {
        memcpy(s->sorted.numeric, s->about.numeric, sizeof s->sorted.numeric);
        *sorted = s->sorted;
        s->sorted = (cairn_sorted){.groups = 0};
    }
    return CAIRN_OK;
}

void cairn_sorter_free(cairn_sorter *s)
{
    if (s == NULL) {
        return;
    }
    if (s->merge != NULL) {
        cairn_merge_close(s->merge);
        free(s->merge);
    }
    for (uint32_t i = s->keep; i < s->runs.count; i++) {
        (void)unlink(s->runs.run[i].path);
    }
    cairn_runs_free(&s->runs);
    cairn_groups_free(&s->chunk);
    cairn_sorted_drop(&s->sorted);
    free(s);
}

/* ---------------------------------------------------------------- the answer */

static cairn_status sort_once(const cairn_runs *runs, const bool *numeric, cairn_shape shape, cairn_spill *spill,
                              const cairn_query *query, cairn_sorted *sorted, cairn_error *error)
{
    cairn_sorter *sorter = NULL;
    cairn_runs copy = {0};
    bool done = false;
    cairn_status status = cairn_runs_copy(&copy, runs);

    if (status != CAIRN_OK) {
        cairn_runs_free(&copy);
        return cairn_fail(error, status, "sorting groups");
    }
    status = cairn_sorter_begin(&sorter, &copy, 0, 1, numeric, shape, spill, query, error);
    while (status == CAIRN_OK && !done) {
        status = cairn_sorter_step(sorter, &done, sorted);
    }
    cairn_sorter_free(sorter);
    return status;
}

cairn_status answer_sort_alone(cairn_runs *runs, cairn_shape shape, cairn_spill *spill, const cairn_query *query,
                               cairn_sorted *sorted, cairn_error *error)
{
    bool numeric[CAIRN_GROUP_COLUMNS_MAX];
    cairn_status status = sort_once(runs, NULL, shape, spill, query, sorted, error);

    cairn_sorted_agree(sorted, 1, numeric);
    if (status == CAIRN_OK && !cairn_sorted_fits(sorted, numeric)) {
        cairn_sorted_drop(sorted);
        status = sort_once(runs, numeric, shape, spill, query, sorted, error);
    }
    if (spill->folder == NULL) {
        cairn_runs_remove_files(runs);
    }
    return status;
}

cairn_status cairn_answer_of_sorted(cairn_answer_rows **out, cairn_sorted *sorted, uint32_t count, cairn_shape shape,
                                    cairn_spill *spill, const cairn_query *query, const cairn_columns *columns,
                                    cairn_error *error)
{
    cairn_answer_rows *a = calloc(1, sizeof *a);
    uint32_t keep = 0;
    cairn_status status = a == NULL || (a->merge = calloc(1, sizeof *a->merge)) == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    *out = NULL;
    if (status == CAIRN_OK) {
        cairn_merge *merge = a->merge;
        answer_begin(a, shape, query, error);
        a->merge = merge;
        a->columns = columns;
        a->spill = spill;
        cairn_sorted_agree(sorted, count, a->numeric);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (status == CAIRN_OK) {
            a->count += sorted[i].groups;
            status = cairn_runs_move(&a->sorted, &sorted[i].runs);
        }
        cairn_sorted_drop(&sorted[i]);
    }
    if (status == CAIRN_OK) {
        cairn_merge_order order = answer_order(a);
        a->count = answer_limited(a, a->count);
        status = cairn_spill_reduce(spill, &a->sorted, &keep, cairn_all_slices, shape, &order, error);
    }
    if (status != CAIRN_OK) {
        cairn_answer_free(a);
        return error->status == CAIRN_OK ? cairn_fail(error, status, "the answer") : status;
    }
    *out = a;
    return CAIRN_OK;
}
