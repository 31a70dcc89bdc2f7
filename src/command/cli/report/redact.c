/* Arguments and variables may hold passwords or the user's data, so a report shows only the values
 * of options that are known to describe the launch. */
#include "command/cli/report/report.h"

#include "command/cli/run/remember.h"
#include "command/supervisor/launcher/program.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/shell.h"

#include <ctype.h>
#include <stdio.h>

#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS   "0123456789"

/* Options of mpirun, Hydra, srun and sbatch, without their dashes. */
static const char with_public_value[] =
    " n np N c H w f p t a ntasks nodes ntasks-per-node cpus-per-task npernode ppn host hosts hostfile machinefile"
    " nodelist exclude bind-to map-by rank-by cpu-bind distribution mpi kill-on-bad-exit wait launcher rmk iface"
    " partition qos constraint time time-min array mem mem-per-cpu gres signal open-mode dependency ";
static const char with_parameter[] = " mca gmca prtemca pmixmca omca ";
static const char with_variable[] = " x export genvlist envlist ";
static const char with_variable_and_value[] = " genv env ";

static bool is_in(const char *list, const char *name, size_t length)
{
    char padded[40];

    return length > 0 && snprintf(padded, sizeof padded, " %.*s ", (int)length, name) < (int)sizeof padded &&
           strstr(list, padded) != NULL;
}

static void add_without_value(cairn_strings *shown, const char *word)
{
    const int length = (int)strcspn(word, "=");

    cairn_strings_add(shown, "%.*s%s", length, word, word[length] == '=' ? "=..." : "");
}

/* Returns the number of words that it has taken. */
static size_t add_launcher_option(cairn_strings *shown, const char *const *words)
{
    const char *const word = words[0];
    const char *const name = word + strspn(word, "-");
    const size_t length = strcspn(name, "=");
    const bool has_next = name[length] == '\0' && words[1] != NULL;

    if (is_in(with_public_value, name, length)) {
        cairn_strings_add(shown, "%s", word);
        if (has_next && words[1][0] != '-') {
            cairn_strings_add(shown, "%s", words[1]);
            return 2;
        }
        return 1;
    }
    if (has_next && is_in(with_variable, name, length)) {
        cairn_strings_add(shown, "%s", word);
        add_without_value(shown, words[1]);
        return 2;
    }
    const bool is_parameter = is_in(with_parameter, name, length);

    if (has_next && words[2] != NULL && (is_parameter || is_in(with_variable_and_value, name, length))) {
        cairn_strings_add(shown, "%s", word);
        add_without_value(shown, words[1]);
        add_without_value(shown, is_parameter ? words[2] : "...");
        return 3;
    }
    /* A value may be attached to a letter. */
    if (name == word + 1 && length > 1 && name[1 + strspn(name + 1, DIGITS)] != '\0') {
        cairn_strings_add(shown, "%.2s...", word);
    } else {
        add_without_value(shown, word);
    }
    return 1;
}

static void add_count(cairn_strings *shown, const char *const *words)
{
    size_t count = 0;

    while (words[count] != NULL) {
        count++;
    }
    if (count > 0) {
        cairn_strings_add(shown, "[%zu word%s left out]", count, cairn_plural(count));
    }
}

/* A word that follows the options may be the value of an unknown one, so it is not taken for the
 * program unless it has that name. */
static bool is_program(const char *word, const char *program)
{
    const char *const name = cairn_path_base(word);

    return (program != NULL && strcmp(name, cairn_path_base(program)) == 0) || strcmp(name, "cairn-companion") == 0 ||
           strcmp(name, "cairn-rank") == 0;
}

void report_redact_launcher(cairn_strings *shown, const char *const *words, const char *program)
{
    while (*words != NULL && (*words)[0] == '-') {
        words += add_launcher_option(shown, words);
    }
    for (bool has_program = false; !has_program && *words != NULL && is_program(*words, program); words++) {
        has_program = !is_program(*words, NULL);
        cairn_strings_add(shown, "%s", *words);
    }
    add_count(shown, words);
}

void report_redact_launcher_text(cairn_pack *line, const char *text, const char *program)
{
    char **const words = cairn_shell_split_leniently(text);
    cairn_strings shown = {0};

    if (words != NULL) {
        report_redact_launcher(&shown, (const char *const *)words, program);
    }
    for (size_t i = 0; i < shown.count; i++) {
        cairn_pack_printf(line, " %s", shown.items[i]);
    }
    line->failed = line->failed || words == NULL || shown.has_failed;
    cairn_strings_free(&shown);
    free((void *)words);
}

void report_redact_command(cairn_strings *shown, const char *const *words, const char *program)
{
    if (words == NULL || words[0] == NULL) {
        return;
    }
    add_without_value(shown, words[0]);
    if (cairn_is_launcher_name(cairn_path_base(words[0]))) {
        report_redact_launcher(shown, words + 1, program);
    } else {
        add_count(shown, words + 1);
    }
}

void report_redact_option(cairn_pack *line, const char *option)
{
    const size_t length = strcspn(option, "=");
    const char *name = option;

    (void)cairn_take_text(&name, "base-"); /* a default of `cairn sbatch` */
    const cairn_usage_row *const row = run_find_option(name);
    const bool is_free_text =
        row == NULL || (row->type == USAGE_TYPE_STRING && row->is == USAGE_TEXT && row->words == NULL);
    const size_t name_length = strcspn(name, "=");

    cairn_pack_printf(line, "--%.*s", (int)length, option);
    if (option[length] == '\0') {
        return;
    }
    if (is_in(" mpirun-args srun-args ", name, name_length)) {
        report_redact_launcher_text(line, option + length + 1, NULL);
    } else if (!is_free_text || is_in(" interval copies final-from ", name, name_length)) {
        cairn_pack_printf(line, " %s", option + length + 1);
    } else {
        cairn_pack_printf(line, " ...");
    }
}

/* ---------------------------------------------------------------- messages */

/* The rest of a message is a command or an excerpt of a damaged file after these words. */
static const char *find_quotation(const char *message)
{
    static const char *const introductions[] = {"To resume", "To start from the beginning", "arguments (",
                                                "leave out `run`", "-args '", " near '", " -- ", "warning: line ",
                                                /* A log may have the messages of earlier releases. */
                                                "cairn run -n ", "is at work here ("};
    const char *first = NULL;

    for (size_t i = 0; i < CAIRN_COUNT_OF(introductions); i++) {
        const char *const found = strstr(message, introductions[i]);

        if (found != NULL && (first == NULL || found < first)) {
            first = found + strlen(introductions[i]);
        }
    }
    return first;
}

/* The length of "NAME=" if the text begins with a variable that is not Cairn's, or else 0. */
static size_t measure_variable(const char *text)
{
    const size_t length = strspn(text, CAPITALS DIGITS "_");
    const bool is_cairns = strncmp(text, "CAIRN", 5) == 0 && memmem(text, length, "TOKEN", 5) == NULL;

    return length > 0 && isupper((unsigned char)text[0]) && text[length] == '=' && !is_cairns ? length + 1 : 0;
}

/* A directory of a parameter study may be named like a variable, as in /runs/T=300/out. */
static bool is_in_path(const char *message, const char *at)
{
    while (at > message && strchr(" '\"(", at[-1]) == NULL) {
        at--;
    }
    return *at == '/';
}

void report_redact_message(cairn_pack *line, const char *message)
{
    const char *const quotation = find_quotation(message);
    const char *const end = quotation != NULL ? quotation : message + strlen(message);

    for (const char *at = message; at < end;) {
        const bool begins_word = at == message || (!isalnum((unsigned char)at[-1]) && at[-1] != '_');
        const size_t name = begins_word && !is_in_path(message, at) ? measure_variable(at) : 0;

        if (name == 0) {
            cairn_pack_u8(line, (uint8_t)*at++);
            continue;
        }
        cairn_pack_printf(line, "%.*s...", (int)name, at);
        const bool is_quoted = at[name] == '\'' || (at > message && at[-1] == '\'');

        at += name + (at[name] == '\'');
        at += strcspn(at, is_quoted ? "'" : " ");
    }
    if (quotation != NULL) {
        cairn_pack_printf(line, " [the rest is left out]");
    }
}
