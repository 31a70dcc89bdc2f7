/* --help: options to the left, what they do to the right of them, in lines of at most 80
 * columns. */
#include "foundation/usage/usage.h"

#include <cairn/status.h>
#include <stdio.h>
#include <string.h>

enum { COLUMNS = 79, HEAD_MAX = 26 }; /* and a semicolon behind them */

/* Print words from column `at` on, behind a blank if something stands there; further lines begin at
 * column `indent`. Returns the column behind the last word. */
static int print_words(const char *text, int at, int indent)
{
    while (*text != '\0') {
        int length = (int)strcspn(text, " \n");

        if (length == 0) {
            if (*text++ == '\n') {
                printf("\n\n%*s", indent, "");
                at = indent;
            }
            continue;
        }
        if (at > indent && at + 1 + length > COLUMNS) {
            printf("\n%*s", indent, "");
            at = indent;
        }
        at += printf("%s%.*s", at > indent ? " " : "", length, text);
        text += length;
    }
    return at;
}

/* Prints `text` with its own line breaks; lines after the first begin at column `indent`. */
static void print_lines(const char *text, int indent)
{
    for (; *text != '\0'; text++) {
        printf("%c%*s", *text, *text == '\n' ? indent : 0, "");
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

static void print_rows(const cairn_usage_row *rows)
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
            printf("%s%s:\n", row == rows ? "" : "\n", row->name);
        } else if (row->kind == USAGE_IS_TEXT) {
            (void)print_words(row->help, 0, 0);
            printf("\n");
        } else if (row->help != NULL) {
            int length = head_of(row, letters, head, sizeof head);

            printf("%s%*s", head, length > width ? 0 : width + 2 - length, "");
            if (length > width) {
                printf("\n%*s", width + 2, "");
            }
            (void)print_words(row->help, width + 2, width + 2);
            printf("\n");
        }
    }
}

static void print_statuses(const cairn_usage_status *statuses)
{
    char number[16];
    int at;

    if (statuses == NULL) {
        return;
    }
    at = printf("Exit codes:");
    for (const cairn_usage_status *one = statuses; one->text != NULL; one++) {
        if (one->status >= 0) {
            int length = snprintf(number, sizeof number, "%d", one->status);

            /* A status stays on the line where its text begins. */
            if (at + length + (int)strcspn(one->text, " ") + 2 > COLUMNS) {
                printf("\n");
                at = 0;
            }
            at = print_words(number, at, 0);
        }
        at = print_words(one->text, at, 0);
        at += printf(one[1].text != NULL ? ";" : ".");
    }
    printf("\n");
}

static void print_examples(const cairn_usage_entry *examples)
{
    if (examples == NULL) {
        return;
    }
    printf("\n%s:\n", examples[1].name != NULL ? "Examples" : "Example");
    for (const cairn_usage_entry *example = examples; example->name != NULL; example++) {
        printf("  ");
        (void)print_words(example->text, 2, 2);
        printf("\n    ");
        print_lines(example->name, 4);
        printf("\n");
    }
}

void cairn_usage_print(const cairn_usage *usage)
{
    /* Jobs have always written it small, and scripts may look for it. */
    printf("%s: ", usage->job ? "usage" : "Usage");
    print_lines(usage->synopsis, 7);
    printf("\n\n");
    (void)print_words(usage->about, 0, 0);
    printf("\n\n");
    print_rows(usage->rows);
    if (usage->notes != NULL) {
        printf("\n");
        (void)print_words(usage->notes, 0, 0);
        printf("\n");
    }
    print_examples(usage->examples);
    printf("\n");
    print_statuses(usage->statuses);
}

int cairn_usage_help(const cairn_usage *usage, const char *form)
{
    const char *name = usage->name != NULL ? usage->name : "help";

    if (form == NULL) {
        cairn_usage_print(usage);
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
