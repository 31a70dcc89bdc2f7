/* The process and all that it starts get the answers of Linux 4.18 to newer system calls and flags.
 * The files of /proc stay as they are. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The first numbers that it lacks. */
enum { FIRST_CALL = 335, FIRST_ADVICE = 20, FIRST_PRCTL = 54, FIRST_WAIT_TYPE = 3, FIRST_SOCKET_OPTION = 61 };
enum { FIRST_BARRIER = 1 << 7, FIRST_ARCH_PRCTL = 0x1020, NEW_SECCOMP_FLAGS = 0xf8, NEW_TIME = 0x80 };
#define PAGEMAP_SCAN_IOCTL 0xc0606610U

#define LOAD(field)           BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF(test, value, skip) BPF_JUMP(BPF_JMP | (test) | BPF_K, value, 0, skip)
#define FAIL(error)           BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))
#define ALLOW                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define RULE(call, argument, test, value, error)                                                                       \
    IF(BPF_JEQ, call, 4), LOAD(args[argument]), IF(test, value, 1), FAIL(error), ALLOW

/* A transparent program must not have more filters than its keeper, so only the first process
 * installs it. */
__attribute__((constructor)) static void start(void)
{
    /* clang-format off */
    struct sock_filter rules[] = {
        LOAD(nr), IF(BPF_JGE, FIRST_CALL, 1), FAIL(ENOSYS),
        RULE(SYS_seccomp, 1, BPF_JSET, NEW_SECCOMP_FLAGS, EINVAL),
        RULE(SYS_unshare, 0, BPF_JSET, NEW_TIME, EINVAL),
        RULE(SYS_madvise, 2, BPF_JGE, FIRST_ADVICE, EINVAL),
        RULE(SYS_waitid, 0, BPF_JGE, FIRST_WAIT_TYPE, EINVAL),
        RULE(SYS_membarrier, 0, BPF_JGE, FIRST_BARRIER, EINVAL),
        RULE(SYS_ioctl, 1, BPF_JEQ, PAGEMAP_SCAN_IOCTL, ENOTTY),
#ifdef SYS_arch_prctl
        RULE(SYS_arch_prctl, 0, BPF_JGE, FIRST_ARCH_PRCTL, EINVAL),
#endif
        IF(BPF_JEQ, SYS_prctl, 5), LOAD(args[0]), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PR_SET_PTRACER, 2, 0),
            IF(BPF_JGE, FIRST_PRCTL, 1), FAIL(EINVAL), ALLOW,
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_setsockopt, 1, 0), IF(BPF_JEQ, SYS_getsockopt, 5),
            LOAD(args[1]), IF(BPF_JEQ, SOL_SOCKET, 3),
            LOAD(args[2]), IF(BPF_JGE, FIRST_SOCKET_OPTION, 1), FAIL(ENOPROTOOPT),
        ALLOW,
    };
    /* clang-format on */
    const struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    const int pidfd_open = 434;

    if (syscall(pidfd_open, -1, 0) < 0 && errno != ENOSYS &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)) {
        _exit(77);
    }
}
