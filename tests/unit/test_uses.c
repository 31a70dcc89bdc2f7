/* The loop over the files that a process uses. */
#include "foundation/os/file.h"
#include "foundation/os/uses/uses.h"
#include "support/unit.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define SHOWN "/memfd:used file (deleted)"

typedef struct tally {
    unsigned mappings, readers, writers;
} tally;

static tally count_uses(pid_t pid, unsigned kinds)
{
    tally found = {0};

    CAIRN_USES_EACH(use, pid, kinds) {
        if (strcmp(use.path, SHOWN) == 0) {
            found.mappings += use.is_mapping;
            found.readers += cairn_use_is_open_for(&use, S_IRUSR);
            found.writers += cairn_use_is_open_for(&use, S_IWUSR);
        }
    }
    return found;
}

static void kinds_and_access(void)
{
    char path[CAIRN_PATH_BYTES];
    int fd = memfd_create("used file", MFD_CLOEXEC);
    int reader = open(cairn_proc_path(path, getpid(), "fd/%d", fd), O_RDONLY | O_CLOEXEC);
    void *const page = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
    const tally all = count_uses(getpid(), CAIRN_USES_ALL);

    CU_ASSERT_EQUAL(all.mappings, 1);
    CU_ASSERT_EQUAL(all.readers, 2);
    CU_ASSERT_EQUAL(all.writers, 1);
    CU_ASSERT_EQUAL(count_uses(getpid(), CAIRN_USES_MAPPINGS).readers, 0);
    CU_ASSERT_EQUAL(count_uses(getpid(), CAIRN_USES_DESCRIPTORS).mappings, 0);
    (void)munmap(page, 1);
    cairn_close(&reader);
    cairn_close(&fd);
}

static void both_lead_to_the_file(void)
{
    int fd = memfd_create("used file", MFD_CLOEXEC);
    void *const page = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    struct stat about = {0};
    cairn_maps_entry mapping = {0};

    CAIRN_USES_EACH(use, getpid(), CAIRN_USES_ALL) {
        if (strcmp(use.path, SHOWN) == 0 && !cairn_use_follow(&use, &about)) {
            mapping = use.mapping;
        }
    }
    CU_ASSERT_EQUAL(about.st_ino, cairn_inode_of(fd).number);
    CU_ASSERT_TRUE(cairn_is_same_inode(mapping.inode, cairn_inode_of(fd)));
    CU_ASSERT_EQUAL(mapping.start, (uintptr_t)page);
    CU_ASSERT_EQUAL(mapping.protection, PROT_READ | PROT_WRITE);
    CU_ASSERT_TRUE(mapping.is_shared);
    (void)munmap(page, 1);
    cairn_close(&fd);
}

static void no_such_process(void)
{
    unsigned count = 0;

    CAIRN_USES_EACH(use, INT32_MAX, CAIRN_USES_ALL) {
        count++;
    }
    CU_ASSERT_EQUAL(count, 0);
}

UNIT_MAIN("uses", {"kinds and access", kinds_and_access}, {"both lead to the file", both_lead_to_the_file},
          {"no such process", no_such_process})
