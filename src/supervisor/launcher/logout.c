/* What goes away on this host when its user logs out: systemd then removes his files in /dev/shm
 * (RemoveIPC, on by default), and /run/user/UID. It leaves alone root, system users, and whoever
 * may linger. */
#include "supervisor/run.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIRST_USER 1000 /* below are root and system users */

static bool lies_in(const char *path, const char *folder)
{
    size_t length = strlen(folder);

    return strncmp(path, folder, length) == 0 && (path[length] == '\0' || path[length] == '/');
}

/* Whether a line of what the command prints is this one. */
static bool prints(const char *command, const char *line)
{
    char text[256];
    bool found = false;
    FILE *output = popen(command, "re");

    while (output != NULL && fgets(text, sizeof text, output) != NULL) {
        text[strcspn(text, "\n")] = '\0';
        found = found || strcmp(text, line) == 0;
    }
    if (output != NULL) {
        (void)pclose(output);
    }
    return found;
}

void cairn_run_logout_warn(cairn_run *run)
{
    const char *folder = run->options.local;
    char command[128];

    if (folder == NULL || geteuid() < FIRST_USER) {
        return;
    }
    char *real = realpath(folder, NULL);
    bool shared = lies_in(real == NULL ? folder : real, "/dev/shm");
    bool runtime = lies_in(real == NULL ? folder : real, "/run/user");
    free(real);
    if (!shared && !runtime) {
        return;
    }
    /* It fails where there is no logind, and for a user who is not logged in. */
    (void)snprintf(command, sizeof command, "timeout 5 loginctl show-user %u --property=Linger 2>/dev/null",
                   (unsigned)geteuid());
    if (!prints(command, "Linger=no")) {
        return;
    }
    if (shared && prints("timeout 5 busctl get-property org.freedesktop.login1 /org/freedesktop/login1 "
                         "org.freedesktop.login1.Manager RemoveIPC 2>/dev/null",
                         "b false")) {
        return;
    }
    cairn_run_say(run,
                  "--local %s: systemd removes what is yours there when you log out, and the snapshots with it. "
                  "`loginctl enable-linger` prevents that%s; or choose another folder",
                  folder, shared ? ", as does RemoveIPC=no in /etc/systemd/logind.conf" : "");
}
