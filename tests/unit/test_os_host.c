/* What the host offers: types of file systems, another process's memory, children, and passing descriptors. */
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/host/peek.h"
#include "support/unit.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static void file_systems(void)
{
    CU_ASSERT(cairn_fs_type_at("/proc") == CAIRN_FS_PROC);
    CU_ASSERT(cairn_fs_type(-1) == 0 && cairn_fs_kind_of(0) == CAIRN_FS_OTHER);
    CU_ASSERT(cairn_fs_kind_of(CAIRN_FS_PROC) == CAIRN_FS_VIRTUAL);
    CU_ASSERT(cairn_fs_kind_of(CAIRN_FS_NFS) == CAIRN_FS_OTHER);
    CU_ASSERT(cairn_fs_kind_of(0x2fc12fc1) == CAIRN_FS_LOCAL); /* ZFS */
    CU_ASSERT(cairn_fs_kind_of(0xf2f52010) == CAIRN_FS_LOCAL); /* F2FS */
}

/* The second page is protected: only the reader of ranges may get past its start. */
static void memory(void)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    char *pages = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    char text[8] = "";
    int file = -1;

    CU_ASSERT_FATAL(pages != MAP_FAILED);
    char *edge = memcpy(pages + page - 2, "abcd", 5);
    struct iovec ranges[] = {{edge, 4}, {NULL, 1}, {edge, 1}};
    cairn_peek_list left = {text, ranges, 3};

    CU_ASSERT_FATAL(mprotect(pages + page, page, PROT_NONE) == 0);
    CU_ASSERT(cairn_peek(getpid(), (uintptr_t)edge, text, 2) == 0 && strcmp(text, "ab") == 0);
    CU_ASSERT(cairn_peek(getpid(), (uintptr_t)edge, text, 4) == EFAULT);
    CU_ASSERT(cairn_peek(getpid(), (uintptr_t)edge + 2, text, 1) == EFAULT);
    CU_ASSERT(!cairn_peek_ranges(getpid(), &file, &left) && left.count == 2 && file >= 0);
    ranges[1].iov_base = edge + 3;
    CU_ASSERT(cairn_peek_ranges(getpid(), &file, &left) && strcmp(text, "abcdda") == 0);
    close(file);
    munmap(pages, 2 * page);
}

static void children(void)
{
    const pid_t child = fork();
    cairn_pids none = {0};
    size_t count = 0;

    if (child == 0) {
        pause();
        _exit(0);
    }
    CU_ASSERT_FATAL(child > 0);
    pid_t *pids = cairn_descendants(getpid(), &count);

    CU_ASSERT(count == 1 && pids[0] == child);
    CU_ASSERT(cairn_add_children(&none, child, child) && none.count == 0);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    CU_ASSERT(!cairn_add_children(&none, child, child));
    free(pids);
}

/* The receiver has space for one descriptor, so a second must not arrive unseen. */
static void passing(void)
{
    int ends[2];

    CU_ASSERT_FATAL(socketpair(AF_UNIX, SOCK_DGRAM, 0, ends) == 0);
    CU_ASSERT(setsockopt(ends[1], SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) == 0);
    for (size_t count = 0; count <= 2; count++) {
        struct msghdr out = CAIRN_PASS_MESSAGE("x", 1, CAIRN_PASS_FDS(2));
        struct msghdr in = CAIRN_PASS_MESSAGE(&(char){0}, 1, CAIRN_PASS_SENDER + CAIRN_PASS_FDS(1));
        struct ucred sender = {0};
        int fd = -1;

        CU_ASSERT(recvmsg(ends[1], &in, MSG_DONTWAIT) < 0 && cairn_pass_take(&in, &fd, 1) == 0);
        CU_ASSERT(sendmsg(ends[0], cairn_pass_attach(&out, ends, count), 0) == 1);
        CU_ASSERT(recvmsg(ends[1], &in, MSG_DONTWAIT) == 1 && ((in.msg_flags & MSG_CTRUNC) != 0) == (count == 2));
        CU_ASSERT(cairn_pass_part(&in, SCM_CREDENTIALS, &sender, sizeof sender) > 0 && sender.pid == getpid());
        CU_ASSERT(cairn_pass_take(&in, &fd, 1) == (count > 0));
        CU_ASSERT(count == 0 ? fd == -1 : close(fd) == 0);
    }
    close(ends[0]);
    close(ends[1]);
}

UNIT_MAIN("os_host", {"file systems", file_systems}, {"memory", memory}, {"children", children}, {"passing", passing})
