/* The copy of the working directory and of DIR. It lies in the original's DIR, which all hosts
 * reach, and with which it is removed if the command is killed. */
#include "command/cli/debug/debug.h"

#include "command/cli/rehearse/rehearse.h"
#include "foundation/base/fail.h"
#include "foundation/base/string_list.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/time.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORK "work"
#define RUN  "run" /* if DIR lies outside the working directory */

/* Adds what lies below `relative` in the current directory, except for `home`. */
static cairn_status list_sources(const char *relative, const char *home, cairn_strings *words, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_names names;
    cairn_status status = cairn_dir_list(relative, NULL, &names, error);

    for (size_t i = 0; status == CAIRN_OK && i < names.count; i++) {
        if (!cairn_path_is_within(home, cairn_path_join(path, relative, names.names[i]))) {
            cairn_strings_add(words, "%s", path);
        } else if (strcmp(home, path) != 0) {
            status = list_sources(path, home, words, error);
        }
    }
    cairn_names_free(&names);
    return status;
}

/* One call of cp keeps the hard links between the journal and the job's files. The caller has
 * entered `from`. */
static cairn_status copy_here(const debug_session *s, const char *from, const char *to, cairn_error *error)
{
    char home[CAIRN_PATH_BYTES];
    cairn_strings words = {0};
    pid_t pid = 0;

    (void)cairn_path_format(home, NULL, ".%s", cairn_path_is_within(s->home, from) ? s->home + strlen(from) : "");
    for (const char *const *word = CAIRN_ARGV("cp", "-a", "--reflink=auto", "--parents", "-t", to); *word != NULL;
         word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    const size_t options = words.count;
    cairn_status status = cairn_make_directories(to, error);

    status = status == CAIRN_OK ? list_sources(".", home, &words, error) : status;
    if (status == CAIRN_OK && words.has_failed) {
        status = cairn_fail_errno(error, ENOMEM, from, "list");
    }
    if (status == CAIRN_OK && words.count > options) {
        const cairn_child cp = {.argv = (const char *const *)words.items, .death_signal = SIGKILL};

        status = cairn_child_start(&cp, &pid, error);
    }
    if (pid > 0 && rehearse_await(pid) != 0) {
        status = cairn_fail(error, CAIRN_E_IO, "%s cannot be copied to %s", from, to);
    }
    cairn_strings_free(&words);
    return status;
}

static cairn_status copy_tree(const debug_session *s, const char *from, const char *to, cairn_error *error)
{
    char here[CAIRN_PATH_BYTES];

    if (getcwd(here, sizeof here) == NULL || chdir(from) != 0) {
        return cairn_fail_errno(error, errno, from, "enter");
    }
    const cairn_status status = copy_here(s, from, to, error);

    return chdir(here) == 0 ? status : cairn_fail_errno(error, errno, here, "enter");
}

/* Leaves the chosen step as the only one without a result, and so the only one that is resumed. */
static cairn_status single_out_step(const debug_session *s, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    for (uint64_t number = cairn_step_count(s->copy_dir); number > 0; number--) {
        (void)cairn_rundir_numbered(path, s->copy_dir, RUNDIR_STEP, number, NULL);
        if (!cairn_step_has(path, RUNDIR_STEP_RESULT) &&
            cairn_step_result_write(path, CAIRN_EXIT_FAILURE, error) != CAIRN_OK) {
            return error->status;
        }
    }
    (void)cairn_rundir_path(path, s->copy_dir, RUNDIR_INVENTORY, NULL);
    (void)unlink(path); /* it lists the result, and a resume can do without it */
    return unlink(cairn_step_path(path, s->copy_part, RUNDIR_STEP_RESULT)) == 0
               ? CAIRN_OK
               : cairn_fail_errno(error, errno, path, "remove");
}

/* A step runs only with its script. That stays stopped, so it never acts on the step's end. */
static cairn_status mark_copy(debug_session *s, uint64_t since_ns, cairn_error *error)
{
    const cairn_debugging of_part = {.rank = s->rank, .from = s->from, .since_ns = since_ns};
    const cairn_debugging of_script = {.rank = CAIRN_DEBUGGING_NO_RANK, .since_ns = since_ns};

    (void)cairn_path_format(s->copy_part, NULL, "%s", s->copy_dir);
    if (s->step > 0) {
        (void)cairn_rundir_numbered(s->copy_part, s->copy_dir, RUNDIR_STEP, s->step, NULL);
        if (single_out_step(s, error) != CAIRN_OK || cairn_debugging_write(s->copy_dir, of_script, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return cairn_debugging_write(s->copy_part, of_part, error);
}

cairn_status debug_copy_make(debug_session *s, cairn_error *error)
{
    const bool is_inside = cairn_path_is_within(s->dir, s->workdir);
    const uint64_t since_ns = s->shares_temporary ? 0 : cairn_wall_ns();

    (void)cairn_path_join(s->copy_workdir, s->home, WORK);
    (void)cairn_path_format(s->copy_dir, NULL, "%s/%s%s", s->home, is_inside ? WORK : RUN,
                            is_inside ? s->dir + strlen(s->workdir) : "");
    if (cairn_rundir_is_held(s->copy_dir, true, NULL)) {
        return cairn_fail(error, CAIRN_E_BUSY, "the job of an earlier `cairn debug` has not yet ended in %s",
                          s->copy_dir);
    }
    if (debug_copy_remove(s, error) != CAIRN_OK || copy_tree(s, s->workdir, s->copy_workdir, error) != CAIRN_OK ||
        (!is_inside && copy_tree(s, s->dir, s->copy_dir, error) != CAIRN_OK)) {
        return error->status;
    }
    return mark_copy(s, since_ns, error);
}

/* A directory that the user has made read-only is so in the copy too. */
static void open_directories(const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_dir_is_own(directory) && chmod(directory, S_IRWXU) == 0) {
        CAIRN_DIR_EACH(entry, directory) {
            open_directories(cairn_path_join(path, directory, entry.name));
        }
    }
}

cairn_status debug_copy_remove(const debug_session *s, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    for (const char *const *name = CAIRN_ARGV(WORK, RUN); status == CAIRN_OK && *name != NULL; name++) {
        open_directories(cairn_path_join(path, s->home, *name));
        status = cairn_remove_tree(path, error);
    }
    return status;
}
