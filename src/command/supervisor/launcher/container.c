#include "command/supervisor/launcher/container.h"

#include "command/supervisor/launcher/command.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <sys/mman.h>
#include <unistd.h>

#define TRIAL_FD 63 /* a runtime may keep only the first few */

static bool copy_environment(const char *container, int file)
{
    cairn_command command = {0};

    cairn_command_add_line(&command, container);
    cairn_command_add(&command, CAIRN_ARGV("dd", "if=/proc/self/environ"));
    cairn_strings_add(&command.arguments, "of=/proc/self/fd/%d", TRIAL_FD);
    const cairn_child trial = {
        .argv = (const char *const *)command.arguments.items, .fds = {{TRIAL_FD, file}}, .close_others = true};
    const bool is_copied = !command.arguments.has_failed && cairn_child_run(&trial, false, 0, NULL, NULL) == 0;

    cairn_command_free(&command);
    return is_copied;
}

char *const *cairn_container_environment(const char *container)
{
    static char *const none[] = {NULL};
    static cairn_strings variables;
    static bool is_known;
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    size_t bytes = 0;
    int file = !is_known ? memfd_create("cairn-environment", MFD_CLOEXEC) : -1;

    if (file >= 0 && copy_environment(container, file) &&
        cairn_file_read(cairn_proc_path(path, getpid(), "fd/%d", file), SIZE_MAX / 2, &text, &bytes, NULL) ==
            CAIRN_OK) {
        for (const char *at = text; at < text + bytes; at += strlen(at) + 1) {
            cairn_strings_add(&variables, "%s", at);
        }
        is_known = true;
    }
    free(text);
    cairn_close(&file);
    if (!is_known || variables.has_failed) {
        return NULL;
    }
    return variables.count > 0 ? variables.items : none;
}
