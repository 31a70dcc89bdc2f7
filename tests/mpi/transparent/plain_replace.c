/* plain_replace GATES PATH LAST: renames a file or directory to PATH.old once GATES/1 exists, makes a
 * new one, and computes until GATES/2 exists. If PATH is LAST, it begins at GATES/last instead, and
 * stops its companion before the journal looks for the result of the creation. */
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static pid_t find_companion(void)
{
    for (pid_t process = getppid(); process > 1;) {
        char text[200];

        (void)snprintf(text, sizeof text, "/proc/%d/stat", process);
        FILE *file = fopen(text, "r");

        if (file == NULL || fgets(text, sizeof text, file) == NULL) {
            _exit(2);
        }
        (void)fclose(file);
        if (strstr(text, "(cairn-companion)") != NULL) {
            return process;
        }
        process = (pid_t)strtol(strrchr(text, ')') + strlen(") S "), NULL, 10);
    }
    _exit(2);
}

int main(int argc, char **argv)
{
    char old[PATH_MAX];
    struct stat about;

    if (argc != 4 || chdir(argv[1]) != 0 || stat(argv[2], &about) != 0) {
        return 2;
    }
    const char *path = argv[2];
    const bool is_last = strcmp(path, argv[3]) == 0;

    (void)snprintf(old, sizeof old, "%s.old", path);
    (void)puts("ready");
    (void)fflush(stdout);
    while (access(is_last ? "last" : "1", F_OK) != 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
    }
    const pid_t companion = is_last && access("2", F_OK) != 0 ? find_companion() : 0;

    if (rename(path, old) != 0 || (S_ISDIR(about.st_mode) ? mkdir(path, 0700) : creat(path, 0600)) < 0) {
        perror(path);
        return 1;
    }
    if (companion > 0) {
        (void)kill(companion, SIGSTOP);
    }
    while (access("2", F_OK) != 0) {
    }
    return 0;
}
