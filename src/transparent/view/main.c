/* cairn-view DIR [COMMAND...] executes a command of a run that was moved, in a mount namespace where
 * the working directory has its old path (docs/internals/moving.md). Without a command it only tries
 * that, and prints why it has failed. */
#include "transparent/view/view.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/preloads.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The command after which the programs find the working directory through a link. */
static void add_cure(cairn_pack *text, const cairn_workdir *workdir, const char *name)
{
    char other[CAIRN_PATH_BYTES];
    struct stat about;

    if (lstat(name, &about) == 0 && (about.st_mode & 07777) != CAIRN_MOUNT_POINT_MODE) {
        (void)cairn_path_format(other, NULL, "%s.aside", name);
        cairn_shell_join(text, CAIRN_ARGV("mv", "-T", name, other));
        cairn_pack_printf(text, " && ");
    } else if (access(cairn_path_parent(other, name), F_OK) != 0) {
        cairn_shell_join(text, CAIRN_ARGV("mkdir", "-p", other));
        cairn_pack_printf(text, " && ");
    }
    cairn_shell_join(text, CAIRN_ARGV("ln", "-sT", workdir->place, name));
}

/* The supervisor has tried its own host. Another one ends the run, as a rank does. */
static int refuse(const cairn_workdir *workdir, const char *name, const char *what, bool is_trial)
{
    const char *const cause = strerror(errno);
    const char *const dir = cairn_config_text(CONFIG_DIR);
    cairn_ending ending = {.status = CAIRN_EXIT_NO_SNAPSHOT};
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_pack text = {0};

    cairn_pack_printf(&text,
                      "the run was moved, and its programs need the old path, but %s %s (%s). Move the run back, "
                      "or give it that path by a link: ",
                      cairn_host_name(host), what, cause);
    add_cure(&text, workdir, name);
    (void)snprintf(ending.text, sizeof ending.text, "%s", cairn_shell_text(&text));
    if (is_trial) {
        (void)fputs(cairn_shell_text(&text), stdout);
    } else if (dir == NULL ||
               cairn_ending_write(dir, (uint32_t)cairn_config_number(CONFIG_LAUNCH, 0), &ending, NULL) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", cairn_shell_text(&text));
    }
    free(text.data);
    return is_trial || dir != NULL ? ending.status : CAIRN_EXIT_CANNOT_WRITE; /* a step's survey is repeated */
}

/* The value of a variable for the view, or "" if it names nothing in the working directory. */
static void translate_variable(const cairn_workdir *workdir, const char *name, char inside[CAIRN_PATH_BYTES])
{
    const char *const value = getenv(name);
    char real[CAIRN_PATH_BYTES];

    inside[0] = '\0';
    if (value != NULL && realpath(value, real) != NULL && cairn_path_is_within(real, workdir->place)) {
        (void)cairn_workdir_into_view(workdir, real, inside);
    }
}

static const char *first_missing(const cairn_workdir *workdir)
{
    size_t i = 0;

    while (i + 1 < workdir->names.count && !cairn_workdir_needs_mount(workdir, workdir->names.items[i])) {
        i++;
    }
    return workdir->names.items[i];
}

static int fail(const cairn_error *error)
{
    cairn_notify(CAIRN_ERROR, "%s", error->text);
    return cairn_exit_code(error->status);
}

static int execute(const cairn_workdir *workdir, char **command)
{
    static char env[] = "/usr/bin/env";
    char program[CAIRN_PATH_BYTES];
    cairn_error error;

    if (strchr(command[0], '/') == NULL) {
        *--command = env; /* which searches PATH */
    }
    (void)cairn_exec(cairn_workdir_into_view(workdir, command[0], program), command, &error);
    return fail(&error);
}

CAIRN_SHEDS_PRELOADS;

int main(int argc, char **argv)
{
    const char *const variables[] = {cairn_config_name(CONFIG_DIR), cairn_config_name(CONFIG_SCRIPT_OUTPUT),
                                     cairn_config_name(CONFIG_SCRIPT_ERRORS), "PWD"};
    char values[CAIRN_COUNT_OF(variables)][CAIRN_PATH_BYTES];
    static cairn_workdir workdir;
    char path[CAIRN_PATH_BYTES];
    char here[CAIRN_PATH_BYTES];
    cairn_error error;

    if (argc < 2) {
        cairn_notify(CAIRN_ERROR, CAIRN_VIEW_TOOL " is started for the programs of a run that was moved");
        return CAIRN_EXIT_USAGE;
    }
    if (cairn_workdir_read(argv[1], &workdir, &error) != CAIRN_OK) {
        return fail(&error);
    }
    const char *name = first_missing(&workdir);

    (void)cairn_workdir_into_view(&workdir, getcwd(path, sizeof path) != NULL ? path : "/", here);
    for (size_t i = 0; i < CAIRN_COUNT_OF(variables); i++) {
        translate_variable(&workdir, variables[i], values[i]);
    }
    /* DIR keeps its real path if it can, so that it never leads to the old place. */
    if (!cairn_workdir_is_hidden(&workdir)) {
        values[0][0] = '\0';
    }
    if (geteuid() != 0 && !view_enter_users(&workdir)) {
        return refuse(&workdir, name, "allows no user namespace", argc == 2);
    }
    if (!view_mount(&workdir, &name) || chdir(here) != 0) {
        return refuse(&workdir, name, "allows no mount there", argc == 2);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(variables); i++) {
        if (values[i][0] != '\0') {
            (void)setenv(variables[i], values[i], 1);
        }
    }
    return argc > 2 ? execute(&workdir, argv + 2) : CAIRN_EXIT_OK;
}
