#include "transparent/image/host/caches.h"

#include "foundation/base/array.h"

#include <fnmatch.h>

bool cairn_is_name_service(const char *address)
{
    static const char *const endings[] = {"/dev/log",       "/journal/dev-log", "/journal/socket", "/nscd/socket",
                                          "/sss/pipes/nss", "/nslcd/socket",    "/winbindd/pipe"};
    const size_t length = strlen(address);

    for (size_t i = 0; i < CAIRN_COUNT_OF(endings); i++) {
        if (length >= strlen(endings[i]) && strcmp(address + length - strlen(endings[i]), endings[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool matches_any(const char *address, const char *const *patterns)
{
    while (*patterns != NULL && fnmatch(*patterns, address, 0) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

/* Countless helpers and few databases listen in the system's directories, and the reverse holds
 * elsewhere. So only the few are named. */
bool cairn_is_system_socket(const char *address)
{
    static const char *const places[] = {"@*",           "/run/*",     "/var/run/*", "/var/lib/*",
                                         "/var/spool/*", "/var/opt/*", NULL};
    static const char *const databases[] = {"*PGSQL*",  "*mysql*", "*mariadb*",   "*redis*",
                                            "*valkey*", "*mongo*", "*memcached*", NULL};
    static const char *const helpers[] = {"*/.X11-unix/*",  "*/.ICE-unix/*",  "*/dbus-*",        "*/ssh-*/agent.*",
                                          "*/.ssh/agent/*", "*/S.gpg-agent*", "*/munge.socket*", "*pmix*",
                                          "*/nvidia-mps/*", "*/tmux-*/*",     "*/vscode-*",      NULL};

    if (matches_any(address, places)) {
        return !matches_any(address, databases);
    }
    return matches_any(address, helpers) || cairn_is_name_service(address);
}

bool cairn_is_name_cache(const char *path)
{
    static const char *const directories[] = {"/var/lib/sss/mc/", "/var/cache/nscd/", "/var/db/nscd/", "/var/lib/nscd/",
                                              "/run/nscd/"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(directories); i++) {
        if (strstr(path, directories[i]) != NULL) {
            return true;
        }
    }
    return false;
}
