/* The answer is made, and asked about: see answer.h. */
#include "extras/scan/answer/answer_parts.h"

#include <stdlib.h>

cairn_status cairn_answer_make(cairn_answer_rows **out, cairn_groups *groups, cairn_runs *runs, cairn_spill *spill,
                               const cairn_query *query, const cairn_columns *columns, cairn_error *error)
{
    cairn_sorted sorted = {.groups = 0};
    cairn_status status;

    *out = NULL;
    if (runs != NULL && runs->count > 0) {
        status = cairn_spill_groups(spill, groups, runs, error);
        status = status == CAIRN_OK ? answer_sort_alone(runs, groups->shape, spill, query, &sorted, error) : status;
        return status == CAIRN_OK ? cairn_answer_of_sorted(out, &sorted, 1, groups->shape, spill, query, columns, error)
                                  : status;
    }
    cairn_answer_rows *a = calloc(1, sizeof *a);
    if (a == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the answer");
    }
    answer_begin(a, groups->shape, query, error);
    a->columns = columns;
    status = answer_sort_rows(a, groups, &a->rows);
    a->count = answer_limited(a, a->rows.count);
    if (status != CAIRN_OK) {
        cairn_answer_free(a);
        return status;
    }
    *out = a;
    return CAIRN_OK;
}

const bool *cairn_answer_has_numbers(const cairn_answer_rows *a)
{
    return a->has_numbers;
}

bool cairn_answer_has_lost(const cairn_answer_rows *a)
{
    return a->lost;
}

bool cairn_answer_has_formulas(const cairn_answer_rows *a)
{
    return a->formulas;
}

const bool *cairn_answer_numeric(const cairn_answer_rows *a)
{
    return a->numeric;
}

const bool *cairn_answer_some_numbers(const cairn_answer_rows *a)
{
    return a->some_numbers;
}
