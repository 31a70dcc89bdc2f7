#include "command/supervisor/logind.h"

#include "foundation/os/child.h"
#include "foundation/os/path.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIRST_ORDINARY_USER 1000
#define TIMEOUT_SECONDS     5

static bool prints(const char *const *argv, const char *expected)
{
    char *output = NULL;
    const bool matches = cairn_child_run(&(cairn_child){.argv = argv}, false, TIMEOUT_SECONDS, &output, NULL) >= 0 &&
                         strcmp(output, expected) == 0;

    free(output);
    return matches;
}

void cairn_logind_warn(const char *directory, cairn_console *console)
{
    char resolved[CAIRN_PATH_BYTES];
    char user[16];
    const char *const path = realpath(directory, resolved) != NULL ? resolved : directory;
    const bool is_ipc = cairn_path_is_within(path, "/dev/shm");

    if (geteuid() < FIRST_ORDINARY_USER || (!is_ipc && !cairn_path_is_within(path, "/run/user"))) {
        return;
    }
    /* loginctl fails where there is no logind, and for a user who is not logged in. */
    (void)snprintf(user, sizeof user, "%u", (unsigned)geteuid());
    if (!prints(CAIRN_ARGV("loginctl", "show-user", user, "--property=Linger"), "Linger=no\n") ||
        (is_ipc && prints(CAIRN_ARGV("busctl", "get-property", "org.freedesktop.login1", "/org/freedesktop/login1",
                                     "org.freedesktop.login1.Manager", "RemoveIPC"),
                          "b false\n"))) {
        return;
    }
    cairn_console_print(console, CAIRN_WARNING,
                        "--local %s: systemd removes your files there, snapshots included, when you log out. Run "
                        "`loginctl enable-linger`%s, or choose another directory",
                        directory, is_ipc ? ", set RemoveIPC=no in /etc/systemd/logind.conf" : "");
}
