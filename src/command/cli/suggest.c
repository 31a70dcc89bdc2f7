#include "command/cli/suggest.h"
#include "command/cli/common.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/modules.h"
#include "foundation/base/array.h"
#include "foundation/os/shell.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static bool is_command_implied;

void cairn_cli_imply_command(void)
{
    is_command_implied = true;
}

void cairn_cli_begin_message(const char *command)
{
    if (is_command_implied) {
        (void)fputs("cairn: ", stderr);
    } else {
        fprintf(stderr, "cairn: %s: ", command);
    }
}

int cairn_cli_usage_error(const char *command, const char *format, ...)
{
    va_list arguments;

    cairn_cli_begin_message(command);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, " (see %s%s%s --help)\n", cairn_program_name(), is_command_implied ? "" : " ",
            is_command_implied ? "" : command);
    return CAIRN_EXIT_USAGE;
}

int cairn_cli_no_such_option(const char *command, const struct option *options, const char *word)
{
    const char *name = word + strspn(word, "-");
    char fits[256] = "";
    size_t length = strcspn(name, "="), used = 0;

    for (const struct option *one = options; one->name != NULL; one++) {
        if (length > 0 && strncmp(one->name, name, length) == 0 && used < sizeof fits) {
            used += (size_t)snprintf(fits + used, sizeof fits - used, "%s--%s", used > 0 ? ", " : "", one->name);
        }
    }
    if (strncmp(word, "--", 2) == 0 && strchr(fits, ',') != NULL) {
        return cairn_cli_usage_error(command, "%s: ambiguous; it could be %s", word, fits);
    }
    const char *near = cairn_usage_near_option(options, word);
    if (near != NULL) {
        return cairn_cli_usage_error(command, "%s: no such option; did you mean --%s?", word, near);
    }
    return cairn_cli_usage_error(command, "%s: no such option", word);
}

int cairn_cli_option_error(const char *command, const struct option *options, int got, char *const *argv)
{
    const char *word = argv[optind - 1];
    char letter[3] = {'-', (char)optopt, '\0'};

    if (got == ':') {
        return cairn_cli_usage_error(command, "%s: a value is missing", strncmp(word, "--", 2) == 0 ? word : letter);
    }
    if (optopt == 0) { /* a long one */
        return cairn_cli_no_such_option(command, options, word);
    }
    for (size_t i = 0; options[i].name != NULL; i++) {
        if (options[i].val == optopt) {
            return cairn_cli_usage_error(command, "%s: --%s takes no value", word, options[i].name);
        }
    }
    return cairn_cli_usage_error(command, "%s: no such option", letter);
}

/* ---------------------------------------------------------------- commands */

/* `list` has a space before and after each word. */
static bool is_listed(const char *word, const char *list)
{
    char padded[40];

    return strchr(word, ' ') == NULL && snprintf(padded, sizeof padded, " %s ", word) < (int)sizeof padded &&
           strstr(list, padded) != NULL;
}

/* The command that somebody wants who types this word, or NULL. */
static const char *find_meant(const char *word)
{
    static const struct {
        const char *command, *words;
    } table[] = {
        {"stop", " kill pkill killall skill cancel scancel qdel bkill abort end quit halt shutdown poweroff pause "
                 "suspend "},
        {"resume", " restart restore continue recover reboot fg bg "},
        {"status", " top stat info watch wait "},
        {"ls", " ps jobs squeue qstat sacct du ll dir "},
        {"tail", " log logs attach "},
        {"list", " last history snapshots checkpoints "},
        {"show", " cat inspect "},
        {"rm", " rmdir remove delete del clean clear purge reset "},
        {"prune", " gc prun "},
        {"snapshot", " checkpoint save snap sync "},
        {"sbatch", " submit batch bsub "},
        {"check", " test doctor init install setup "},
        {"PROGRAM [ARGS]", " start launch "},
        {"help", " man "},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(table); i++) {
        if (is_listed(word, table[i].words)) {
            return table[i].command;
        }
    }
    return NULL;
}

bool cairn_cli_refuse_reserved(const char *word, const char *const *commands)
{
    const char *const cairn = cairn_program_name();
    const char *const meant = find_meant(word);
    char path[CAIRN_PATH_BYTES];

    for (const char *const *left_out = cairn_left_out_commands; *left_out != NULL; left_out += 2) {
        if (strcmp(word, left_out[0]) == 0) {
            fprintf(stderr, "cairn: %s: this command was left out of the build; it needs %s\n", word, left_out[1]);
            return true;
        }
    }
    for (; *commands != NULL; commands++) {
        if (strcmp(word, *commands) == 0) {
            fprintf(stderr,
                    "cairn: %s: this command of Cairn goes before its options: %s %s [OPTIONS] ... To run a program of "
                    "that name, put -- before it\n",
                    word, cairn, word);
            return true;
        }
    }
    if (meant != NULL) {
        fprintf(stderr, "cairn: %s: no such command; did you mean %s %s? %s\n", word, cairn, meant,
                cairn_find_in_path(word, path) ? "To run the program of that name, put -- before it"
                                               : "(see cairn --help)");
    }
    return meant != NULL;
}

int cairn_cli_no_such_command(const char *word, const char *const *commands)
{
    const char *const cairn = cairn_program_name();
    char path[CAIRN_PATH_BYTES];
    size_t count = 0;

    while (commands[count] != NULL) {
        count++;
    }
    const char *const near = cairn_usage_nearest(word, commands, count);

    if (is_listed(word, " time exec command cd source . export ulimit module ml ")) {
        fprintf(stderr, "cairn: %s: this is a command of your shell: put it before the word cairn, or into a script\n",
                word);
    } else if (cairn_is_launcher_name(word)) {
        fprintf(stderr, "cairn: %s: not found in PATH\n", word);
    } else if (near != NULL) {
        fprintf(stderr, "cairn: %s: no such command; did you mean %s %s? (see %s --help)\n", word, cairn, near, cairn);
    } else {
        fprintf(stderr, "cairn: %s: no such command (see %s --help)%s\n", word, cairn,
                cairn_find_in_path(word, path) ? "" : ", and no such program in PATH");
    }
    return CAIRN_EXIT_USAGE;
}
