#include "command/supervisor/steps/lost.h"

#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/steps/child.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <fcntl.h>

#define LIST_BYTES_MAX (16 << 20)

void cairn_steps_read_lost(const char *dir, cairn_strings *hosts)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;

    (void)cairn_rundir_path(path, dir, RUNDIR_LOST_HOSTS, NULL);
    (void)cairn_file_read(path, LIST_BYTES_MAX, &text, NULL, NULL);
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] != '\0' && cairn_strings_find(hosts, line) == NULL) {
            cairn_strings_add(hosts, "%s", line);
        }
    }
    free(text);
}

/* Returns whether the loss is new. Without the note a later step finds it by itself. */
static bool note(const char *dir, const char *host)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings known = {0};

    cairn_steps_read_lost(dir, &known);
    const bool is_new = cairn_strings_find(&known, host) == NULL;

    (void)cairn_rundir_path(path, dir, RUNDIR_LOST_HOSTS, NULL);
    int fd = is_new ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, CAIRN_FILE_MODE) : -1;

    (void)(fd >= 0 && dprintf(fd, "%s\n", host) > 0);
    cairn_close(&fd);
    cairn_strings_free(&known);
    return is_new;
}

bool cairn_step_has_files_elsewhere(const char *step)
{
    char path[CAIRN_PATH_BYTES];
    char tool[CAIRN_PATH_BYTES];

    if (cairn_companion_find(path, &(cairn_error){0}) != CAIRN_OK) {
        return true;
    }
    cairn_path_join(tool, cairn_path_parent(path, path), CAIRN_SUPPLIER_TOOL);
    return cairn_child_run(&(cairn_child){.argv = CAIRN_ARGV(tool, "elsewhere", step)}, false, 0, NULL, NULL) != 0;
}

bool cairn_step_continues_without(const char *step, cairn_job_kind job, const cairn_strings *lost)
{
    char dir[CAIRN_PATH_BYTES];

    if (lost->count == 0 || !cairn_step_locate(step, dir, &(uint64_t){0})) {
        return true;
    }
    const bool continues = job != CAIRN_JOB_ENDS_WITH_HOST && !cairn_step_has_files_elsewhere(step);

    for (size_t i = 0; i < lost->count; i++) {
        if (note(dir, lost->items[i]) && continues) {
            cairn_notify_to(CAIRN_STEP_NOTICES, CAIRN_WARNING,
                            "host %s was lost, so its ranks share the other hosts and their disks", lost->items[i]);
        }
    }
    if (!continues && job == CAIRN_JOB_OTHER) { /* `cairn sbatch` needs nothing of the user */
        char command[CAIRN_SHELL_COMMAND_BYTES];

        cairn_notify_to(CAIRN_STEP_NOTICES, CAIRN_ERROR,
                        "host %s was lost, and steps have temporary files on their hosts, so the run stops. "
                        "Resume it on as many hosts as before: %s",
                        lost->items[0], cairn_shell_command(command, "resume", dir));
    }
    return continues;
}

bool cairn_step_relaunches(const cairn_run_options *options, const cairn_hosts *hosts)
{
    const cairn_nodelist *const all = &options->layout->pool.nodes;
    cairn_strings lost = {0};

    for (uint32_t i = 0; i < all->count; i++) {
        if (cairn_hosts_is_lost(hosts, all->names[i])) {
            cairn_strings_add(&lost, "%s", all->names[i]);
        }
    }
    const bool continues = !lost.has_failed && cairn_step_continues_without(options->dir, options->layout->job, &lost);

    cairn_strings_free(&lost);
    return continues;
}

void cairn_steps_record_lost(const char *dir, bool is_stopping, size_t *recorded, cairn_console *console)
{
    cairn_strings lost = {0};
    char text[2 * CAIRN_HOST_NAME_BYTES];

    cairn_steps_read_lost(dir, &lost);
    for (; *recorded < lost.count; ++*recorded) {
        const cairn_run_event event = {.kind = RUN_EVENT_FAILURE,
                                       .recovery = is_stopping ? RUN_RECOVERY_NONE : RUN_RECOVERY_SURVIVED,
                                       .text = text};

        (void)snprintf(text, sizeof text, "host %s was lost", lost.items[*recorded]);
        cairn_console_event(console, &event, "%s", text);
    }
    cairn_strings_free(&lost);
}
