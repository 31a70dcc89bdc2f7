/* --help and -h: options to the left, what they do to the right of them, in lines of at most 80
 * columns. */
#include "foundation/usage/usage.h"

#include <cairn/status.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

enum { COLUMNS = 79, HEAD_MAX = 26 }; /* and a semicolon behind them */
enum { SCREEN_LINES = 23 };           /* the shell's prompt is the 24th */

/* Print words from column `at` on, behind a blank if something stands there; further lines begin at
 * column `indent`. Returns the column behind the last word. */
static int print_words(FILE *out, const char *text, int at, int indent)
{
    while (*text != '\0') {
        int length = (int)strcspn(text, " \n");

        if (length == 0) {
            if (*text++ == '\n') {
                fprintf(out, "\n\n%*s", indent, "");
                at = indent;
            }
            continue;
        }
        if (at > indent && at + 1 + length > COLUMNS) {
            fprintf(out, "\n%*s", indent, "");
            at = indent;
        }
        at += fprintf(out, "%s%.*s", at > indent ? " " : "", length, text);
        text += length;
    }
    return at;
}

/* Prints `text` with its own line breaks; lines after the first begin at column `indent`. */
static void print_lines(FILE *out, const char *text, int indent)
{
    for (; *text != '\0'; text++) {
        fprintf(out, "%c%*s", *text, *text == '\n' ? indent : 0, "");
    }
}

/* "  -n, --processes N"; letters: some option of the table has one. */
static int head_of(const cairn_usage_row *row, bool letters, char *text, size_t bytes)
{
    const char *gap = row->value != NULL ? " " : "", *value = row->value != NULL ? row->value : "";

    if (row->kind != USAGE_IS_OPTION && row->kind != USAGE_IS_HELP) {
        return snprintf(text, bytes, "  %s%s%s", row->name, gap, value);
    }
    if (row->letter != 0) {
        return snprintf(text, bytes, "  -%c, --%s%s%s", row->letter, row->name, gap, value);
    }
    return snprintf(text, bytes, "  %s--%s%s%s", letters ? "    " : "", row->name, gap, value);
}

static bool has_head(const cairn_usage_row *row)
{
    return row->kind == USAGE_IS_OPTION || row->kind == USAGE_IS_HELP || row->kind == USAGE_IS_TERM ||
           row->kind == USAGE_IS_COMMAND;
}

static void print_rows(FILE *out, const cairn_usage_row *rows)
{
    char head[128];
    bool letters = false;
    int width = 0;

    for (const cairn_usage_row *row = rows; row->kind != USAGE_IS_END; row++) {
        letters = letters || row->letter != 0;
    }
    for (const cairn_usage_row *row = rows; row->kind != USAGE_IS_END; row++) {
        int length = has_head(row) && row->help != NULL ? head_of(row, letters, head, sizeof head) : 0;

        width = length > width && length <= HEAD_MAX - 2 ? length : width;
    }
    for (const cairn_usage_row *row = rows; row->kind != USAGE_IS_END; row++) {
        if (row->kind == USAGE_IS_HEADING || row->kind == USAGE_IS_PART) {
            fprintf(out, "%s%s:\n", row == rows ? "" : "\n", row->name);
        } else if (row->kind == USAGE_IS_TEXT) {
            (void)print_words(out, row->help, 0, 0);
            fprintf(out, "\n");
        } else if (row->help != NULL) {
            int length = head_of(row, letters, head, sizeof head);

            fprintf(out, "%s%*s", head, length > width ? 0 : width + 2 - length, "");
            if (length > width) {
                fprintf(out, "\n%*s", width + 2, "");
            }
            (void)print_words(out, row->help, width + 2, width + 2);
            fprintf(out, "\n");
        }
    }
}

static void print_statuses(FILE *out, const cairn_usage_status *statuses)
{
    char number[16];
    int at;

    if (statuses == NULL) {
        return;
    }
    at = fprintf(out, "Exit codes:");
    for (const cairn_usage_status *one = statuses; one->text != NULL; one++) {
        if (one->status >= 0) {
            int length = snprintf(number, sizeof number, "%d", one->status);

            /* A status stays on the line where its text begins. */
            if (at + length + (int)strcspn(one->text, " ") + 2 > COLUMNS) {
                fprintf(out, "\n");
                at = 0;
            }
            at = print_words(out, number, at, 0);
        }
        at = print_words(out, one->text, at, 0);
        at += fprintf(out, one[1].text != NULL ? ";" : ".");
    }
    fprintf(out, "\n");
}

static void print_examples(FILE *out, const cairn_usage_entry *examples)
{
    if (examples == NULL) {
        return;
    }
    fprintf(out, "\n%s:\n", examples[1].name != NULL ? "Examples" : "Example");
    for (const cairn_usage_entry *example = examples; example->name != NULL; example++) {
        fprintf(out, "  ");
        (void)print_words(out, example->text, 2, 2);
        fprintf(out, "\n    ");
        print_lines(out, example->name, 4);
        fprintf(out, "\n");
    }
}

void cairn_usage_print(const cairn_usage *usage)
{
    FILE *const out = stdout;

    /* Jobs have always written it small, and scripts may look for it. */
    fprintf(out, "%s: ", usage->job ? "usage" : "Usage");
    print_lines(out, usage->synopsis, 7);
    fprintf(out, "\n\n");
    (void)print_words(out, usage->about, 0, 0);
    fprintf(out, "\n\n");
    print_rows(out, usage->rows);
    if (usage->notes != NULL) {
        fprintf(out, "\n");
        (void)print_words(out, usage->notes, 0, 0);
        fprintf(out, "\n");
    }
    print_examples(out, usage->examples);
    fprintf(out, "\n");
    print_statuses(out, usage->statuses);
}

static void print_command_names(FILE *out, const cairn_usage_row *rows)
{
    const char *previous = "";
    int at = 0;

    for (const cairn_usage_row *row = rows; row->kind != USAGE_IS_END; row++) {
        if (row->kind == USAGE_IS_COMMAND && row->help != NULL && strcmp(row->name, previous) != 0) {
            at += fprintf(out, at == 0 ? "\nCommands:" : ",");
            at = print_words(out, row->name, at, 2);
            previous = row->name;
        }
    }
    (void)fputs(at > 0 ? "\n" : "", out);
}

/* A table begins with its most important options. Those of a part need its heading. */
static void print_first_options(FILE *out, const cairn_usage_row *rows, size_t limit)
{
    cairn_usage_row chosen[SCREEN_LINES + 1] = {USAGE_END};
    size_t count = 0;

    for (; rows->kind != USAGE_IS_END && rows->kind != USAGE_IS_PART && count < limit; rows++) {
        if (rows->help != NULL &&
            (rows->kind == USAGE_IS_OPTION || (rows->kind == USAGE_IS_TERM && rows->name[0] == '-'))) {
            chosen[count++] = *rows;
        }
    }
    (void)fputs(count > 0 ? "\n" : "", out);
    print_rows(out, chosen);
}

static void print_brief(FILE *out, const cairn_usage *usage, size_t options)
{
    char text[4 * COLUMNS];
    const size_t paragraph = strcspn(usage->about, "\n");

    if (paragraph < sizeof text) {
        (void)snprintf(text, sizeof text, "%.*s", (int)paragraph, usage->about);
    } else {
        (void)snprintf(text, sizeof text, "%c%s.", toupper((unsigned char)usage->summary[0]), usage->summary + 1);
    }
    fprintf(out, "Usage: ");
    print_lines(out, usage->synopsis, 7);
    fprintf(out, "\n\n");
    (void)print_words(out, text, 0, 0);
    fprintf(out, "\n");
    if (usage->examples != NULL) {
        fprintf(out, "\nExample: ");
        print_lines(out, usage->examples[0].name, 9);
        fprintf(out, "\n");
    }
    print_first_options(out, usage->rows, options);
    print_command_names(out, usage->rows);
    fprintf(out, "\n--help has all options, the details and the exit codes.\n");
}

static bool fits_screen(const cairn_usage *usage, size_t options)
{
    char text[(SCREEN_LINES + 2) * (COLUMNS + 2)] = "";
    FILE *const out = fmemopen(text, sizeof text - 1, "w");
    int lines = 0;

    if (out == NULL) {
        return false;
    }
    print_brief(out, usage, options);
    (void)fclose(out);
    for (const char *at = text; *at != '\0'; at++) {
        lines += *at == '\n';
    }
    return lines <= SCREEN_LINES;
}

/* -h has as many options as fit on one screen. */
static void print_screen(const cairn_usage *usage)
{
    size_t options = SCREEN_LINES;

    while (options > 0 && !fits_screen(usage, options)) {
        options--;
    }
    print_brief(stdout, usage, options);
}

const char *cairn_usage_form(const char *word, const char *value)
{
    return strcmp(word, "-h") == 0 ? "brief" : value;
}

int cairn_usage_help(const cairn_usage *usage, const char *form)
{
    const char *name = usage->name != NULL ? usage->name : "help";

    if (form == NULL) {
        cairn_usage_print(usage);
    } else if (strcmp(form, "brief") == 0) {
        print_screen(usage);
    } else if (strcmp(form, "man") == 0) {
        cairn_usage_page(usage);
    } else if (strcmp(form, "bash") == 0) {
        cairn_usage_shell(usage);
    } else {
        fprintf(stderr, "%s%s: --help=%s: only man and bash are possible\n", usage->job ? "" : "cairn: ", name, form);
        return usage->job ? CAIRN_EXIT_JOB_USAGE : CAIRN_EXIT_USAGE;
    }
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fprintf(stderr, "%s%s: standard output cannot be written\n", usage->job ? "" : "cairn: ", name);
        return CAIRN_EXIT_IO;
    }
    return CAIRN_EXIT_OK;
}
