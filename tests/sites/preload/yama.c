/* Imitates Yama for the C library's calls, with the ptrace_scope in MOCK_YAMA. Under scope 1 only
 * the memory of descendants can be read, but every ptrace succeeds. Under scope 2 none does. */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

static char scope = '0';

static pid_t field_of(pid_t pid, const char *label)
{
    char text[1024] = "";

    (void)snprintf(text, sizeof text, "/proc/%d/status", pid);
    const int fd = openat(AT_FDCWD, text, O_RDONLY | O_CLOEXEC);
    const char *at = read(fd, text, sizeof text - 1) > 0 ? strstr(text, label) : NULL;

    (void)close(fd);
    return at != NULL ? (pid_t)strtol(at + strlen(label), NULL, 10) : 0;
}

static bool is_denied(pid_t thread)
{
    pid_t pid = field_of(thread, "\nTgid:");

    if (pid == 0) { /* it has ended */
        return false;
    }
    while (scope == '1' && pid > 0 && pid != getpid()) {
        pid = field_of(pid, "\nPPid:");
    }
    return scope != '0' && pid != getpid();
}

EXPORT ssize_t process_vm_readv(pid_t pid, const struct iovec *local, unsigned long local_count,
                                const struct iovec *remote, unsigned long remote_count, unsigned long flags)
{
    if (is_denied(pid)) {
        errno = EPERM;
        return -1;
    }
    return syscall(SYS_process_vm_readv, pid, local, local_count, remote, remote_count, flags);
}

static int open_scope(void)
{
    const int fd = memfd_create("ptrace_scope", MFD_CLOEXEC);

    return ftruncate(fd, 1) == 0 && pwrite(fd, &scope, 1, 0) == 1 ? fd : -1;
}

EXPORT int open(const char *path, int flags, ...)
{
    char *file = NULL;
    const long pid = strncmp(path, "/proc/", strlen("/proc/")) == 0 ? strtol(path + strlen("/proc/"), &file, 10) : 0;
    va_list rest;

    va_start(rest, flags);
    const mode_t mode = va_arg(rest, mode_t);
    va_end(rest);
    if (pid > 0 && (strcmp(file, "/mem") == 0 || strcmp(file, "/syscall") == 0) && is_denied((pid_t)pid)) {
        errno = EACCES;
        return -1;
    }
    return strcmp(path, "/proc/sys/kernel/yama/ptrace_scope") == 0 ? open_scope() : openat(AT_FDCWD, path, flags, mode);
}

EXPORT int open64(const char *path, int flags, ...) __attribute__((alias("open")));

/* cairn-tracer is started without preloaded libraries, but inherits a filter. A transparent program
 * must not have more filters than its keeper, so only the first process installs it. */
__attribute__((constructor)) static void start(void)
{
    struct sock_filter rules[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_ptrace, 0, 1),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    const char *setting = getenv("MOCK_YAMA");

    scope = setting != NULL ? setting[0] : scope;
    if (scope > '1' && syscall(SYS_ptrace, -1, 0, 0, 0) < 0 && errno != EPERM &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)) {
        _exit(77);
    }
}
