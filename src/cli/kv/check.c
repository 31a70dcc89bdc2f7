/* cairn kv check: does a recorded history keep a model of consistency? */
#include "cli/kv/kv.h"
#include "history/history.h"
#include "history/record/cut.h"
#include "os/memory/available.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const names[] = {
    [HISTORY_LINEARIZABLE] = "linearizable", [HISTORY_SESSION] = "session",       [HISTORY_PREFIX] = "prefix",
    [HISTORY_SERIALIZABLE] = "serializable", [HISTORY_CONVERGENT] = "convergent",
};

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

static int say_unreadable(const reader *r)
{
    fprintf(stderr, "cairn: kv: %s: %s\n", r->path, strerror(errno));
    return errno == ENOENT ? CAIRN_EXIT_FAILURE : CAIRN_EXIT_IO;
}

/* Is it the beginning of a line whose writer was killed? That operation was not begun then, or an
 * earlier line has it as open. A mark is taken off. */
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
    json_t *whole = json_loadb(r->text, r->bytes, JSON_ALLOW_NUL, &error);
    bool torn = whole == NULL && (marked || (size_t)error.position + 4 >= r->bytes); /* 4: within a character */

    json_decref(whole);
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
static bool is_within_limits(const reader *r, const history *h, uint64_t available)
{
    char why[HISTORY_WHY];

    if (r->bytes > HISTORY_LINE_MAX) {
        (void)snprintf(why, sizeof why, "longer than the limit of %zu MiB", HISTORY_LINE_MAX >> 20);
    } else if (r->bytes > HISTORY_VALUES_MAX && count_values(r) > HISTORY_VALUES_MAX) {
        (void)snprintf(why, sizeof why, "more than the limit of %d JSON values", HISTORY_VALUES_MAX);
    } else if (available > 0 && history_bytes(h) > available) {
        (void)snprintf(why, sizeof why, "the history needs more than the %" PRIu64 " MiB of available memory",
                       available >> 20);
    } else {
        return true;
    }
    fprintf(stderr, "cairn: kv: %s: line %" PRIu64 ": %s\n", r->path, r->line, why);
    return false;
}

static int read_all(reader *r, history *h)
{
    const uint64_t available = cairn_memory_available("");
    char why[HISTORY_WHY];

    errno = 0;
    while (next_line(r)) {
        if (!is_within_limits(r, h, available)) {
            return CAIRN_EXIT_FAILURE;
        }
        if (is_torn(r)) {
            fprintf(stderr, "cairn: kv: %s: line %" PRIu64 " is cut off, and left out\n", r->path, r->line);
        } else if (!history_add_line(h, r->text, r->bytes, r->line, why)) {
            fprintf(stderr, "cairn: kv: %s: line %" PRIu64 ": %s\n", r->path, r->line, why);
            return CAIRN_EXIT_FAILURE;
        }
    }
    return feof(r->file) == 0 ? say_unreadable(r) : -1;
}

static int print_json(const char *model, const history *h, const history_answer *answer, int code)
{
    json_t *object = json_object();
    json_t *lines = json_array();

    for (size_t i = 0; i < answer->count; i++) {
        (void)json_array_append_new(lines, json_integer((json_int_t)answer->lines[i]));
    }
    (void)json_object_set_new(object, "model", json_string(model));
    (void)json_object_set_new(object, "kept",
                              answer->verdict == HISTORY_UNDECIDED ? json_null()
                                                                   : json_boolean(answer->verdict == HISTORY_KEPT));
    kv_json_number(object, "operations", history_operations(h));
    if (answer->verdict != HISTORY_KEPT) {
        kv_json_bytes(object, "why", answer->why, strlen(answer->why));
    }
    (void)json_object_set_new(object, "lines", lines);
    return kv_print_json(object, code);
}

/* The operations themselves, each with the number of its line. What cannot be read again is told by
 * its number alone. */
static void print_lines(reader *r, const history_answer *answer)
{
    size_t told = 0;

    r->line = 0;
    if (fseek(r->file, 0, SEEK_SET) == 0) {
        while (told < answer->count && next_line(r)) {
            if (r->line == answer->lines[told]) {
                r->bytes -= r->bytes > 0 && r->text[r->bytes - 1] == '\n' ? 1 : 0;
                printf("%" PRIu64 "\t", r->line);
                kv_print_bytes(r->text, r->bytes);
                (void)putchar('\n');
                told++;
            }
        }
    }
    for (; told < answer->count; told++) {
        printf("%" PRIu64 "\n", answer->lines[told]);
    }
}

static int print(reader *r, const char *model, const history *h, const history_answer *answer, bool json)
{
    static const int codes[] = {[HISTORY_KEPT] = CAIRN_EXIT_OK,
                                [HISTORY_BROKEN] = CAIRN_EXIT_DAMAGED,
                                [HISTORY_UNDECIDED] = CAIRN_EXIT_FAILURE,
                                [HISTORY_NO_MEMORY] = CAIRN_EXIT_FAILURE};
    int code = codes[answer->verdict];

    if (answer->verdict == HISTORY_NO_MEMORY) {
        fprintf(stderr, "cairn: kv: %s: out of memory\n", r->path);
        return code;
    }
    if (json) {
        return print_json(model, h, answer, code);
    }
    if (answer->verdict == HISTORY_UNDECIDED) {
        fprintf(stderr, "cairn: kv: %s: %s: cannot be told: %s\n", r->path, model, answer->why);
        return code;
    }
    if (answer->verdict == HISTORY_KEPT) {
        printf("%s: kept by %zu operations\n", model, history_operations(h));
    } else {
        printf("%s: broken: %s\n", model, answer->why);
        print_lines(r, answer);
    }
    return kv_flush(code);
}

int kv_check(kv *k)
{
    const kv_options *options = k->options;
    reader r = {
        .path = options->words[0], .file = fopen(options->words[0], "re"), .text = malloc(HISTORY_LINE_MAX + 1)};
    history *h = history_new();
    history_answer answer;
    size_t model = 0;
    int code = -1;

    while (model < sizeof names / sizeof names[0] && strcmp(names[model], options->model) != 0) {
        model++;
    }
    if (model == sizeof names / sizeof names[0]) {
        code = cairn_cli_usage_error(
            "kv", "--model %s: linearizable, session, prefix, serializable or convergent is needed", options->model);
    } else if (r.file == NULL) {
        code = say_unreadable(&r);
    } else if (h == NULL || r.text == NULL) {
        answer.verdict = HISTORY_NO_MEMORY;
        code = print(&r, names[model], h, &answer, false);
    }
    code = code < 0 ? read_all(&r, h) : code;
    if (code < 0) {
        history_limit_search(h, options->memory << 20);
        history_check(h, (history_model)model, &answer);
        code = print(&r, names[model], h, &answer, options->json);
    }
    if (r.file != NULL) {
        (void)fclose(r.file);
    }
    free(r.text);
    history_free(h);
    return code;
}
