/* Preloaded into the processes of a job: process 1 is killed on its way out, as soon as its sign of
 * life and that of process 0 say "phase finishing". */
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { PATH_BYTES = 4200 };

static bool is_own_sign_of_life(int fd, char path[PATH_BYTES])
{
    const char *name = "/status/process-000001";
    char link[40];
    ssize_t length;

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    length = readlink(link, path, PATH_BYTES - 1);
    if (length < (ssize_t)strlen(name)) {
        return false;
    }
    path[length] = '\0';
    return strcmp(path + length - strlen(name), name) == 0;
}

static bool says(const char *path, const char *words)
{
    char line[500];
    FILE *file = fopen(path, "re");
    bool found = file != NULL && fgets(line, sizeof line, file) != NULL && strstr(line, words) != NULL;

    if (file != NULL) {
        (void)fclose(file);
    }
    return found;
}

int close(int fd)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    char path[PATH_BYTES];
    bool end = is_own_sign_of_life(fd, path) && says(path, " phase finishing ");
    int result = (int)syscall(SYS_close, fd);

    if (end) {
        path[strlen(path) - 1] = '0';
        /* It may need this process to get there, so the wait has an end. */
        for (int i = 0; i < 5000 && !says(path, " phase finish"); i++) {
            (void)nanosleep(&moment, NULL);
        }
        (void)kill(getpid(), SIGKILL);
    }
    return result;
}
