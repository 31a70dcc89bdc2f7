/* cairn kv check: checks a recorded history against a consistency model. */
#include "extras/tables/cli/kv/kv.h"

#include "extras/tables/history/history.h"
#include "extras/tables/history/record/cut.h"
#include "foundation/os/memory/available.h"

#include <errno.h>

/* The lines of a file one by one. */
typedef struct reader {
    const char *path;
    FILE *file;
    char *text; /* HISTORY_LINE_MAX + 1 bytes; only the pages that lines reach take memory */
    size_t bytes;
    uint64_t line;
} reader;

/* Stops reading a line as soon as it has more than HISTORY_LINE_MAX bytes. */
static bool next_line(reader *r)
{
    int byte = 0;

    r->bytes = 0;
    r->line++;
    while (byte != '\n' && r->bytes <= HISTORY_LINE_MAX && (byte = getc_unlocked(r->file)) != EOF) {
        r->text[r->bytes++] = (char)byte;
    }
    return r->bytes > 0 && ferror(r->file) == 0;
}

static int report_unreadable(const reader *r)
{
    return kv_report(errno == ENOENT ? CAIRN_EXIT_FAILURE : CAIRN_EXIT_IO, "%s: %s", r->path, strerror(errno));
}

/* Whether this is the beginning of a line whose writer was killed. That operation had not begun, or an
 * earlier line has it as open. Removes the mark HISTORY_CUT. */
static bool is_torn(reader *r)
{
    static const char head[] = "{\"client\":";
    const size_t mark = sizeof HISTORY_CUT - 1;
    bool marked = r->bytes >= mark && memcmp(r->text + r->bytes - mark, HISTORY_CUT, mark) == 0;

    r->bytes -= marked ? mark : 0;
    if (r->bytes == 0 || r->text[r->bytes - 1] == '\n' ||
        memcmp(r->text, head, r->bytes < sizeof head - 1 ? r->bytes : sizeof head - 1) != 0) {
        return false;
    }
    json_error_t error;
    json_t *parsed = json_loadb(r->text, r->bytes, JSON_ALLOW_NUL, &error);
    bool torn = parsed == NULL && (marked || (size_t)error.position + 4 >= r->bytes); /* 4: within a character */

    json_decref(parsed);
    return torn;
}

/* Counts without parsing: every value but the first follows a comma or an opening bracket. */
static size_t count_values(const reader *r)
{
    size_t count = 1;
    bool quoted = false;

    for (size_t i = 0; i < r->bytes; i++) {
        char c = r->text[i];

        i += quoted && c == '\\' ? 1 : 0;
        quoted = quoted != (c == '"');
        count += !quoted && (c == ',' || c == '[' || c == '{') ? 1 : 0;
    }
    return count;
}

/* available: bytes of memory; 0: unknown. */
static bool is_within_limits(const reader *r, const history *h, uint64_t available, char why[HISTORY_WHY])
{
    if (r->bytes > HISTORY_LINE_MAX) {
        (void)snprintf(why, HISTORY_WHY, "longer than the limit of %zu MiB", HISTORY_LINE_MAX >> 20);
    } else if (r->bytes > HISTORY_VALUES_MAX && count_values(r) > HISTORY_VALUES_MAX) {
        (void)snprintf(why, HISTORY_WHY, "more than the limit of %d JSON values", HISTORY_VALUES_MAX);
    } else if (available > 0 && history_bytes(h) > available) {
        (void)snprintf(why, HISTORY_WHY, "the history needs more than the %" PRIu64 " MiB of available memory",
                       available >> 20);
    } else {
        return true;
    }
    return false;
}

static int read_history(reader *r, history *h)
{
    const uint64_t available = cairn_memory_available("");
    char why[HISTORY_WHY];

    errno = 0;
    while (next_line(r)) {
        const bool fits = is_within_limits(r, h, available, why);

        if (fits && is_torn(r)) {
            (void)kv_report(0, "%s: line %" PRIu64 " is cut off, and is ignored", r->path, r->line);
        } else if (!fits || !history_add_line(h, r->text, r->bytes, r->line, why)) {
            return kv_report(CAIRN_EXIT_FAILURE, "%s: line %" PRIu64 ": %s", r->path, r->line, why);
        }
    }
    return feof(r->file) == 0 ? report_unreadable(r) : CAIRN_EXIT_OK;
}

static json_t *verdict_json(const char *model, const history *h, const history_answer *result)
{
    json_t *kept = result->verdict == HISTORY_UNDECIDED ? json_null() : json_boolean(result->verdict == HISTORY_KEPT);
    json_t *object = json_pack("{s:s, s:o}", "model", model, "kept", kept);
    json_t *lines = json_array();

    kv_json_number(object, "operations", history_operations(h));
    if (result->verdict != HISTORY_KEPT) {
        kv_json_text(object, "why", result->why);
    }
    for (size_t i = 0; i < result->count; i++) {
        (void)json_array_append_new(lines, json_integer((json_int_t)result->lines[i]));
    }
    (void)json_object_set_new(object, "lines", lines);
    return object;
}

/* Prints the operations that show a violation, with their line numbers; only the numbers if the file
 * cannot be read again. */
static void print_lines(reader *r, const history_answer *result)
{
    const bool rewound = fseek(r->file, 0, SEEK_SET) == 0;
    size_t printed = 0;

    for (r->line = 0; rewound && printed < result->count && next_line(r);) {
        if (r->line == result->lines[printed]) {
            printf("%" PRIu64 "\t", r->line);
            kv_print_bytes(r->text, r->bytes - (r->text[r->bytes - 1] == '\n' ? 1 : 0));
            (void)putchar('\n');
            printed++;
        }
    }
    for (; printed < result->count; printed++) {
        printf("%" PRIu64 "\n", result->lines[printed]);
    }
}

static int judge(const kv_options *o, reader *r, history *h)
{
    history_answer result;

    history_limit_search(h, (uint64_t)o->memory << 20);
    history_check(h, (history_model)(kv_word_index(o->model, KV_MODELS) - 1), &result);
    const int code = result.verdict == HISTORY_KEPT     ? CAIRN_EXIT_OK
                     : result.verdict == HISTORY_BROKEN ? CAIRN_EXIT_DAMAGED
                                                        : CAIRN_EXIT_FAILURE;

    if (result.verdict == HISTORY_NO_MEMORY) {
        return kv_report(code, "%s: out of memory", r->path);
    }
    if (o->json) {
        return kv_print_json(verdict_json(o->model, h, &result), code);
    }
    if (result.verdict == HISTORY_UNDECIDED) {
        return kv_report(code, "%s: %s: undecided: %s", r->path, o->model, result.why);
    }
    if (result.verdict == HISTORY_KEPT) {
        printf("%s: kept by %zu operation%s\n", o->model, history_operations(h), cairn_plural(history_operations(h)));
    } else {
        printf("%s: broken: %s\n", o->model, result.why);
        print_lines(r, &result);
    }
    return kv_flush(code);
}

int kv_check(kv *k)
{
    reader r = {.path = k->options.operands[0], .file = fopen(k->options.operands[0], "re")};

    if (r.file == NULL) {
        return report_unreadable(&r);
    }
    history *h = history_new();

    r.text = malloc(HISTORY_LINE_MAX + 1);
    int code = h != NULL && r.text != NULL ? read_history(&r, h) : kv_report(CAIRN_EXIT_FAILURE, "out of memory");

    code = code == CAIRN_EXIT_OK ? judge(&k->options, &r, h) : code;
    (void)fclose(r.file);
    free(r.text);
    history_free(h);
    return code;
}
