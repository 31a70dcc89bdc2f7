#include "serve/jobs/process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* The environment without what it says to Cairn's processes: of the server's job, say. */
static char **environment(void)
{
    size_t count = 0;
    size_t kept = 0;

    while (environ[count] != NULL) {
        count++;
    }
    char **all = calloc(count + 1, sizeof *all);
    for (size_t i = 0; all != NULL && i < count; i++) {
        if (strncmp(environ[i], "CAIRN_", 6) != 0) {
            all[kept++] = environ[i];
        }
    }
    return all;
}

int serve_process(const char *path, char *const *arguments, int out, int err)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t pid = 0;
    int status = -1;

    (void)sigemptyset(&none); /* the server's threads leave SIGINT and SIGTERM to one of them */
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
    (void)posix_spawn_file_actions_adddup2(&files, out, 1);
    (void)posix_spawn_file_actions_adddup2(&files, err, 2);
    char **variables = environment();
    if (variables == NULL || posix_spawn(&pid, path, &files, &attributes, arguments, variables) != 0) {
        pid = -1;
    }
    free(variables);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    while (pid > 0 && waitpid(pid, &status, 0) < 0) {
        if (errno != EINTR) {
            return -1;
        }
    }
    return pid < 0 ? -1 : WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

bool serve_command(char path[CAIRN_PATH_BYTES])
{
    static const char gone[] = " (deleted)"; /* what Linux says behind the name of a file that was replaced */
    ssize_t bytes = readlink("/proc/self/exe", path, CAIRN_PATH_BYTES - 1);
    size_t end = sizeof gone - 1;

    if (bytes <= 0) {
        return false;
    }
    path[bytes] = '\0';
    if ((size_t)bytes > end && strcmp(path + (size_t)bytes - end, gone) == 0) {
        path[(size_t)bytes - end] = '\0';
    }
    return true;
}
