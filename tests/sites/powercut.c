/* powercut MOUNT IMAGE [SEED] shuts the ext4 or XFS at MOUNT down without flushing its log, which
 * drops all that was not synced. It refuses unless MOUNT is on a loop device that IMAGE backs.
 *
 * With a SEED other than 0 it first does what a kernel may do at any time: it writes back a random
 * half of the files, and may commit the file system's log. */
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/major.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define SHUT_DOWN    _IOR('X', 125, uint32_t) /* EXT4_IOC_SHUTDOWN and XFS_IOC_GOINGDOWN */
#define NO_LOG_FLUSH 2

static uint64_t state;

static bool toss(void)
{
    state = (state * 6364136223846793005U) + 1442695040888963407U;
    return (state >> 40 & 1) != 0;
}

static bool is_backed_by(int fd, const char *image)
{
    char path[PATH_MAX];
    char backing[PATH_MAX] = "";
    struct stat about;

    if (fstat(fd, &about) != 0 || major(about.st_dev) != LOOP_MAJOR) {
        return false;
    }
    (void)snprintf(path, sizeof path, "/sys/dev/block/%u:%u/loop/backing_file", major(about.st_dev),
                   minor(about.st_dev));
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    const bool is_read = fgets(backing, sizeof backing, file) != NULL;

    (void)fclose(file);
    backing[strcspn(backing, "\n")] = '\0';
    return is_read && realpath(image, path) != NULL && strcmp(backing, path) == 0;
}

static int write_back(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    const int fd = kind == FTW_F && S_ISREG(about->st_mode) && toss() ? open(path, O_RDONLY | O_NONBLOCK) : -1;

    (void)walk;
    if (fd >= 0) {
        (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
        (void)close(fd);
    }
    return 0;
}

/* Any sync commits the log. The file has no name, so the tree stays as it is. */
static void commit_log(int directory)
{
    const int fd = openat(directory, ".", O_WRONLY | O_TMPFILE, 0600);

    if (fd >= 0) {
        (void)(write(fd, "x", 1) == 1 && fsync(fd) == 0);
        (void)close(fd);
    }
}

int main(int argc, char **argv)
{
    const int fd = argc < 3 ? -1 : open(argv[1], O_RDONLY | O_DIRECTORY);

    if (fd < 0 || !is_backed_by(fd, argv[2])) {
        (void)fputs("powercut: refused: MOUNT is not on a loop device that IMAGE backs\n", stderr);
        return 2;
    }
    state = argc > 3 ? strtoull(argv[3], NULL, 10) : 0;
    if (state != 0) {
        (void)nftw(argv[1], write_back, 16, FTW_PHYS | FTW_MOUNT);
        if (toss()) {
            commit_log(fd);
        }
    }
    if (ioctl(fd, SHUT_DOWN, &(uint32_t){NO_LOG_FLUSH}) != 0) {
        perror("powercut");
        return 1;
    }
    return 0;
}
