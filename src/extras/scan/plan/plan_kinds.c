/* What the samples of all files say of each column, and what is to be doubted about that. */
#include "extras/scan/plan/plan_parts.h"

#include <stdlib.h>
#include <string.h>

cairn_status plan_take_units(cairn_plan *plan, cairn_plan_file *file, const cairn_hdf5_text *text)
{
    free(file->units);
    file->units = NULL;
    cairn_status status = cairn_hdf5_text_units(text, &file->units);

    if (status == CAIRN_OK && file == plan->files && plan->grids.count == 0) {
        status = cairn_hdf5_text_grids(text, &plan->grids);
    }
    return status;
}

static cairn_time_unit unit_of(const cairn_plan_file *file, uint32_t column)
{
    return file->units == NULL ? (cairn_time_unit){0} : file->units[column];
}

/* Whether the column counts time in some file. *differ: not in all files, or not alike. */
static bool counts_time(const cairn_plan *plan, uint32_t column, bool *differ)
{
    const cairn_time_unit first = unit_of(&plan->files[0], column);
    bool counts = false;

    *differ = false;
    for (uint32_t i = 0; i < plan->file_count; i++) {
        const cairn_time_unit unit = unit_of(&plan->files[i], column);

        counts = counts || unit.tick != 0;
        *differ = *differ || memcmp(&unit, &first, sizeof unit) != 0;
    }
    return counts;
}

static cairn_holds find_holds(const cairn_kinds *kinds, cairn_date_order said)
{
    cairn_holds holds = cairn_kinds_hold(kinds);

    if (said == CAIRN_ORDER_UNKNOWN || (!cairn_holds_times(holds) && holds != CAIRN_HOLDS_AMBIGUOUS)) {
        return holds;
    }
    return said == CAIRN_ORDER_DAY_FIRST ? CAIRN_HOLDS_DAY_FIRST : CAIRN_HOLDS_MONTH_FIRST;
}

static const char *find_disorder(const cairn_kinds *kinds, cairn_holds holds)
{
    if (holds == CAIRN_HOLDS_AMBIGUOUS) {
        return "dates or times that are compared as strings, not by time: --dates day-first or month-first says what "
               "01/02/2024 is";
    }
    if (cairn_holds_times(holds)) {
        return NULL;
    }
    if ((kinds->mixed > 0 || cairn_kinds_dates(kinds) > kinds->dates) && cairn_kinds_dates(kinds) > kinds->texts / 2) {
        return "dates or times that are compared as strings, not by time: forms like 2024-01-31 09:30 are read as "
               "times";
    }
    return kinds->amounts > kinds->texts / 2
               ? "numbers with commas, units or currencies, which are compared as strings, not by value (--decimal "
                 "comma reads 9,5, and --thousands comma 1,234)"
               : NULL;
}

/* Semicolons and decimal commas are the signs of a locale that parts thousands by points. */
static bool may_group_by_points(const cairn_plan *plan, const plan_sampled *s)
{
    bool may = plan->delimiter == ';';

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        may = may || s->kinds[i].commas > 0;
    }
    return may && !s->options->text.decimal_said && plan->edits.thousands == 0 &&
           plan->files[0].compression != CAIRN_HDF5;
}

static const char *find_doubt(const cairn_plan *plan, const plan_sampled *s, uint32_t column, bool by_points)
{
    const cairn_kinds *kinds = &s->kinds[column];

    if (by_points && kinds->grouped > 0 && kinds->dotted == 0) {
        return "numbers like 1.500, which are read as decimals: --decimal comma reads their points as separators of "
               "thousands, and --decimal point confirms that they are not";
    }
    if (plan->holds[column] == CAIRN_HOLDS_UNKNOWN && kinds->absent > 0) {
        return "nothing but NA or the like in its first rows, which is read as text: --missing NA makes it a missing "
               "value";
    }
    if (kinds->padded > 0 && !plan->trims && !s->options->text.spaces_said &&
        plan->files[0].compression != CAIRN_HDF5) {
        return "strings with spaces around them, which are kept: --spaces trim drops them, and --spaces keep confirms "
               "them";
    }
    return NULL;
}

static bool has_twin(const cairn_columns *columns, uint32_t column)
{
    for (uint32_t i = 0; i < columns->count; i++) {
        if (i != column && cairn_same_when_trimmed(columns->name[i], columns->name[column])) {
            return true;
        }
    }
    return false;
}

/* Unless `all`, names that differ only in their spaces keep them, so that a query can name each. */
static void trim_names(cairn_columns *columns, bool all)
{
    for (uint32_t i = 0; i < columns->count; i++) {
        const size_t bytes = strlen(columns->name[i]);
        const cairn_field name = cairn_field_trim((cairn_field){columns->name[i], bytes});

        if (name.bytes < bytes && (all || !has_twin(columns, i))) {
            memmove(columns->name[i], name.text, name.bytes);
            columns->name[i][name.bytes] = '\0';
        }
    }
}

static uint32_t count_text_files(const cairn_plan *plan)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < plan->file_count; i++) {
        count += plan->files[i].compression != CAIRN_HDF5;
    }
    return count;
}

cairn_status plan_judge_columns(cairn_plan *plan, const plan_sampled *s)
{
    const cairn_text_options *said = &s->options->text;

    plan->holds = calloc(plan->columns.count + (size_t)1, sizeof *plan->holds);
    plan->disorder = calloc(plan->columns.count + (size_t)1, sizeof *plan->disorder);
    plan->doubt = calloc(plan->columns.count + (size_t)1, sizeof *plan->doubt);
    if (plan->holds == NULL || plan->disorder == NULL || plan->doubt == NULL) {
        return CAIRN_E_NOMEM;
    }
    plan->trims = said->spaces_said ? said->trim : s->padded;
    const uint32_t text_files = s->options->as_is ? 0 : count_text_files(plan);

    /* With one column, a blank line is how a missing value is written. */
    plan->edits.skips_blank_rows = text_files > 0 && plan->columns.count > 1;
    /* The columns of an HDF5 file are looked up by their names. */
    if (plan->trims || (!said->spaces_said && text_files == plan->file_count)) {
        trim_names(&plan->columns, plan->trims);
    }
    if (s->kinds == NULL) {
        return CAIRN_OK;
    }
    const bool by_points = may_group_by_points(plan, s);

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        bool differ;

        plan->holds[i] = counts_time(plan, i, &differ) ? CAIRN_HOLDS_TICKS : find_holds(&s->kinds[i], said->dates);
        plan->disorder[i] = find_disorder(&s->kinds[i], plan->holds[i]);
        plan->doubt[i] = differ ? "times that the files count in different units: only a comparison with a date "
                                  "converts them"
                                : find_doubt(plan, s, i, by_points);
    }
    return CAIRN_OK;
}
