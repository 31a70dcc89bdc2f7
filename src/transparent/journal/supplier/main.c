/* cairn-supplier gives a host of a job script its temporary files back, before a step starts there.
 *
 * Suppose that a script has made /tmp/case on each host, and resumes on hosts with empty disks. A
 * step's ranks would restore that directory (undo/steps.c). But the launcher needs it earlier, if
 * it is the step's working directory or holds its program. So the step's supervisor first has the
 * launcher run this program. STEP is the step's directory in DIR.
 *
 *   cairn-supplier pending STEP
 *       Exits with 1 if another host than the script's has files to get since the last resume.
 *   cairn-supplier elsewhere STEP
 *       Exits with 0 only if no other host than the script's has had any files.
 *   cairn-supplier report STEP/tasks/NAME ...
 *       Rebuilds this host. It is started in place of cairn-task, and ignores the other words. A
 *       refusal is left in RUNDIR_STEP_REFUSAL. */
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"
#include "foundation/rundir/steps/step.h"
#include "transparent/journal/undo/undo.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static void leave_refusal(const char *step, const char *text)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, step, RUNDIR_STEP_REFUSAL, 0, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    (void)(fd >= 0 && cairn_write_all(fd, text, strlen(text)));
    cairn_close(&fd);
}

/* The launcher's output is not shown. So warnings go to a file, each with its NUL, and the step
 * that follows passes them on. */
static void warn(void *context, const char *text)
{
    const cairn_journal *journal = *(cairn_journal **)context;
    char path[CAIRN_PATH_BYTES];
    int fd = open(jn_scratch_warnings_path(path, &journal->temporary.scratch),
                  O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    (void)(fd >= 0 && cairn_write_all(fd, text, strlen(text) + 1));
    cairn_close(&fd);
}

/* Whether another logical host than the script's has saved temporary files. With `only_pending`, a
 * host that has been rebuilt does not count. */
static bool has_other_log(const jn_scratch *scratch, bool only_pending)
{
    CAIRN_DIR_EACH(entry, scratch->root) {
        const char *at = entry.name;
        uint64_t logical_host = 0;

        if (!cairn_take_hex(&at, &logical_host) || *at != '\0' || logical_host == JN_SCRIPT_HOST) {
            continue;
        }
        /* This allocation may have fewer hosts than an earlier one. From JN_NAMED_HOST on, a number
         * stands for a host outside any allocation. */
        const bool may_be_present = logical_host <= scratch->last_logical_host || logical_host >= JN_NAMED_HOST;

        if (!may_be_present || (only_pending && jn_scratch_is_rebuilt(scratch, logical_host))) {
            continue;
        }
        if (jn_log_exists(scratch, logical_host)) {
            return true;
        }
    }
    return false;
}

CAIRN_SHEDS_PRELOADS;

int main(int argc, char **argv)
{
    const bool asks_pending = argc == 3 && strcmp(argv[1], "pending") == 0;
    const bool asks = asks_pending || (argc == 3 && strcmp(argv[1], "elsewhere") == 0);
    char step[CAIRN_PATH_BYTES] = "";
    char path[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    cairn_journal *journal = NULL;
    cairn_error error;

    if (argc >= 3) {
        (void)cairn_path_format(step, NULL, "%s",
                                asks ? argv[2] : cairn_path_parent(dir, cairn_path_parent(path, argv[2])));
    }
    if (!cairn_step_locate(step, dir, &(uint64_t){0})) {
        (void)fputs("cairn: cairn-supplier is started for the steps of a job script\n", stderr);
        return CAIRN_EXIT_USAGE;
    }
    const cairn_journal_options options = {
        .directory = step, .run_dir = step, .tools = "/", .rank = 1, .warn = warn, .context = (void *)&journal};
    cairn_status status = cairn_journal_open(&journal, &options, &error);

    /* This program is no part of the run. With a number that no part has, all committed lists of
     * temporary files count for it. */
    if (status == CAIRN_OK) {
        journal->temporary.scratch.is_on = true;
        journal->temporary.scratch.part = UINT64_MAX;
        memcpy(journal->temporary.scratch.dir, dir, sizeof dir);
        status = jn_scratch_locate(journal, &error);
    }
    if (asks) {
        bool has_files = !asks_pending; /* the answer if the logs cannot be found */

        if (status == CAIRN_OK) {
            has_files = has_other_log(&journal->temporary.scratch, asks_pending);
        }
        cairn_journal_close(journal);
        return has_files ? 1 : 0;
    }
    if (status == CAIRN_OK) {
        status = jn_rebuild_host(journal, NULL, access(cairn_path_join(path, step, "force"), F_OK) == 0, &error);
    }
    if (status != CAIRN_OK) {
        leave_refusal(step, error.text);
    }
    cairn_journal_close(journal);
    return 0;
}
