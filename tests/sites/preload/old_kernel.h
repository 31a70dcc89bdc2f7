/* Gives the process and all that it starts an older kernel's answers to newer system calls and
 * flags. The files of /proc stay as they are. */
#ifndef CAIRN_TESTS_SITES_PRELOAD_OLD_KERNEL_H
#define CAIRN_TESTS_SITES_PRELOAD_OLD_KERNEL_H

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

typedef struct old_kernel {
    /* The first numbers that it lacks. */
    uint32_t call, advice, prctl, arch_prctl, wait_type, barrier, socket_option, seccomp_flag;
    uint32_t backported_calls[2]; /* later ones that it has */
    bool has_time_namespaces;
} old_kernel;

#define LINUX_4_18                                                                                                     \
    .call = 335, .advice = 20, .prctl = 54, .arch_prctl = 0x1020, .wait_type = 3, .barrier = 1 << 7,                   \
    .socket_option = 61, .seccomp_flag = 1 << 3

#define NEW_TIME             0x80
#define PAGEMAP_SCAN_IOCTL   0xc0606610U
#define LISTENER_FLAGS_IOCTL 0x40082104U
#define MARK_CALL            1000 /* no kernel has it */

#define LOAD(field)           BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF(test, value, skip) BPF_JUMP(BPF_JMP | (test) | BPF_K, value, 0, skip)
#define FAIL(error)           BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))
#define ALLOW                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define RULE(call, argument, test, value, error)                                                                       \
    IF(BPF_JEQ, call, 4), LOAD(args[argument]), IF(test, value, 1), FAIL(error), ALLOW

/* A transparent program must not have more filters than its keeper, so only the first process
 * installs it. */
static inline void imitate(old_kernel kernel)
{
    /* clang-format off */
    struct sock_filter rules[] = {
        LOAD(nr), IF(BPF_JEQ, MARK_CALL, 1), FAIL(EALREADY),
        IF(BPF_JEQ, kernel.backported_calls[0], 1), ALLOW, IF(BPF_JEQ, kernel.backported_calls[1], 1), ALLOW,
        IF(BPF_JGE, kernel.call, 1), FAIL(ENOSYS),
        RULE(SYS_seccomp, 1, BPF_JGE, kernel.seccomp_flag, EINVAL),
        RULE(SYS_unshare, 0, BPF_JSET, kernel.has_time_namespaces ? 0 : NEW_TIME, EINVAL),
        RULE(SYS_madvise, 2, BPF_JGE, kernel.advice, EINVAL),
        RULE(SYS_waitid, 0, BPF_JGE, kernel.wait_type, EINVAL),
        RULE(SYS_membarrier, 0, BPF_JGE, kernel.barrier, EINVAL),
        IF(BPF_JEQ, SYS_ioctl, 6), LOAD(args[1]), IF(BPF_JEQ, PAGEMAP_SCAN_IOCTL, 1), FAIL(ENOTTY),
            IF(BPF_JEQ, LISTENER_FLAGS_IOCTL, 1), FAIL(EINVAL), ALLOW,
#ifdef SYS_arch_prctl
        RULE(SYS_arch_prctl, 0, BPF_JGE, kernel.arch_prctl, EINVAL),
#endif
        IF(BPF_JEQ, SYS_prctl, 5), LOAD(args[0]), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PR_SET_PTRACER, 2, 0),
            IF(BPF_JGE, kernel.prctl, 1), FAIL(EINVAL), ALLOW,
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_setsockopt, 1, 0), IF(BPF_JEQ, SYS_getsockopt, 5),
            LOAD(args[1]), IF(BPF_JEQ, SOL_SOCKET, 3),
            LOAD(args[2]), IF(BPF_JGE, kernel.socket_option, 1), FAIL(ENOPROTOOPT),
        ALLOW,
    };
    /* clang-format on */
    const struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};

    if (syscall(MARK_CALL) < 0 && errno != EALREADY &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)) {
        _exit(77);
    }
}

#endif
