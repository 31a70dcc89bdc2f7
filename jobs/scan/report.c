/* What process 0 says: the answer, warnings about the input, the closing line, and now and then how
 * far the read is. */
#include "scan.h"

#include "extras/scan/number/number.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PROGRESS_AFTER = 3, PROGRESS_EVERY = 2, EACH_MAX = 8 };

void scan_bytes_text(uint64_t bytes, char *text, size_t room)
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    double value = (double)bytes;
    size_t unit = 0;

    while (value >= 1000 && unit < 4) {
        value /= 1000;
        unit++;
    }
    (void)snprintf(text, room, unit == 0 ? "%.0f %s" : "%.1f %s", value, units[unit]);
}

/* To a name beside it first, so that --output never holds half an answer; but what is no regular
 * file (a device, a FIFO, a link) is written as it is, never replaced. */
static cairn_status print_to_file(scan *s, cairn_answer_rows *answer, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status;
    struct stat found;
    bool beside = lstat(s->options.output, &found) != 0 || S_ISREG(found.st_mode);

    (void)cairn_path_format(path, NULL, "%s%s", s->options.output, beside ? ".part" : "");
    FILE *out = fopen(path, "w");
    if (out == NULL) {
        return cairn_fail(error, CAIRN_E_IO, "%s: %s", s->options.output, strerror(errno));
    }
    status = cairn_answer_print(answer, out, s->options.format);
    int saved = errno;
    if (status == CAIRN_OK && (fflush(out) != 0 || (fsync(fileno(out)) != 0 && errno != EINVAL))) {
        saved = errno;
        status = CAIRN_E_IO;
    }
    if (fclose(out) != 0 && status == CAIRN_OK) {
        saved = errno;
        status = CAIRN_E_IO;
    }
    if (status == CAIRN_OK && beside && rename(path, s->options.output) != 0) {
        saved = errno;
        status = CAIRN_E_IO;
    }
    if (status != CAIRN_OK) {
        if (beside) {
            (void)unlink(path);
        }
        return error->status != CAIRN_OK ? status
                                         : cairn_fail(error, status, "%s: %s", s->options.output, strerror(saved));
    }
    (void)cairn_path_parent(path, s->options.output);
    return beside && access(path, R_OK) == 0 ? cairn_sync_directory(path, error) : CAIRN_OK;
}

/* What looks like the smallest number may be another one. */
static void warn_of_texts(const scan *s, const cairn_answer_rows *answer)
{
    for (uint32_t i = 0; i < s->query.value_count; i++) {
        const char *name = s->plan.columns.name[s->query.value_column[i]];

        if (cairn_answer_has_numbers(answer)[i]) {
            fprintf(stderr,
                    "scan: warning: %s holds both numbers and strings: min and max compare them as strings; "
                    "approx_quantile(%s, 0) is the smallest number\n",
                    name, name);
        }
    }
}

/* Samples had numbers, and most of all values are texts: the smallest number may not be what was
 * meant. */
static void warn_of_samples(const scan *s)
{
    const cairn_groups *total = &s->lead.total;

    for (uint32_t i = 0; i < s->query.aggregate_count; i++) {
        const cairn_aggregate *a = &s->query.aggregate[i];
        bool is_end = cairn_function_of(a)->is_end && !cairn_query_is_text(&s->query, a);
        const char *name = is_end ? s->plan.columns.name[s->query.value_column[a->value]] : NULL;

        if (is_end && total->bad[a->value].count > (total->selected - total->missing[a->value]) / 2) {
            fprintf(stderr,
                    "scan: warning: most values of %s are strings, but its first ones are numbers: min and max cover "
                    "only the numbers; --select '%s' --order-by '%s' shows the strings\n",
                    name, name, name);
            return;
        }
    }
}

/* Numbers that are ordered as texts have 9 behind 100. */
static void warn_of_order(const scan *s, const cairn_answer_rows *answer)
{
    for (uint32_t i = 0; i < s->query.order_count; i++) {
        uint32_t k = s->query.order[i].column;
        bool is_text = k < s->query.group_count && !cairn_answer_numeric(answer)[k];
        cairn_holds holds = is_text ? s->plan.holds[s->query.group_column[k]] : CAIRN_HOLDS_TEXTS;

        if (cairn_holds_times(holds)) {
            fprintf(stderr,
                    "scan: warning: %s holds both times and other strings: it is ordered as text; comparing it with a "
                    "date in --where skips the other strings\n",
                    s->plan.columns.name[s->query.group_column[k]]);
        } else if (holds == CAIRN_HOLDS_UNKNOWN ? cairn_answer_some_numbers(answer)[k]
                                                : cairn_holds_basic(holds) != CAIRN_HOLDS_TEXTS) {
            fprintf(stderr,
                    "scan: warning: %s holds both numbers and strings: it is ordered as text, so 9 comes after 100; "
                    "comparing it with a number in --where skips the strings\n",
                    s->plan.columns.name[s->query.group_column[k]]);
        }
    }
}

static cairn_field field_of(const char *text)
{
    return (cairn_field){text, strlen(text)};
}

static void print_spellings(const char *name, const cairn_spellings *found)
{
    cairn_pack condition = {0};
    cairn_pack option = {0};

    cairn_pack_name(&condition, field_of(name));
    cairn_pack_printf(&condition, " in (");
    cairn_pack_quoted(&condition, field_of(found->first), '\'');
    cairn_pack_printf(&condition, ", ");
    cairn_pack_quoted(&condition, field_of(found->second), '\'');
    cairn_pack_printf(&condition, ")");
    cairn_pack_where(&option, &condition);
    fprintf(stderr,
            "scan: warning: %s holds '%s' and '%s', which differ only in %s and are separate groups: "
            "%s without --group-by takes them together\n",
            name, found->first, found->second, found->differ_in_case ? "letter case" : "Unicode form",
            cairn_shell_text(&option));
    free(condition.data);
    free(option.data);
}

static void warn_of_spellings(const scan *s, cairn_answer_rows *answer)
{
    for (uint32_t k = 0; k < s->query.group_count && !s->query.selects; k++) {
        cairn_spellings found;

        if (!cairn_answer_numeric(answer)[k] && cairn_answer_find_spellings(answer, k, &found)) {
            print_spellings(s->plan.columns.name[s->query.group_column[k]], &found);
        }
    }
}

static cairn_status print_answer(scan *s, cairn_error *error)
{
    static char buffer[65536];
    scan_lead *lead = &s->lead;
    cairn_answer_rows *answer;
    cairn_status status =
        lead->sorted != NULL
            ? cairn_answer_of_sorted(&answer, lead->sorted, s->count, lead->total.shape, &s->spill, &s->query,
                                     &s->plan.columns, error)
            : cairn_answer_make(&answer, &lead->total, &lead->runs, &s->spill, &s->query, &s->plan.columns, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (s->options.format == CAIRN_FORMAT_HDF5) {
        status = cairn_answer_write(answer, s->options.output);
    } else if (s->options.output != NULL) {
        status = print_to_file(s, answer, error);
    } else {
        /* mpirun gives its processes terminals, on which each line would be a write. */
        (void)setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
        errno = 0;
        status = cairn_answer_print(answer, stdout, s->options.format);
        if (status != CAIRN_OK && error->status == CAIRN_OK) {
            (void)cairn_fail(error, status, "standard output: %s", strerror(errno));
        }
    }
    if (status == CAIRN_OK) {
        warn_of_texts(s, answer);
        warn_of_samples(s);
        warn_of_order(s, answer);
        warn_of_spellings(s, answer);
        if (cairn_answer_has_formulas(answer)) {
            fputs("scan: warning: some strings begin with =, +, - or @, and a spreadsheet would take them for "
                  "formulas: --format spreadsheet keeps them text\n",
                  stderr);
        }
        if (cairn_answer_has_lost(answer)) {
            fprintf(stderr, "scan: warning: strings that are not UTF-8 were altered, because JSON allows only UTF-8; "
                            "give their encoding with --encoding\n");
        }
    }
    cairn_answer_free(answer);
    return status;
}

/* 7,25 */
static bool has_decimal_comma(const char *text)
{
    size_t whole = strspn(text, "-+0123456789.");
    size_t digits = text[whole] == ',' ? strspn(text + whole + 1, "0123456789") : 0;

    /* 1,000 may be a thousand. */
    return whole > 0 && digits > 0 && digits != 3 && text[whole + 1 + digits] == '\0';
}

/* 1,234 or 1 234 or 1'234.5: the name of what stands between the groups; or NULL. */
static const char *find_thousands(const char *text)
{
    const char *at = text + (text[0] == '-');
    size_t digits = strspn(at, "0123456789");
    size_t gap = strcspn(at + digits, "0123456789");

    if (digits == 0 || digits > 3 || gap == 0 || gap > 3 || strspn(at + digits + gap, "0123456789") != 3) {
        return NULL;
    }
    at += digits;
    return *at == ','                                 ? "comma"
           : *at == '.'                               ? "point"
           : *at == '\''                              ? "apostrophe"
           : *at == ' ' || (unsigned char)*at >= 0x80 ? "space"
                                                      : NULL;
}

/* The row of a note, from 1 in its file. */
static uint64_t row_of(const scan *s, const cairn_note *note)
{
    uint64_t row = note->row + 1;

    for (uint32_t i = s->plan.files[s->plan.blocks[note->block].file].first_block; i < note->block; i++) {
        row += s->lead.share[i].rows;
    }
    return row;
}

/* If most rows begin with #, they are colours or tags. */
static void warn_of_comments(const scan *s)
{
    const cairn_note *note = &s->lead.total.comments;

    if (note->count == 0 || note->block >= s->plan.block_count ||
        note->count > s->lead.total.rows - s->lead.total.rows / 4 - 1 || s->options.text.comment_said) {
        return;
    }
    const cairn_plan_file *file = &s->plan.files[s->plan.blocks[note->block].file];

    if (file->compression != CAIRN_HDF5) {
        fprintf(stderr,
                "scan: warning: %llu %s read as data: --comment '#' leaves them out; the "
                "first: %s: row %llu\n",
                (unsigned long long)note->count,
                cairn_plural_of(note->count, "row begins with # and was", "rows begin with # and were"), file->path,
                (unsigned long long)row_of(s, note));
    }
}

/* `one` or `many` follows the count, and then `what`. Returns false if there is nothing to report. */
static bool print_note(const scan *s, const cairn_note *note, const char *one, const char *many, const char *what)
{
    if (note->count == 0 || note->block >= s->plan.block_count) {
        return false;
    }
    const cairn_plan_file *file = &s->plan.files[s->plan.blocks[note->block].file];
    uint64_t row = row_of(s, note);

    fprintf(stderr, "scan: %s%llu %s %s; the first: %s: row %llu",
            s->options.strict ? "" : "warning: ", (unsigned long long)note->count,
            cairn_plural_of(note->count, one, many), what, file->path, (unsigned long long)row);
    if (note->text[0] != '\0') {
        fputs(": ", stderr);
        for (const char *c = note->text; *c != '\0'; c++) {
            (void)putc((unsigned char)*c < 0x20 || *c == 0x7f ? '?' : *c, stderr);
        }
    }
    if (!s->options.text.comma && has_decimal_comma(note->text)) {
        fputs(" (--decimal comma reads it)", stderr);
    } else if (s->options.text.edits.thousands == '\0' && find_thousands(note->text) != NULL) {
        fprintf(stderr, " (--thousands %s reads it)", find_thousands(note->text));
    }
    fputs("\n", stderr);
    return true;
}

static const char *are_not(uint64_t count, bool numbers)
{
    return numbers ? cairn_plural_of(count, "is not a number", "are not numbers")
                   : cairn_plural_of(count, "is not a time", "are not times");
}

/* What is odd in the input; true: there is something. */
static bool print_notes(const scan *s)
{
    const cairn_groups *total = &s->lead.total;
    const uint32_t *where = NULL;
    uint32_t where_count = s->query.where == NULL ? 0 : cairn_expr_columns(s->query.where, &where);
    char what[700];
    const char *first = NULL;
    uint32_t empty = s->options.columns == NULL ? cairn_plan_empty(&s->plan, &first) : 0;
    bool any = empty > 0;

    if (empty > 0) {
        fprintf(stderr, "scan: %s%u %s empty, without a header row; the first: %s\n",
                s->options.strict ? "" : "warning: ", empty, cairn_plural_of(empty, "file is", "files are"), first);
    }
    for (uint32_t i = 0; i < s->query.value_count; i++) {
        bool numbers = cairn_query_wants_numbers(&s->query, i);
        const uint64_t count = total->bad[i].count;

        (void)snprintf(what, sizeof what, "of %s %s%s", s->plan.columns.name[s->query.value_column[i]],
                       are_not(count, numbers),
                       s->options.strict ? "" : cairn_plural_of(count, " and was left out", " and were left out"));
        any = ((numbers || cairn_query_has_time_keys(&s->query, i)) &&
               print_note(s, &total->bad[i], "value", "values", what)) ||
              any;
    }
    for (uint32_t i = 0; i < where_count; i++) {
        (void)snprintf(what, sizeof what, "of %s %s, as --where needs", s->plan.columns.name[where[i]],
                       are_not(total->bad_where[i].count, !cairn_expr_takes_times(s->query.where, where[i])));
        any = print_note(s, &total->bad_where[i], "value", "values", what) || any;
    }
    warn_of_comments(s);
    any = print_note(s, &total->few, "row has", "rows have", "fewer fields than the header") || any;
    any = print_note(s, &total->many, "row has", "rows have", "more fields than the header") || any;
    return print_note(s, &total->unclosed, "row has", "rows have",
                      "quotes that never end, or end before their field (--quotes none takes them as text)") ||
           any;
}

static void print_summary(scan *s)
{
    const cairn_groups *total = &s->lead.total;
    char bytes[40];
    uint64_t missing = 0;

    for (uint32_t i = 0; i < s->query.value_count; i++) {
        missing += total->missing[i];
    }
    scan_bytes_text(s->plan.bytes, bytes, sizeof bytes);
    fprintf(stderr, "scan: %llu row%s, %s, %u file%s, %u block%s, %u rank%s, %.2f s", (unsigned long long)total->rows,
            cairn_plural(total->rows), bytes, s->plan.file_count, cairn_plural(s->plan.file_count), s->plan.block_count,
            cairn_plural(s->plan.block_count), s->count, s->count == 1 ? "" : "s", cairn_monotonic() - s->began);
    if (s->restarted) {
        fputs(" since the restart", stderr);
    }
    if (s->survive.lost > 0) {
        fprintf(stderr, "; %u rank%s lost, and the others took over", s->survive.lost,
                s->survive.lost == 1 ? " was" : "s were");
    }
    if (s->query.where != NULL) {
        fprintf(stderr, "; %llu row%s selected", (unsigned long long)total->selected, cairn_plural(total->selected));
    }
    if (missing > 0) {
        fprintf(stderr, "; %llu missing value%s", (unsigned long long)missing, cairn_plural(missing));
    }
    uint32_t anew = s->generation % SCAN_DIVIDED;
    if (anew > 0) {
        fprintf(stderr, "; restarted %u time%s, because quoted line breaks were found", anew, anew == 1 ? "" : "s");
    }
    if (s->lead.read_again > 0) {
        fprintf(stderr, "; %u block%s read a second time at the end, %u of them in vain", s->lead.read_again,
                s->lead.read_again == 1 ? "" : "s", s->lead.in_vain);
    }
    if (s->lead.bytes_read > s->plan.bytes) {
        scan_bytes_text(s->lead.bytes_read - s->plan.bytes, bytes, sizeof bytes);
        fprintf(stderr, "; %s read more than once (no row counted twice)", bytes);
    }
    fputs("\n", stderr);
}

/* What each process did; of many the least and the most. */
static void print_tallies(const scan *s)
{
    uint64_t replica_bytes = 0, near_bytes = 0, all_bytes = 0, spilled = 0, runs = 0;
    uint32_t moved = 0, least = 0, most = 0;
    char bytes[40];

    for (uint32_t i = 0; i < s->count; i++) {
        replica_bytes += s->tally[i].replica_bytes;
        near_bytes += s->tally[i].near_bytes;
        all_bytes += s->tally[i].here_bytes;
        moved += s->tally[i].moved;
        spilled += s->tally[i].spilled;
        runs += s->tally[i].runs;
        least = s->tally[i].busy < s->tally[least].busy ? i : least;
        most = s->tally[i].busy > s->tally[most].busy ? i : most;
    }
    fputs("scan: ", stderr);
    for (uint32_t i = 0; i < s->count && s->count <= EACH_MAX; i++) {
        scan_bytes_text(s->tally[i].bytes, bytes, sizeof bytes);
        fprintf(stderr, "%srank %u: %llu block%s, %s, busy %.2f s", i == 0 ? "" : "; ", i,
                (unsigned long long)s->tally[i].blocks, cairn_plural(s->tally[i].blocks), bytes, s->tally[i].busy);
    }
    if (s->count > EACH_MAX) {
        fprintf(stderr, "ranks were busy %.2f s (%u, %llu block%s) to %.2f s (%u, %llu block%s)", s->tally[least].busy,
                least, (unsigned long long)s->tally[least].blocks, cairn_plural(s->tally[least].blocks),
                s->tally[most].busy, most, (unsigned long long)s->tally[most].blocks,
                cairn_plural(s->tally[most].blocks));
    }
    if (s->plan.replica_count > 0) {
        scan_bytes_text(replica_bytes, bytes, sizeof bytes);
        fprintf(stderr, "; %s from replicas, %u time%s a file was read elsewhere", bytes, moved, moved == 1 ? "" : "s");
    }
    if (cairn_plan_has_hosts(&s->plan)) {
        char other[40];

        scan_bytes_text(near_bytes, bytes, sizeof bytes);
        scan_bytes_text(all_bytes - near_bytes, other, sizeof other);
        fprintf(stderr, "; %s read locally, %s elsewhere, %u block%s stolen", bytes, other,
                s->lead.stolen + s->lead.division.stolen, s->lead.stolen + s->lead.division.stolen == 1 ? "" : "s");
    }
    fputs("\n", stderr);
    /* What process 0 has written since is in its own numbers. */
    spilled += s->spill.bytes - s->tally[s->id].spilled;
    runs += s->spill.runs - s->tally[s->id].runs;
    if (runs > 0) {
        char limit[40];

        scan_bytes_text(spilled, bytes, sizeof bytes);
        scan_bytes_text(s->options.memory, limit, sizeof limit);
        fprintf(stderr, "scan: the groups did not fit in --memory %s: %s were written to disk, in %llu run%s\n", limit,
                bytes, (unsigned long long)runs, cairn_plural(runs));
    }
}

void scan_pack_tally(const scan *s, cairn_pack *pack)
{
    uint64_t done = 0;

    for (size_t i = 0; i < s->reads.count; i++) {
        done += s->reads.items[i].done;
    }
    cairn_pack_u64(pack, s->bytes_before + cairn_reader_bytes(s->reader));
    cairn_pack_u64(pack, cairn_reader_bytes(s->reader));
    cairn_pack_u64(pack, cairn_reader_replica_bytes(s->reader));
    cairn_pack_u64(pack, cairn_reader_near_bytes(s->reader));
    cairn_pack_u64(pack, done);
    cairn_pack_u32(pack, s->own.moved);
    cairn_pack_u64(pack, (uint64_t)(s->own.busy * 1e6));
    cairn_pack_u64(pack, s->spill.bytes);
    cairn_pack_u64(pack, s->spill.runs);
}

bool scan_take_tally(scan *s, uint32_t from, cairn_unpack *unpack)
{
    scan_tally *tally = &s->tally[from];

    tally->bytes = cairn_unpack_u64(unpack);
    tally->here_bytes = cairn_unpack_u64(unpack);
    tally->replica_bytes = cairn_unpack_u64(unpack);
    tally->near_bytes = cairn_unpack_u64(unpack);
    tally->blocks = cairn_unpack_u64(unpack);
    tally->moved = cairn_unpack_u32(unpack);
    tally->busy = (double)cairn_unpack_u64(unpack) * 1e-6;
    tally->spilled = cairn_unpack_u64(unpack);
    tally->runs = cairn_unpack_u64(unpack);
    return !unpack->bad;
}

void scan_say_answer(scan *s)
{
    cairn_error error = {CAIRN_OK, ""};

    cairn_groups_settle(&s->lead.total, &s->query);
    bool odd = s->options.strict && print_notes(s);
    cairn_status status = odd ? CAIRN_E_INVALID : print_answer(s, &error);

    if (odd) {
        fputs("scan: --strict: no result is printed because of these errors\n", stderr);
        s->exit_code = scan_exit_code(status);
    } else if (status != CAIRN_OK) {
        fprintf(stderr, "scan: %s\n", error.text);
        s->exit_code = scan_exit_code(status);
    } else {
        (void)print_notes(s);
        print_summary(s);
        print_tallies(s);
    }
    (void)fflush(stderr);
    s->said = true;
}

/* `cairn run` draws a bar from cairn_progress; under plain mpirun a line now and then. */
void scan_print_progress(scan *s)
{
    double now = cairn_monotonic();
    char done[40], total[40];

    if (now - s->began < PROGRESS_AFTER || now - s->lead.told < PROGRESS_EVERY || s->plan.bytes == 0 ||
        cairn_config_is_set(CONFIG_RUN)) {
        return;
    }
    s->lead.told = now;
    scan_bytes_text(s->lead.bytes_done, done, sizeof done);
    scan_bytes_text(s->plan.bytes, total, sizeof total);
    fprintf(stderr, "scan: %.0f %%: %s of %s, %.0f s\n", 100.0 * (double)s->lead.bytes_done / (double)s->plan.bytes,
            done, total, now - s->began);
}
