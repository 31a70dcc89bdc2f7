/* What the first bytes of a text say: how it is written (dialect.h), where its header is, and
 * what is in its columns. */
#include "extras/scan/plan/plan_parts.h"
#include "extras/scan/query/expr.h"
#include "extras/scan/table/dialect/dialect.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/path.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool plan_ends_with(const char *name, size_t length, const char *ending)
{
    size_t bytes = strlen(ending);

    return length > bytes && strncasecmp(name + length - bytes, ending, bytes) == 0;
}

/* Name the difference of a header. */
static cairn_status check_columns(const cairn_plan *plan, const cairn_plan_file *file, const cairn_columns *columns,
                                  cairn_error *error)
{
    const char *first = plan->files[0].path;

    for (uint32_t i = 0; i < columns->count && i < plan->columns.count; i++) {
        if (!cairn_same_name(columns->name[i], plan->columns.name[i])) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: column %u is %.80s, but it is %.80s in %s", file->path,
                              i + 1, columns->name[i], plan->columns.name[i], first);
        }
    }
    if (columns->count != plan->columns.count) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: has %u column%s, but %s has %u", file->path, columns->count,
                          cairn_plural(columns->count), first, plan->columns.count);
    }
    return CAIRN_OK;
}

static cairn_status count_kinds(cairn_plan *plan, const cairn_plan_file *file, plan_sampled *s, cairn_sample text)
{
    uint32_t columns = plan->columns.count;

    if (s->kinds == NULL) {
        s->kinds = calloc(columns, sizeof *s->kinds);
        if (s->kinds == NULL) {
            return CAIRN_E_NOMEM;
        }
    }
    if (plan_has_catalogue(plan, file)) {
        return CAIRN_OK;
    }
    bool padded = false;
    cairn_status status = cairn_kinds_sample(text.text, text.bytes, (size_t)file->data_start, text.whole,
                                             plan->delimiter, columns, s->kinds, &padded);

    s->padded = s->padded || (padded && file->compression != CAIRN_HDF5 && !s->options->as_is);
    if (text.whole && file->compression != CAIRN_HDF5) {
        plan_look_at_last_row(plan, file, s, (cairn_field){text.text, text.bytes});
    }
    return status;
}

/* The first row says how many columns there are, and not how they are named. */
static cairn_status check_first_row(const cairn_plan *plan, const cairn_plan_file *file, const cairn_columns *found,
                                    cairn_error *error)
{
    return file->compression == CAIRN_HDF5
               ? cairn_fail(error, CAIRN_E_INVALID, "%s: is HDF5, whose columns have names", file->path)
           : found->count == plan->columns.count
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_INVALID, "%s: its first row has %u field%s, but %u %s named", file->path,
                            found->count, cairn_plural(found->count), plan->columns.count,
                            cairn_plural_of(plan->columns.count, "column is", "columns are"));
}

/* ---------------------------------------------------------------- how a text is written */

/* data.tsv and data.tsv.gz */
static char favoured_by_name(const char *path)
{
    static const struct {
        const char *ending;
        char delimiter;
    } known[] = {{".tsv", '\t'}, {".tab", '\t'}, {".psv", '|'}};
    const char *name = cairn_path_base(path);
    size_t bytes = strlen(name);

    bytes -= plan_ends_with(name, bytes, ".gz") ? 3 : plan_ends_with(name, bytes, ".zst") ? 4 : 0;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (plan_ends_with(name, bytes, known[i].ending)) {
            return known[i].delimiter;
        }
    }
    return 0;
}

static const char *name_of(char delimiter)
{
    return delimiter == '\t'  ? "tab"
           : delimiter == ',' ? "','"
           : delimiter == ';' ? "';'"
           : delimiter == '|' ? "'|'"
           : delimiter == ' ' ? "a blank"
                              : "another byte";
}

/* Behind so many lines from `at` on. */
static size_t skip_lines(cairn_sample text, size_t at, uint32_t lines)
{
    for (uint32_t i = 0; i < lines && at < text.bytes; i++) {
        const char *feed = memchr(text.text + at, '\n', text.bytes - at);

        at = feed == NULL ? text.bytes : (size_t)(feed - text.text) + 1;
    }
    return at;
}

/* Without the lines that --skip leaves out, which say nothing about the table. */
static cairn_sample below_skipped(const plan_sampled *s, cairn_sample text)
{
    size_t at = skip_lines(text, 0, s->options->text.skip);

    return (cairn_sample){text.text + at, text.bytes - at, text.whole};
}

static void find_delimiter(cairn_plan *plan, const char *path, const plan_sampled *s, cairn_sample text)
{
    char favour = favoured_by_name(path), other;
    size_t behind;

    plan->delimiter = cairn_find_separator_line(text, &behind);
    if (plan->delimiter == 0) {
        plan->delimiter = cairn_find_delimiter(below_skipped(s, text), favour, s->options->text.comma, &other);
        if (other != 0 && plan->delimiter != favour) {
            plan_say(plan, PLAN_DELIMITER,
                     "%s: its fields are taken to be separated by %s, but %s would fit too: choose with --delimiter",
                     path, name_of(plan->delimiter), name_of(other));
        }
    }
}

/* Of all files together: what is text in one of them is text in all. */
static void find_quotes(cairn_plan *plan, const char *path, plan_sampled *s, cairn_sample text)
{
    uint64_t row = 0;

    if (!s->quotes_known) {
        s->quotes = cairn_find_quotes(text, plan->delimiter, &row);
        s->quotes_known = s->quotes != CAIRN_QUOTES_RFC;
        s->had_quotes = s->had_quotes || (!s->quotes_known && memchr(text.text, '"', text.bytes) != NULL);
    }
    if (row > 0 && s->quotes != CAIRN_QUOTES_RFC) {
        plan_say(plan, PLAN_QUOTES, "%s: line %llu has quotes that break RFC 4180: %s; choose with --quotes", path,
                 (unsigned long long)row,
                 s->quotes == CAIRN_QUOTES_NONE     ? "all quotes are taken as text"
                 : s->quotes == CAIRN_QUOTES_SPACED ? "the spaces around them are dropped"
                                                    : "a backslash is taken to escape the quote after it");
    }
}

/* text: what was read of the file. It becomes what csv.h reads, in `made`. An edited form is edited
 * from byte `from` on. */
static cairn_status recode(const cairn_plan *plan, const char *path, cairn_form form, uint64_t from, cairn_sample *text,
                           cairn_recoder **made, cairn_error *error)
{
    cairn_status status = cairn_recoder_open(made, form, plan->encoding, plan->delimiter, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (form.edited) {
        cairn_recoder_edit(*made, plan->edits, from);
    }
    return cairn_recoder_put(*made, text->text, text->bytes, text->whole, path, &text->text, &text->bytes, error);
}

/* Everything that is not known yet of how the text is written. *made is to be closed when `text` is
 * not needed any more. */
static cairn_status find_form(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_sample *text,
                              cairn_recoder **made, cairn_error *error)
{
    const char *path = file->path, *why;
    cairn_sample raw = *text;
    cairn_recoder *first = NULL;
    char other[48];
    cairn_status status = CAIRN_OK;
    uint64_t row;

    file->form = (cairn_form){.charset = (uint8_t)cairn_find_charset(raw.text, raw.bytes),
                              .comma = s->options->text.comma,
                              .edited = plan->edits.comment != '\0' || plan->edits.thousands != '\0' ||
                                        plan->edits.missing[0] != '\0'};
    if (file->form.charset == CAIRN_CHARSET_KEPT && plan->encoding[0] != '\0') {
        file->form.charset = CAIRN_CHARSET_NAMED;
    }
    if (file->form.charset != CAIRN_CHARSET_KEPT) {
        status = recode(plan, path, (cairn_form){.charset = file->form.charset}, 0, text, &first, error);
    }
    if (status == CAIRN_OK && (why = cairn_why_no_text(text->text, text->bytes)) != NULL) {
        status = cairn_fail(error, CAIRN_E_INVALID, "%s: %s", path, why);
    }
    if (status == CAIRN_OK) {
        file->form.lines = (uint8_t)cairn_find_line_ends(*text);
        if (file->form.lines != CAIRN_LINES_FEED || plan->edits.comment != '\0') {
            cairn_form lines = {
                .charset = file->form.charset, .lines = file->form.lines, .edited = plan->edits.comment != '\0'};

            cairn_recoder_close(first);
            *text = raw;
            status = recode(plan, path, lines, skip_lines(raw, 0, s->options->text.skip), text, &first, error);
        }
    }
    if (status == CAIRN_OK) {
        if (plan->delimiter == 0) {
            find_delimiter(plan, path, s, *text);
        }
        s->aligned = plan->delimiter == ' ' && (s->aligned || cairn_is_aligned(below_skipped(s, *text)));
        file->form.aligned = s->aligned;
        find_quotes(plan, path, s, *text);
        file->form.quotes = (uint8_t)s->quotes;
        /* Files without any need no care. */
        if (file->form.quotes != CAIRN_QUOTES_RFC && text->whole && memchr(text->text, '"', text->bytes) == NULL) {
            file->form.quotes = CAIRN_QUOTES_RFC;
        }
        row = cairn_find_other_text(*text, other);
        if (row > 0) {
            plan_say(plan, PLAN_ENCODING,
                     "%s: line %llu is not UTF-8 (%s): its bytes are kept as they are; for a Western European Windows "
                     "file use --encoding windows-1252",
                     path, (unsigned long long)row, other);
        }
        *text = raw;
    }
    cairn_recoder_close(first);
    return status == CAIRN_OK && !cairn_form_is_plain(file->form)
               ? recode(plan, path, file->form, UINT64_MAX, text, made, error)
               : status;
}

/* ---------------------------------------------------------------- the first bytes of a file */

/* Where the header is, or the first row if there is none. */
static size_t find_start(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, cairn_sample text)
{
    size_t at = cairn_csv_mark_bytes(text.text, text.bytes), behind;

    if (file->compression == CAIRN_HDF5 || s->options->as_is) {
        return at;
    }
    if (cairn_find_separator_line(text, &behind) != 0) {
        at = behind;
    }
    at = skip_lines(text, at, s->options->text.skip);
    if (s->headless) {
        return at;
    }
    if (s->options->text.skip_said) {
        cairn_sample rest = {text.text + at, text.bytes - at, text.whole};
        bool is_comment = rest.bytes > 0 && plan->edits.comment != '\0' && rest.text[0] == plan->edits.comment;

        return at + (is_comment ? cairn_find_header(rest, plan->delimiter, plan->edits.comment).at : 0);
    }
    cairn_header_place header = cairn_find_header(text, plan->delimiter, plan->edits.comment);

    if (header.titles > 0) {
        size_t bytes = strcspn(text.text + header.at, "\r\n");

        plan_say(
            plan, PLAN_HEADER,
            "%s: its header is taken to be '%.*s', and the lines above it are skipped as a title; --skip 0 reads all%s",
            file->path, (int)(bytes < 60 ? bytes : 60), text.text + header.at,
            text.text[header.at] == '#' ? ", and --comment '#' leaves out comments" : "");
    } else if (header.doubtful) {
        plan_say(plan, PLAN_HEADER,
                 "%s: several columns have no name: if its first line is a title, --skip 1 leaves it out", file->path);
    }
    return header.at;
}

/* As R writes it. A file without rows has the same header as the others. */
static cairn_status name_rows(cairn_plan *plan, const cairn_plan_file *file, cairn_sample text, size_t data_start,
                              cairn_columns *columns)
{
    static const char name[] = "row.names";
    const cairn_columns *known = &plan->columns;
    bool as_others = known->count == columns->count + 1 && strcmp(known->name[0], name) == 0;
    uint32_t rows = cairn_rows_with_names(text, data_start, plan->delimiter, columns->count);
    /* One row alone may have a field too many. */
    bool has_names = data_start == text.bytes ? as_others
                     : rows == 1              ? as_others || text.text[data_start] == '"'
                                              : rows > 1;

    if (columns->count == CAIRN_COLUMNS_MAX || !has_names) {
        return CAIRN_OK;
    }
    char *first = CAIRN_RESIZE(columns->name, columns->count + (size_t)1) ? strdup(name) : NULL;
    if (first == NULL) {
        return CAIRN_E_NOMEM;
    }
    memmove(columns->name + 1, columns->name, columns->count * sizeof *columns->name);
    columns->name[0] = first;
    columns->count++;
    plan_say(plan, PLAN_NAMES,
             "%s: its header has one name fewer than its rows have fields, as R writes it: the first "
             "column is named %s",
             file->path, name);
    return CAIRN_OK;
}

/* A file whose columns are others: perhaps only its delimiter is. */
static cairn_status check_delimiter(const cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s,
                                    cairn_sample text, cairn_status status, cairn_error *error)
{
    char other, own = cairn_find_delimiter(text, favoured_by_name(file->path), s->options->text.comma, &other);

    if (file == plan->files || own == plan->delimiter || memchr(text.text, own, text.bytes) == NULL) {
        return status;
    }
    *error = (cairn_error){CAIRN_OK, ""};
    return cairn_fail(error, status,
                      "%s: its fields are separated by %s, and those of the files before it by %s: all files must have "
                      "the same delimiter",
                      file->path, name_of(own), name_of(plan->delimiter));
}

/* The names in the header, or in the first row if there is none. Sets where the rows begin. */
static cairn_status take_header(cairn_plan *plan, cairn_plan_file *file, const plan_sampled *s, cairn_sample text,
                                size_t start, cairn_columns *columns, cairn_error *error)
{
    size_t behind;

    if (plan->delimiter == ' ' && !s->headless && start < text.bytes && text.text[start] == '#') {
        do {
            start++;
        } while (start < text.bytes && text.text[start] == ' ');
    }
    cairn_status status =
        cairn_csv_header(text.text + start, text.bytes - start, text.whole, plan->delimiter, columns, &behind, error);

    if (status != CAIRN_OK) {
        return cairn_wrap(error, status, "%s", file->path);
    }
    file->data_start = s->headless ? start : start + behind;
    return CAIRN_OK;
}

/* Quoted line breaks, and what is in the columns. `columns` is consumed. */
static cairn_status take_rows(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_sample text,
                              cairn_columns columns, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (!s->headless && !s->options->as_is && file->compression != CAIRN_HDF5 &&
        (status = name_rows(plan, file, text, (size_t)file->data_start, &columns)) != CAIRN_OK) {
        cairn_columns_free(&columns);
        return status;
    }
    file->careful = !cairn_plan_is_stream(file) && cairn_csv_has_quoted_newline(text.text, text.bytes, plan->delimiter);
    if (plan->columns.count == 0) {
        plan->columns = columns;
        return count_kinds(plan, file, s, text);
    }
    status = s->headless ? check_first_row(plan, file, &columns, error) : check_columns(plan, file, &columns, error);
    if (status == CAIRN_E_INVALID && file->compression != CAIRN_HDF5 && !s->options->as_is) {
        status = check_delimiter(plan, file, s, text, status, error);
    }
    cairn_columns_free(&columns);
    return status == CAIRN_OK ? count_kinds(plan, file, s, text) : status;
}

/* text: recoded from `raw`, but not edited, since edits begin behind the header. */
static cairn_status take_sample(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_sample raw,
                                cairn_sample text, cairn_error *error)
{
    cairn_columns columns = {0, NULL};
    cairn_recoder *edited = NULL;
    size_t start = find_start(plan, file, s, text);
    cairn_status status = s->headless ? CAIRN_OK : take_header(plan, file, s, text, start, &columns, error);

    if (status == CAIRN_OK && file->form.edited) {
        text = raw;
        status = recode(plan, file->path, file->form, s->headless ? start : file->data_start, &text, &edited, error);
    }
    if (status == CAIRN_OK && s->headless) {
        status = take_header(plan, file, s, text, start, &columns, error);
    }
    if (status == CAIRN_OK) {
        status = take_rows(plan, file, s, text, columns, error);
    } else {
        cairn_columns_free(&columns);
    }
    cairn_recoder_close(edited);
    return status;
}

/* Behind the header there is a whole row. */
static bool is_enough(const cairn_plan *plan, const plan_sampled *s, cairn_sample text)
{
    size_t start = cairn_csv_mark_bytes(text.text, text.bytes), row = start;

    for (int i = 0; i < (s->headless ? 1 : 2) && !text.whole; i++) {
        size_t next = cairn_csv_next_row(CAIRN_CSV_FIELD, text.text + row, text.bytes - row, plan->delimiter);

        if (next == SIZE_MAX) {
            return false;
        }
        row += next;
    }
    return true;
}

cairn_status plan_look_at_text(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_sample text,
                               bool *enough, cairn_error *error)
{
    const cairn_sample raw = text;
    cairn_recoder *made = NULL;
    cairn_status status = CAIRN_OK;

    *enough = true;
    file->form = (cairn_form){0};
    if (text.bytes == 0) { /* no rows, and no header: see cairn_plan_empty */
        return CAIRN_OK;
    }
    if (file->compression == CAIRN_HDF5 || s->options->as_is) {
        plan->delimiter = plan->delimiter == 0 ? ',' : plan->delimiter;
    } else {
        status = find_form(plan, file, s, &text, &made, error);
    }
    if (status == CAIRN_OK && text.bytes > 0) {
        *enough = is_enough(plan, s, text) || text.bytes >= PLAN_SAMPLE_MAX;
        status = *enough ? take_sample(plan, file, s, raw, text, error) : CAIRN_OK;
    }
    cairn_recoder_close(made);
    return status;
}
