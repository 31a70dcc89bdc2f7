/* --help=bash: a table for completion.bash. Its lines, of which all but the first may be missing:
 *
 *   options --a -a --b        what can stand before an operand
 *   --a WHAT [WORD...]        what the value of --a is: text, file, folder, job, or one of these
 *                             words
 *   commands one two          what the first operand is
 *   options/one --c           what can stand behind that one, too
 *   operands WHAT             what the others are */
#include "foundation/usage/usage.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

static const char *const value_names[] = {
    [USAGE_TEXT] = "text", [USAGE_FILE] = "file", [USAGE_DIRECTORY] = "folder", [USAGE_JOB] = "job"};

static bool is_option(const cairn_usage_row *row)
{
    return (row->kind == USAGE_IS_OPTION && !cairn_usage_is_internal(row)) || row->kind == USAGE_IS_HELP;
}

/* The same name stands there already, for another form of what follows it. */
static bool is_repeated(const cairn_usage_row *rows, const cairn_usage_row *row)
{
    for (const cairn_usage_row *one = rows; one < row; one++) {
        if (one->kind == row->kind && strcmp(one->name, row->name) == 0) {
            return true;
        }
    }
    return false;
}

static void put_options(const cairn_usage_row *rows)
{
    printf("options");
    for (const cairn_usage_row *row = rows; row->kind != USAGE_IS_END; row++) {
        if (row->kind == USAGE_IS_PART) {
            printf("\noptions/%s", row->name);
        } else if (is_option(row) && !is_repeated(rows, row)) {
            printf(" --%s", row->name);
            if (row->letter != 0) {
                printf(" -%c", row->letter);
            }
        }
    }
    printf("\n");
}

static void put_commands(const cairn_usage_row *rows)
{
    bool any = false;

    for (const cairn_usage_row *row = rows; row->kind != USAGE_IS_END; row++) {
        if ((row->kind == USAGE_IS_COMMAND || row->kind == USAGE_IS_PART) && !is_repeated(rows, row)) {
            printf("%s %s", any ? "" : "commands", row->name);
            any = true;
        }
    }
    printf("%s", any ? "\n" : "");
}

static void put_value(const cairn_usage_row *rows, const cairn_usage_row *row)
{
    char names[2][80];

    if (row->value == NULL || !is_option(row) || is_repeated(rows, row)) {
        return;
    }
    (void)snprintf(names[0], sizeof names[0], "--%s", row->name);
    (void)snprintf(names[1], sizeof names[1], "-%c", row->letter);
    for (int i = 0; i < (row->letter != 0 ? 2 : 1); i++) {
        if (row->words != NULL) {
            printf("%s words %s\n", names[i], row->words);
        } else {
            printf("%s %s\n", names[i], value_names[row->is]);
        }
    }
}

void cairn_usage_shell(const cairn_usage *usage)
{
    const char *name = usage->name != NULL ? usage->name : "";

    printf("_cairn_%s_", usage->job ? "job" : "command");
    for (const char *at = name; *at != '\0'; at++) {
        (void)putchar(isalnum((unsigned char)*at) ? *at : '_');
    }
    printf("='\n");
    put_options(usage->rows);
    put_commands(usage->rows);
    for (const cairn_usage_row *row = usage->rows; row->kind != USAGE_IS_END; row++) {
        put_value(usage->rows, row);
    }
    if (usage->operands != USAGE_NOTHING) {
        printf("operands %s\n", value_names[usage->operands]);
    }
    printf("'\n");
    if (usage->job) {
        printf("_cairn_jobs+=' %s'\n", name);
    }
}
