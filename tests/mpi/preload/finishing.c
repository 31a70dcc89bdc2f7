/* Preloaded into the processes of a job on one host: process 1 is killed on its way out, as soon as
 * its heartbeat and that of process 0 show "phase finishing". */
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { PATH_BYTES = 4200, LINE_BYTES = 2048 };

static bool writes_heartbeat(int fd, char path[PATH_BYTES])
{
    char link[40];

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, PATH_BYTES - 1) > 0 && strstr(path, "/status/host-") != NULL &&
           (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY;
}

static bool is_finishing(const char *path, const char *process, const char *pid)
{
    char line[LINE_BYTES];
    FILE *file = fopen(path, "re");
    bool found = false;

    while (file != NULL && !found && fgets(line, sizeof line, file) != NULL) {
        found = strstr(line, process) != NULL && strstr(line, pid) != NULL && strstr(line, " phase finish") != NULL;
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return found;
}

int close(int fd)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    char path[PATH_BYTES] = "";
    char pid[32];

    (void)snprintf(pid, sizeof pid, " pid %d ", (int)getpid());
    const bool ends = writes_heartbeat(fd, path) && is_finishing(path, " process 1 ", pid);
    const int result = (int)syscall(SYS_close, fd);

    if (ends) {
        /* It may need this process to get there, so the wait has an end. */
        for (int i = 0; i < 5000 && !is_finishing(path, " process 0 ", ""); i++) {
            (void)nanosleep(&moment, NULL);
        }
        (void)kill(getpid(), SIGKILL);
    }
    return result;
}
