#include "command/cli/sbatch/stand_in.h"

#include "command/supervisor/launcher/program.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/shell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIRECTORY    "cairn-sbatch"
#define DEFAULT_PATH "/bin:/usr/bin" /* that of execvp */
/* Both variables have words that are quoted as in a shell. */
#define TRIED     "cairn_sbatch_tried"
#define ARGUMENTS "cairn_sbatch_arguments"

static const char *variable_or(const char *name, const char *otherwise)
{
    const char *const value = getenv(name);

    return value != NULL ? value : otherwise;
}

bool stand_in_is(const char *program)
{
    char real[CAIRN_PATH_BYTES];

    return realpath(program, real) != NULL && strcmp(cairn_path_base(cairn_path_parent(real, real)), DIRECTORY) == 0;
}

int stand_in_print_path(void)
{
    static const char *const places[] = {CAIRN_LIBEXECDIR "/" DIRECTORY "/sbatch", /* installed */
                                         "../libexec/" DIRECTORY "/sbatch"};       /* built */
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(places); i++) {
        if (cairn_resolve_installed(places[i], path)) {
            printf("%s\n", cairn_path_parent(path, path));
            return CAIRN_EXIT_OK;
        }
    }
    fprintf(stderr, "cairn: sbatch: this installation of Cairn has no " DIRECTORY "/sbatch\n");
    return CAIRN_EXIT_FAILURE;
}

static bool was_tried(const char *program)
{
    char **const tried = cairn_shell_split(variable_or(TRIED, ""));
    bool is_listed = tried == NULL;

    for (char **at = tried; !is_listed && *at != NULL; at++) {
        is_listed = strcmp(*at, program) == 0;
    }
    free((void *)tried);
    return is_listed;
}

/* The path is absolute, since the program may be started in another directory. */
static bool find_next(char program[CAIRN_PATH_BYTES])
{
    char name[CAIRN_PATH_BYTES];
    char found[CAIRN_PATH_BYTES];

    for (const char *at = variable_or("PATH", DEFAULT_PATH); *at != '\0'; at += strcspn(at, ":"), at += *at == ':') {
        (void)cairn_path_format(name, NULL, "%s%.*s/sbatch", *at == ':' ? "." : "", (int)strcspn(at, ":"), at);
        if (cairn_find_in_path(name, found) && cairn_path_absolute(program, found, NULL) == CAIRN_OK &&
            !stand_in_is(program) && !was_tried(program)) {
            return true;
        }
    }
    return false;
}

cairn_status stand_in_bypass(const char *const *arguments, char program[CAIRN_PATH_BYTES], cairn_strings *environment,
                             cairn_error *error)
{
    cairn_pack tried = {0};
    cairn_pack words = {0};

    if (!find_next(program)) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "Slurm's sbatch was not found in PATH");
    }
    cairn_pack_printf(&tried, TRIED "=%s ", variable_or(TRIED, ""));
    cairn_shell_join(&tried, CAIRN_ARGV(program));
    cairn_strings_take(environment, &tried);
    cairn_pack_printf(&words, ARGUMENTS "=");
    cairn_shell_join(&words, arguments);
    cairn_strings_take(environment, &words);
    return environment->has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "no memory for the environment") : CAIRN_OK;
}

bool stand_in_has_returned(void)
{
    return getenv(TRIED) != NULL;
}

/* Returns only after a failure. */
static void execute_next(const char *const *arguments, cairn_error *error)
{
    static cairn_strings environment; /* putenv keeps its items */
    char program[CAIRN_PATH_BYTES];
    cairn_strings argv = {0};

    if (stand_in_bypass(arguments, program, &environment, error) != CAIRN_OK) {
        return;
    }
    for (size_t i = 0; i < environment.count; i++) {
        argv.has_failed |= putenv(environment.items[i]) != 0;
    }
    cairn_strings_add(&argv, "sbatch");
    for (; *arguments != NULL; arguments++) {
        cairn_strings_add(&argv, "%s", *arguments);
    }
    (void)(argv.has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "no memory for the arguments")
                           : cairn_exec(program, argv.items, error));
    cairn_strings_free(&argv);
}

int stand_in_pass_on(const char *const *arguments)
{
    char **const returned = cairn_shell_split(variable_or(ARGUMENTS, ""));
    cairn_error error = {.text = "the variable " ARGUMENTS " cannot be read"};

    if (returned != NULL) {
        execute_next(arguments != NULL ? arguments : (const char *const *)returned, &error);
    }
    free((void *)returned);
    fprintf(stderr, "cairn: sbatch: %s\n", error.text);
    return CAIRN_EXIT_FAILURE;
}

void stand_in_enter_job(void)
{
    (void)unsetenv(TRIED);
    (void)unsetenv(ARGUMENTS);
}
