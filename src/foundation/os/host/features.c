#include "foundation/os/host/features.h"

#include "foundation/arch/core.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>

/* The headers of Linux 4.18 lack these. */
typedef struct listener_response {
    uint64_t id;
    int64_t value;
    int32_t error;
    uint32_t flags;
} listener_response;

#define NEW_LISTENER      (1U << 3)
#define LISTENER_SEND     _IOWR('!', 1, listener_response)
#define LISTENER_CONTINUE 1
#define CLOSE_UNSHARE     2
#define NEW_TIME          0x80

/* ---------------------------------------------------------------- the probes */

static bool has_pidfd(void)
{
    cairn_pid_handle handle;

    if (!cairn_pid_open(&handle, getpid())) {
        return false;
    }
    const bool exists = handle.fd >= 0;

    cairn_pid_close(&handle);
    return exists;
}

/* Linux 5.0 to 5.4 have a listener that cannot let a call continue. They reject that flag before
 * they look for the call. */
static void *try_listener(void *result)
{
    struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    int fd = prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0
                 ? -1
                 : (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, NEW_LISTENER, &(struct sock_fprog){1, &allow});

    *(bool *)result =
        fd >= 0 && ioctl(fd, LISTENER_SEND, &(listener_response){.flags = LISTENER_CONTINUE}) != 0 && errno == ENOENT;
    cairn_close(&fd);
    return NULL;
}

/* The filter ends with its thread. */
static bool has_listener(void)
{
    pthread_t thread;
    bool result = false;

    if (cairn_thread_start(&thread, try_listener, &result) == 0) {
        (void)pthread_join(thread, NULL);
    }
    return result;
}

static bool try_on_child(bool (*access_to)(pid_t))
{
    const pid_t child = cairn_fork(SIGKILL);

    if (child == 0) {
        for (;;) {
            (void)pause();
        }
    }
    const bool result = child > 0 && access_to(child);

    if (child > 0) {
        (void)kill(child, SIGKILL);
        (void)cairn_child_wait(child);
    }
    return result;
}

static bool trace(pid_t child)
{
    return ptrace(PTRACE_SEIZE, child, NULL, NULL) == 0;
}

static bool can_trace(void)
{
    return try_on_child(trace);
}

static bool peek(pid_t child)
{
    static char byte;

    return cairn_peek(child, (uintptr_t)&byte, &byte, 1) == 0;
}

static bool can_peek(void)
{
    return try_on_child(peek);
}

static bool can_own_descriptors(void)
{
    return syscall(CAIRN_SYS_CLOSE_RANGE, UINT32_MAX, UINT32_MAX, CLOSE_UNSHARE) == 0 || unshare(CLONE_FILES) == 0;
}

static bool can_restore(void)
{
    unsigned bytes = 0;

    return prctl(PR_SET_MM, PR_SET_MM_MAP_SIZE, &bytes, 0, 0) == 0;
}

/* A child that a filter kills counts as a failure. The answer comes by a pipe, because SIGCHLD may
 * be ignored. */
static bool in_child(bool (*probe)(void))
{
    int ends[2];
    bool result = false;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    const pid_t child = cairn_fork(SIGKILL);

    if (child == 0) {
        result = probe();
        _exit(!cairn_write_all(ends[1], &result, sizeof result));
    }
    cairn_close(&ends[1]);
    (void)cairn_read_all(ends[0], &result, sizeof result);
    cairn_close(&ends[0]);
    (void)cairn_child_wait(child);
    return result;
}

/* As a restore does it (transparent/image/keeper/namespace.h). */
static bool enter_namespaces(int kinds)
{
    return unshare(kinds | (geteuid() != 0 ? CLONE_NEWUSER : 0)) == 0;
}

static bool can_choose_ids(void)
{
    if (mount(NULL, "/proc", NULL, MS_SLAVE, NULL) != 0 ||
        mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) != 0) {
        return false;
    }
    int fd = open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC);
    const bool result = fd >= 0 && cairn_write_all(fd, "1", 1);

    cairn_close(&fd);
    return result;
}

static bool has_pid_namespace(void)
{
    return enter_namespaces(CLONE_NEWPID | CLONE_NEWNS) && in_child(can_choose_ids);
}

static bool has_time_namespace(void)
{
    return enter_namespaces(NEW_TIME);
}

/* ---------------------------------------------------------------- the table */

#define YAMA_CURE "ask for kernel.yama.ptrace_scope=1, or for a container that allows ptrace"

static const struct {
    const char *name;
    bool (*probe)(void);
    bool needs_child; /* the probe changes its process */
    const char *lack;
    const char *consequences[CAIRN_FEATURE_MODES]; /* NULL: none */
    const char *cure;
} features[CAIRN_FEATURES] = {
    /* Polling /proc is as safe, and nearly as quick. */
    [CAIRN_FEATURE_PIDFD] = {"pidfd", has_pidfd, false, "there are no pidfds", {NULL}, "use Linux 5.3 or later"},
    [CAIRN_FEATURE_LISTENER] = {"seccomp_listener",
                                has_listener,
                                false,
                                "there is no seccomp listener",
                                {NULL, "ptrace takes its place: writes to files are slower, and no debugger can attach",
                                 "ptrace takes its place: writes to files are slower, and no debugger can attach"},
                                "use Linux 5.5 or later. If you do, a container or WSL's mirrored networking has taken "
                                "the only listener: run outside it, or set networkingMode=nat in .wslconfig"},
    [CAIRN_FEATURE_PTRACE] = {"ptrace",
                              can_trace,
                              true,
                              "ptrace is forbidden",
                              {NULL, "a signal can make a write of a rank's child process fail with EINTR",
                               "a signal handler that is installed by a raw system call needs SA_RESTART"},
                              YAMA_CURE},
    [CAIRN_FEATURE_PEEK] = {"process_memory",
                            can_peek,
                            true,
                            "no process may read the memory of another",
                            {NULL, "the run ends if a rank's child process opens a file for writing, or changes one",
                             "the run ends if a statically linked program opens a file for writing, or changes one"},
                            YAMA_CURE},
    [CAIRN_FEATURE_OWN_DESCRIPTORS] = {"thread_descriptors",
                                       can_own_descriptors,
                                       true,
                                       "a thread cannot have its own descriptors",
                                       {NULL, "the program loses its fcntl locks", NULL},
                                       "use flock, or a container that allows unshare or close_range"},
    [CAIRN_FEATURE_RESTORE] = {"checkpoint_restore",
                               can_restore,
                               false,
                               "the kernel lacks CONFIG_CHECKPOINT_RESTORE",
                               {NULL, NULL, "no process can be restored"},
                               "use a distribution's kernel, or name the program's state"},
    [CAIRN_FEATURE_PID_NAMESPACE] = {"pid_namespace",
                                     has_pid_namespace,
                                     true,
                                     "no PID namespace can be made",
                                     {NULL, NULL, "after a restore, raw system calls see new process ids"},
                                     "if the program makes such calls, as Go and Rust's coreutils do, ask for user "
                                     "namespaces (on Ubuntu: kernel.apparmor_restrict_unprivileged_userns=0)"},
    [CAIRN_FEATURE_TIME_NAMESPACE] = {"time_namespace",
                                      has_time_namespace,
                                      true,
                                      "no time namespace can be made",
                                      {NULL, NULL, "at a restore, clocks that are read without the C library jump"},
                                      "use Linux 5.6 or later with user namespaces if the program does so, as Go does"},
};

bool cairn_feature_exists(cairn_feature feature)
{
    return features[feature].needs_child ? in_child(features[feature].probe) : features[feature].probe();
}

uint32_t cairn_features_lacking(void)
{
    uint32_t lacking = 0;

    for (unsigned feature = 0; feature < CAIRN_FEATURES; feature++) {
        lacking |= cairn_feature_exists((cairn_feature)feature) ? 0 : 1U << feature;
    }
    return lacking;
}

static bool lacks(uint32_t lacking, cairn_feature feature)
{
    return (lacking & (1U << (unsigned)feature)) != 0;
}

uint32_t cairn_features_announced(uint32_t lacking)
{
    const uint32_t filters = 1U << CAIRN_FEATURE_LISTENER | 1U << CAIRN_FEATURE_PTRACE; /* one is enough */

    return lacking & (1U << CAIRN_FEATURE_RESTORE | ((lacking & filters) == filters ? filters : 0));
}

cairn_feature_verdict cairn_feature_judge(uint32_t lacking, cairn_feature feature, cairn_feature_mode mode)
{
    cairn_feature_verdict verdict = {
        .name = features[feature].name, .is_lacking = lacks(lacking, feature), .cure = features[feature].cure};
    const char *consequence = features[feature].consequences[mode];
    const bool has_no_filter = feature == CAIRN_FEATURE_LISTENER && lacks(lacking, CAIRN_FEATURE_PTRACE);
    const bool is_of_yama = has_no_filter || feature == CAIRN_FEATURE_PTRACE || feature == CAIRN_FEATURE_PEEK;
    char setting[48] = "";

    if (!verdict.is_lacking || consequence == NULL) {
        return verdict;
    }
    if (is_of_yama && cairn_yama_scope() > 1) {
        (void)snprintf(setting, sizeof setting, " (kernel.yama.ptrace_scope is %u)", cairn_yama_scope());
    }
    verdict.level = has_no_filter || feature == CAIRN_FEATURE_RESTORE ? CAIRN_FEATURE_IMPOSSIBLE : CAIRN_FEATURE_WEAKER;
    verdict.cure = has_no_filter ? YAMA_CURE ", or use Linux 5.5 or later with a free listener" : verdict.cure;
    (void)snprintf(verdict.text, sizeof verdict.text, "%s%s%s, so %s", features[feature].lack,
                   has_no_filter ? " and ptrace is forbidden" : "", setting,
                   has_no_filter ? "changes of files cannot be rolled back" : consequence);
    return verdict;
}

unsigned cairn_yama_scope(void)
{
    char text[8];

    (void)cairn_file_read_start("/proc/sys/kernel/yama/ptrace_scope", text, sizeof text);
    return (unsigned)cairn_leading_u64(text, 0);
}
