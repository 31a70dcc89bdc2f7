/* Files whose state is more than their contents. */
#include "../subject/subject.h"

#include <dirent.h>
#include <sys/stat.h>

static void deleted(void)
{
    const int fd = open("deleted", O_RDWR | O_CREAT, 0600);

    CHECK(fd >= 0 && ftruncate(fd, (off_t)(2 * PAGE)) == 0);
    volatile char *private = mmap(NULL, 2 * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
    volatile char *shared = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, open("deleted", O_RDONLY), 0);

    CHECK(private != MAP_FAILED && shared != MAP_FAILED && unlink("deleted") == 0);
    private[PAGE] = 'p';
    gate();
    CHECK(pwrite(fd, "a", 1, 0) == 1 && pwrite(fd, "b", 1, (off_t)PAGE) == 1);
    CHECK(private[0] == 'a' && shared[0] == 'a' && private[PAGE] == 'p');
}

static int count_names(DIR *directory, int most)
{
    int count = 0;

    while (count < most && readdir(directory) != NULL) {
        count++;
    }
    return count;
}

/* There are more names than the C library reads at once. */
static void directory(void)
{
    enum { NAMES = 400 };
    char name[256];

    CHECK(mkdir("names", 0700) == 0);
    for (int i = 0; i < NAMES; i++) {
        (void)snprintf(name, sizeof name, "names/%0200d", i);
        CHECK(symlink("nowhere", name) == 0);
    }
    DIR *begun = opendir("names");
    DIR *ended = opendir("names");

    CHECK(begun != NULL && ended != NULL && count_names(begun, 1) == 1 && count_names(ended, 2 * NAMES) == NAMES + 2);
    gate();
    CHECK(count_names(begun, 2 * NAMES) == NAMES + 1 && count_names(ended, 1) == 0);
    CHECK(closedir(begun) == 0 && closedir(ended) == 0);
}

int main(int argc, char **argv)
{
    CHECK(argc == 2);
    (strcmp(argv[1], "deleted") == 0 ? deleted : directory)();
    return 0;
}
