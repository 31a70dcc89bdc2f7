/* Makes a launcher hang that the supervisor of a step has started, if STUCK_WITH is a part of its
 * arguments. It hangs at STUCK_AT, which is "start" or "exit", until the file STUCK_UNTIL exists. */
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool has_argument(pid_t pid, const char *part)
{
    char text[8192];

    (void)snprintf(text, sizeof text, "/proc/%d/cmdline", (int)pid);
    const int fd = open(text, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    const ssize_t bytes = read(fd, text, sizeof text);

    (void)close(fd);
    return bytes > 0 && memmem(text, (size_t)bytes, part, strlen(part)) != NULL;
}

static void hang(const char *point)
{
    const char *const at = getenv("STUCK_AT");
    const char *const with = getenv("STUCK_WITH");
    const char *const until = getenv("STUCK_UNTIL");

    if (at != NULL && with != NULL && until != NULL && strcmp(at, point) == 0 && has_argument(getpid(), with) &&
        has_argument(getppid(), "/steps/") && !has_argument(getppid(), with)) {
        while (access(until, F_OK) != 0) {
            (void)usleep(100000);
        }
    }
}

__attribute__((constructor)) static void at_start(void)
{
    hang("start");
}

__attribute__((destructor)) static void at_end(void)
{
    hang("exit");
}
