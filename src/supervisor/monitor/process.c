/* What /proc says of processes of this host. */
#include "supervisor/run.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool cairn_run_has_entry(int pid, const char *entry)
{
    char path[64], chunk[8192];
    size_t length = strlen(entry), matched = 0;
    bool at_start = true, found = false;
    ssize_t got;

    (void)snprintf(path, sizeof path, "/proc/%d/environ", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    while (!found && (got = read(fd, chunk, sizeof chunk)) > 0) {
        for (ssize_t i = 0; i < got && !found; i++) {
            if (chunk[i] == '\0') {
                found = at_start && matched == length;
                at_start = true;
                matched = 0;
            } else if (at_start && matched < length && chunk[i] == entry[matched]) {
                matched++;
                found = matched == length && entry[length - 1] == '=';
            } else {
                at_start = false;
            }
        }
    }
    close(fd);
    return found;
}

bool cairn_run_is_dead(int64_t pid)
{
    char path[64], line[512], *behind;
    bool dead = false;

    (void)snprintf(path, sizeof path, "/proc/%lld/stat", (long long)pid);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return errno == ENOENT;
    }
    if (fgets(line, sizeof line, file) != NULL && (behind = strrchr(line, ')')) != NULL) {
        dead = strncmp(behind, ") Z", 3) == 0;
    }
    fclose(file);
    return dead;
}

/* A number in /proc/PID/status, whose line begins with `name`; 0: there is none. */
static unsigned long long status_number(int pid, const char *name, int base)
{
    char path[64], line[256];
    unsigned long long number = 0;

    (void)snprintf(path, sizeof path, "/proc/%d/status", pid);
    FILE *file = fopen(path, "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, name, strlen(name)) == 0) {
            number = strtoull(line + strlen(name), NULL, base);
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    return number;
}

bool cairn_run_catches(int pid, int signal)
{
    return (status_number(pid, "SigCgt:", 16) >> (signal - 1) & 1) != 0;
}

bool cairn_run_has_threads(int pid)
{
    return status_number(pid, "Threads:", 10) > 1;
}

bool cairn_run_has_mapped(int pid, const char *text)
{
    char path[64], line[PATH_MAX + 100];
    bool found = false;

    (void)snprintf(path, sizeof path, "/proc/%d/maps", pid);
    FILE *maps = fopen(path, "re");
    while (maps != NULL && !found && fgets(line, sizeof line, maps) != NULL) {
        found = strstr(line, text) != NULL;
    }
    if (maps != NULL) {
        (void)fclose(maps);
    }
    return found;
}

bool cairn_run_uses_cairn(int pid)
{
    return cairn_run_has_mapped(pid, "/memfd:" CAIRN_RUN_MARK);
}
