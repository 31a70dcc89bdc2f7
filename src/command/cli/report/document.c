/* The sections of a report. One that is too long keeps its beginning, its end, and the lines in
 * between that speak of trouble. */
#include "command/cli/report/report.h"

#include "command/site/result.h"
#include "foundation/base/array.h"
#include "foundation/os/child.h"

#define LINE_BYTES_MAX 1200

void report_print_members(report_document *document, json_t *object)
{
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value)
    {
        char *const text = json_is_string(value) ? strdup(json_string_value(value))
                                                 : json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));

        REPORT_PRINT(document, "%s: %s\n", name, text != NULL ? text : "?");
        free(text);
    }
    json_decref(object);
}

void report_print_output(report_document *document, const char *program, const char *const *argv, double seconds)
{
    const cairn_child child = {.program = program, .argv = argv};
    char *output = NULL;
    cairn_error error;
    const int status = cairn_child_run(&child, true, seconds, &output, &error);

    REPORT_PRINT(document, "%s", output != NULL ? output : "");
    if (status < 0) {
        REPORT_PRINT(document, "[no result: %s]\n", error.text);
    } else if (status > 0) {
        REPORT_PRINT(document, "[exit status %d]\n", status);
    }
    free(output);
}

/* ---------------------------------------------------------------- lines */

/* A damaged file may have any bytes, but the report must be text that is safe on a terminal. */
static void add_printable(cairn_strings *lines, char *line)
{
    size_t length = strlen(line);

    while (length > 0 && line[length - 1] == ' ') {
        length--;
    }
    const bool is_long = length > LINE_BYTES_MAX;

    line[is_long ? LINE_BYTES_MAX : length] = '\0';
    for (char *at = line; *at != '\0'; at++) {
        if (((unsigned char)*at < ' ' && *at != '\t') || *at == '\x7f') {
            *at = '?';
        }
    }
    json_t *const text = cairn_probe_string(line);

    cairn_strings_add(lines, "%s%s", text != NULL ? json_string_value(text) : "?",
                      is_long ? " [the rest of the line is cut]" : "");
    json_decref(text);
}

static void split_section(report_document *document, cairn_strings *lines)
{
    char *rest = cairn_pack_string(&document->section);
    cairn_pack redacted = {0};

    lines->has_failed = rest == NULL;
    while (rest != NULL && *rest != '\0') {
        redacted.bytes = 0;
        report_redact_message(&redacted, strsep(&rest, "\n"));
        if (cairn_pack_string(&redacted) == NULL) {
            lines->has_failed = true;
            break;
        }
        add_printable(lines, (char *)redacted.data);
    }
    free(redacted.data);
    document->section.bytes = 0;
}

static bool tells_of_trouble(const char *line)
{
    static const char *const words[] = {"warning", "error",  "fail",   "lost",   "killed",      "crash",
                                        "refus",   "damage", "cannot", "passed", "is abandoned"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(words); i++) {
        if (strstr(line, words[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Takes a line's size from *bytes, if it fits. */
static bool fits(const char *line, size_t *bytes)
{
    const size_t needed = strlen(line) + 1;

    if (needed > *bytes) {
        return false;
    }
    *bytes -= needed;
    return true;
}

static void note_gap(report_document *document, size_t lines)
{
    if (lines > 0) {
        cairn_pack_printf(&document->body, "[%zu line%s cut]\n", lines, cairn_plural(lines));
        document->is_cut = true;
    }
}

/* The beginning gets a quarter of the bytes, the end a half, and the middle what is left. */
static void add_excerpt(report_document *document, const cairn_strings *lines, size_t bytes)
{
    size_t left = bytes / 4;
    size_t middle = 0;
    size_t end = lines->count;
    size_t middle_bytes = 0;
    size_t gap = 0;

    while (middle < end && fits(lines->items[middle], &left)) {
        middle++;
    }
    left += bytes / 2;
    while (end > middle && fits(lines->items[end - 1], &left)) {
        end--;
    }
    left += bytes / 4;
    for (size_t i = middle; i < end; i++) {
        middle_bytes += strlen(lines->items[i]) + 1;
    }
    if (middle_bytes <= left) {
        end = middle;
    }
    for (size_t i = 0; i < lines->count; i++) {
        const char *const line = lines->items[i];

        if (i < middle || i >= end || (left > LINE_BYTES_MAX / 10 && tells_of_trouble(line) && fits(line, &left))) {
            note_gap(document, gap);
            gap = 0;
            cairn_pack_printf(&document->body, "%s\n", line);
        } else {
            gap++;
        }
    }
    note_gap(document, gap);
}

static void add_to_contents(report_document *document, const char *title)
{
    if (strcmp(document->listed, document->subject) != 0) {
        cairn_pack_printf(&document->contents, "%s%s: ", document->contents.bytes > 0 ? "\n" : "", document->subject);
        memcpy(document->listed, document->subject, sizeof document->listed);
    } else {
        cairn_pack_printf(&document->contents, ", ");
    }
    cairn_pack_printf(&document->contents, "%s%s", title, document->is_cut ? " (cut)" : "");
}

void report_end_section(report_document *document, const char *title, size_t bytes)
{
    cairn_strings lines = {0};

    split_section(document, &lines);
    if (lines.has_failed) {
        document->body.failed = true;
    } else if (lines.count > 0) {
        cairn_pack_printf(&document->body, "\n==== %s: %s ====\n", document->subject, title);
        add_excerpt(document, &lines, bytes >> (2 * document->depth));
        add_to_contents(document, title);
    }
    document->is_cut = false;
    cairn_strings_free(&lines);
}
