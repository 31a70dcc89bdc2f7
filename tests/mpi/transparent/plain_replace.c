/* plain_replace GATES PATH: renames a file or directory to PATH.old once GATES/1 exists, makes a
 * new one, and computes until GATES/2 exists. Meanwhile nothing tells the journal that the creation
 * has returned. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    char old[PATH_MAX];
    struct stat about;

    if (argc != 3 || chdir(argv[1]) != 0 || stat(argv[2], &about) != 0) {
        return 2;
    }
    const char *path = argv[2];

    (void)snprintf(old, sizeof old, "%s.old", path);
    (void)puts("ready");
    (void)fflush(stdout);
    while (access("1", F_OK) != 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
    }
    if (rename(path, old) != 0 || (S_ISDIR(about.st_mode) ? mkdir(path, 0700) : creat(path, 0600)) < 0) {
        perror(path);
        return 1;
    }
    while (access("2", F_OK) != 0) {
    }
    return 0;
}
