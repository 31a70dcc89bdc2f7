/* A bed for the tests of image/descriptors. One child opens files and is saved; a second one gets
 * them from the section, and checks them. */
#ifndef CAIRN_TESTS_SUPPORT_OPEN_FILES_H
#define CAIRN_TESTS_SUPPORT_OPEN_FILES_H

#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "support/unit.h"
#include "transparent/image/descriptors/descriptors.h"
#include "transparent/image/descriptors/receive.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define BED_CONTROL 77 /* the children's hidden descriptor */
#define BED_NOBODY  65534

/* For the children, which cannot report to CUnit. */
#define MUST(condition)                                                                                                \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            dprintf(2, "%s:%d: %s (errno %d)\n", __FILE__, __LINE__, #condition, errno);                               \
            _exit(1);                                                                                                  \
        }                                                                                                              \
    } while (0)

typedef struct bed {
    void (*prepare)(void);
    void (*in_second)(void); /* if set, the child forks after `prepare`, and its child runs this */
    void (*check)(void);     /* runs in the saved child afterwards, and in the restored one */
    void (*check_second)(void);
    cairn_tree_externals externals; /* besides standard error; at most 3 */
    uint8_t *section;
    size_t bytes;
    bool holds_locks;
    cairn_error error;
    char warnings[CAIRN_DESCRIPTORS_WARNINGS][sizeof(cairn_error)]; /* of the last restore */
} bed;

static char bed_directory[] = "/tmp/cairn-descriptors-XXXXXX";

static inline void bed_remove(void)
{
    (void)cairn_remove_tree(bed_directory, NULL);
}

/* Becomes an ordinary user in a new directory. */
static inline void bed_enter(void)
{
    if (geteuid() == 0 && setgid(BED_NOBODY) == 0 && setuid(BED_NOBODY) == 0) {
        MUST(prctl(PR_SET_DUMPABLE, 1) == 0);
    }
    MUST(mkdtemp(bed_directory) != NULL && chdir(bed_directory) == 0 && atexit(bed_remove) == 0);
    MUST(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
}

/* Takes kcmp, pidfd_getfd and netlink away from this process for good. */
static inline void bed_imitate_old_kernel(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_kcmp, 4, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 438, 3, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_NETLINK, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = {sizeof code / sizeof code[0], code};

    MUST(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0);
}

/* Gives a descriptor this number. */
static inline void put(int fd, int number)
{
    MUST(fd >= 0 && (fd == number || (dup2(fd, number) == number && close(fd) == 0)));
}

static inline bool gives(int fd, const char *text)
{
    char got[64] = "";

    return read(fd, got, strlen(text)) == (ssize_t)strlen(text) && strcmp(got, text) == 0;
}

static inline bool takes(int fd, const char *text)
{
    return write(fd, text, strlen(text)) == (ssize_t)strlen(text);
}

static inline void make_file(const char *path, const char *text)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);

    MUST(fd >= 0 && takes(fd, text) && close(fd) == 0);
}

/* Closes all but standard error, `kept` and `externals`. */
static inline void bed_close_others(int kept, cairn_tree_externals externals)
{
    for (int fd = 0; fd < 8192; fd++) {
        bool keep = fd == STDERR_FILENO || fd == kept;

        for (size_t i = 0; i < externals.count; i++) {
            keep = keep || externals.items[i].fd == fd;
        }
        if (!keep) {
            (void)close(fd);
        }
    }
}

typedef union bed_rights {
    struct cmsghdr header;
    char space[CMSG_SPACE(sizeof(int))];
} bed_rights;

/* Reads one byte, and returns the descriptor that comes with it, or -1. */
static inline int bed_receive_descriptor(int socket)
{
    bed_rights rights = {.space = ""};
    char byte = 0;
    struct iovec buffer = {&byte, 1};
    struct msghdr message = {
        .msg_iov = &buffer, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
    int fd = -1;

    if (recvmsg(socket, &message, 0) == 1 && message.msg_controllen > 0) {
        memcpy(&fd, CMSG_DATA(&rights.header), sizeof fd);
    }
    return fd;
}

static inline bool bed_send_descriptor(int socket, int fd)
{
    bed_rights rights = {.space = ""};
    struct iovec byte = {"", 1};
    const struct msghdr message = {
        .msg_iov = &byte, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};

    rights.header = (struct cmsghdr){CMSG_LEN(sizeof fd), SOL_SOCKET, SCM_RIGHTS};
    memcpy(CMSG_DATA(&rights.header), &fd, sizeof fd);
    return sendmsg(socket, &message, 0) == 1;
}

/* Stands still, and lends descriptors, until it is asked for a negative number. */
static inline void bed_stand_still(void)
{
    const pid_t pid = getpid();
    int number = 0;

    MUST(cairn_write_all(BED_CONTROL, &pid, sizeof pid));
    while (read(BED_CONTROL, &number, sizeof number) == sizeof number && number >= 0) {
        MUST(bed_send_descriptor(BED_CONTROL, number));
    }
    if (number >= 0) {
        _exit(0);
    }
}

static inline int bed_borrow(void *sockets, size_t process, int number)
{
    const int socket = ((int *)sockets)[process];

    return cairn_write_all(socket, &number, sizeof number) ? bed_receive_descriptor(socket) : -1;
}

static inline cairn_tree_externals bed_externals(const bed *b, cairn_tree_external all[static 4])
{
    all[0] = (cairn_tree_external){2, STDERR_FILENO};
    for (size_t i = 0; i < b->externals.count; i++) {
        all[i + 1] = b->externals.items[i];
    }
    return (cairn_tree_externals){all, b->externals.count + 1};
}

static inline bool bed_succeeds(pid_t pid)
{
    int status = -1;

    return waitpid(pid, &status, 0) == pid && status == 0;
}

static inline _Noreturn void bed_run_first(const bed *b, int control, int second_control)
{
    put(control, BED_CONTROL);
    put(second_control, BED_CONTROL + 1);
    const cairn_tree_external kept[] = {{0, BED_CONTROL + 1},
                                        {0, b->externals.count > 0 ? b->externals.items[0].fd : -1},
                                        {0, b->externals.count > 1 ? b->externals.items[1].fd : -1}};
    bed_close_others(BED_CONTROL, (cairn_tree_externals){kept, 3});
    b->prepare();
    const pid_t second = b->in_second != NULL ? fork() : -1;
    if (second == 0) {
        put(BED_CONTROL + 1, BED_CONTROL);
        b->in_second();
        bed_stand_still();
        _exit(0);
    }
    (void)close(BED_CONTROL + 1);
    bed_stand_still();
    if (b->check != NULL) {
        b->check();
    }
    _exit(second < 0 || bed_succeeds(second) ? 0 : 1);
}

/* The section has the contents of unnamed files, as in an image of version 2. */
static inline cairn_status bed_capture(bed *b, const cairn_descriptors_tree *tree)
{
    cairn_descriptors *described = NULL;
    const cairn_status status = cairn_descriptors_describe(&described, tree, &b->error);
    cairn_pack section = {0};
    cairn_unpack extents;
    int fd = -1;

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_descriptors_pack(described, &section);
    for (uint32_t next = 0; cairn_descriptors_next_unnamed(described, &next, &fd, &extents);) {
        while (cairn_unpack_left(&extents) > 0) {
            const uint64_t offset = cairn_unpack_u64(&extents);
            const uint64_t bytes = cairn_unpack_u64(&extents);

            MUST(cairn_pread_all(fd, cairn_pack_extend(&section, bytes), bytes, offset) == (ssize_t)bytes);
        }
    }
    free(b->section);
    b->section = section.data;
    b->bytes = section.bytes;
    b->holds_locks = cairn_descriptors_hold_locks(described);
    cairn_descriptors_free(described);
    return CAIRN_OK;
}

/* Saves twice. With `disturbs_nothing`, the saved child then runs the check too. */
static inline cairn_status bed_save(bed *b, bool disturbs_nothing)
{
    static const int hidden[] = {BED_CONTROL};
    const size_t count = b->in_second != NULL ? 2 : 1;
    cairn_descriptors_process processes[2] = {{0, hidden, 1, 0}, {0, hidden, 1, 0}};
    cairn_tree_external externals[4];
    int first[2];
    int second[2];

    MUST(socketpair(AF_UNIX, SOCK_STREAM, 0, first) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, second) == 0);
    const pid_t child = fork();
    if (child == 0) {
        bed_run_first(b, first[1], second[1]);
    }
    MUST(close(first[1]) == 0 && close(second[1]) == 0);
    int sockets[2] = {first[0], second[0]};
    for (size_t i = 0; i < count; i++) {
        MUST(cairn_read_all(sockets[i], &processes[i].pid, sizeof(pid_t)) == sizeof(pid_t));
    }
    const cairn_descriptors_tree tree = {processes, count, bed_externals(b, externals), bed_borrow, sockets, 0,
                                         NULL,      NULL};
    cairn_status status = bed_capture(b, &tree);
    status = status == CAIRN_OK ? bed_capture(b, &tree) : status;
    MUST(close(sockets[1]) == 0 && (!disturbs_nothing || cairn_write_all(sockets[0], &(int){-1}, sizeof(int))));
    MUST(close(sockets[0]) == 0);
    CU_ASSERT(bed_succeeds(child));
    return status;
}

static inline pid_t bed_start_restored(void (*check)(void), int *socket)
{
    int ends[2];

    MUST(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    const pid_t child = fork();
    if (child == 0) {
        char byte = 0;

        put(ends[1], 10); /* most tests need this number */
        bed_close_others(10, (cairn_tree_externals){0});
        const int moved = cairn_descriptors_receive(10);
        if (moved >= 0 && read(moved, &byte, 1) == 1 && close(moved) == 0 && check != NULL) {
            check();
        }
        _exit(0);
    }
    MUST(close(ends[1]) == 0);
    *socket = ends[0];
    return child;
}

/* The first process runs its check to the end before the second begins. */
static inline cairn_status bed_restore(bed *b)
{
    const size_t count = b->in_second != NULL ? 2 : 1;
    cairn_descriptors *restored = NULL;
    cairn_tree_external externals[4];
    int sockets[2] = {-1, -1};
    pid_t pids[2] = {0};

    for (size_t i = 0; i < count; i++) {
        pids[i] = bed_start_restored(i == 0 ? b->check : b->check_second, &sockets[i]);
    }
    cairn_status status = cairn_descriptors_read(&restored, b->section, b->bytes, 0, count, &b->error);
    status =
        status == CAIRN_OK ? cairn_descriptors_open(restored, bed_externals(b, externals), NULL, &b->error) : status;
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = cairn_descriptors_send(restored, i, pids, sockets[i], &b->error);
    }
    for (size_t i = 0; i < CAIRN_DESCRIPTORS_WARNINGS && status == CAIRN_OK; i++) {
        (void)snprintf(b->warnings[i], sizeof b->warnings[i], "%s", cairn_descriptors_warning(restored, i));
    }
    cairn_descriptors_free(restored);
    for (size_t i = 0; i < count; i++) {
        MUST((status != CAIRN_OK || takes(sockets[i], "x")) && close(sockets[i]) == 0);
        CU_ASSERT(bed_succeeds(pids[i]));
    }
    return status;
}

static inline void bed_expect(const bed *b, cairn_status status, cairn_status expected, const char *text)
{
    const bool as_expected = status == expected && (text == NULL || strstr(b->error.text, text) != NULL);

    if (!as_expected) {
        fprintf(stderr, "expected status %d, \"%s\"; got %d, \"%s\"\n", expected, text != NULL ? text : "", status,
                b->error.text);
    }
    CU_ASSERT(as_expected);
}

/* The check must pass in the saved process, which shows that saving changes nothing, and in the
 * restored one. */
static inline void bed_round_trip(void (*prepare)(void), void (*check)(void))
{
    bed b = {.prepare = prepare, .check = check};

    bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static inline void bed_refuses(void (*prepare)(void), const char *text)
{
    bed b = {.prepare = prepare};

    bed_expect(&b, bed_save(&b, false), CAIRN_E_STATE, text);
    free(b.section);
}

/* The check, if there is one, shows that the attempt has changed nothing. */
static inline void bed_defers(void (*prepare)(void), void (*check)(void), const char *text)
{
    bed b = {.prepare = prepare, .check = check};

    bed_expect(&b, bed_save(&b, true), CAIRN_E_AGAIN, text);
    free(b.section);
}

#endif
