/* The subject of test_tree_ids.c: programs that look at their own identity after a restore. */
#include "../subject/subject.h"
#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#include <dirent.h>
#include <dlfcn.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>

// NOLINTBEGIN(readability-identifier-naming): what _FORTIFY_SOURCE makes programs call
char *__realpath_chk(const char *path, char *resolved, size_t bytes);
ssize_t __readlink_chk(const char *path, char *target, size_t capacity, size_t bytes);
int __open_2(const char *path, int flags);
// NOLINTEND(readability-identifier-naming)

static int release[2];

static long raw(long number, long a, long b, long c)
{
    return CAIRN_SYSTEM_CALL(number, a, b, c);
}

static void wait_for_release(void)
{
    char byte = 0;

    CHECK(close(release[1]) == 0 && read(release[0], &byte, 1) == 0);
}

static pid_t start_child(void)
{
    const pid_t pid = fork();

    if (pid == 0) {
        wait_for_release();
        _exit(0);
    }
    CHECK(pid > 0);
    return pid;
}

/* ---------------------------------------------------------------- through the C library */

/* The id, the parent, the group, the session and the start time. */
static void read_stat(pid_t pid, char identity[static 100])
{
    char text[1000];
    int length = 0;

    (void)snprintf(text, sizeof text, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(text, "r");
    CHECK(file != NULL && fgets(text, sizeof text, file) != NULL && fclose(file) == 0);
    char *rest = NULL;
    int field = 1;
    for (char *word = strtok_r(text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest), field++) {
        if (field == 1 || (field >= 4 && field <= 6) || field == 22) {
            length += snprintf(identity + length, (size_t)(100 - length), "%s ", word);
        }
    }
}

static bool is_listed(const char *path, pid_t id)
{
    DIR *directory = opendir(path);
    char name[16];
    bool is = false;

    CHECK(directory != NULL);
    (void)snprintf(name, sizeof name, "%d", (int)id);
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        is |= strcmp(entry->d_name, name) == 0;
    }
    CHECK(closedir(directory) == 0);
    return is;
}

static void check_paths(pid_t pid)
{
    char path[64];
    char text[2000] = "";
    char line[32];
    struct statx extended;
    struct stat status;

    (void)snprintf(path, sizeof path, "/proc/%d/task/%d/status", (int)pid, (int)pid);
    CHECK(access(path, R_OK) == 0 && faccessat(AT_FDCWD, path, R_OK, 0) == 0 && lstat(path, &status) == 0 &&
          fstatat(AT_FDCWD, path, &status, 0) == 0 && statx(AT_FDCWD, path, 0, STATX_MODE, &extended) == 0);
    const int fd = __open_2(path, O_RDONLY);
    CHECK(fd >= 0 && read(fd, text, sizeof text - 1) > 0 && close(fd) == 0);
    (void)snprintf(line, sizeof line, "\nPid:\t%d\n", (int)pid);
    CHECK(strstr(text, line) != NULL && is_listed("/proc", pid));
    const char *volatile bad = (const char *)8;
    CHECK(access(bad, F_OK) == -1 && errno == EFAULT && stat(bad, &status) == -1 && errno == EFAULT);
}

static void check_executable(const char *expected)
{
    char found[PATH_MAX] = "";
    struct stat status;

    CHECK(__readlink_chk("/proc/self/exe", found, sizeof found - 1, sizeof found) > 0 && strcmp(found, expected) == 0);
    CHECK(readlinkat(AT_FDCWD, "/proc/self/exe", found, 1) == 1 && found[0] == '/');
    CHECK(__realpath_chk("/proc/self/exe", found, sizeof found) != NULL && strcmp(found, expected) == 0);
    CHECK(lstat("/proc/self/exe", &status) == 0 && S_ISLNK(status.st_mode));
    CHECK(dlopen("$ORIGIN/libbeside.so", RTLD_NOW) != NULL);
}

/* It runs as bin/image_subject, where the loader is not. */
static void case_library(void)
{
    static volatile int shared = 7;
    char executable[PATH_MAX];
    char before[2][100];
    char now[100];
    int copy = 0;
    Dl_info libc;

    CHECK(realpath("/proc/self/exe", executable) != NULL && pipe(release) == 0);
    CHECK(dladdr(dlsym(RTLD_DEFAULT, "getpwnam"), &libc) != 0);
    CHECK(symlink(libc.dli_fname, "bin/libbeside.so") == 0 || errno == EEXIST);
    const pid_t pids[2] = {getpid(), start_child()};
    const pid_t session = getsid(0);
    read_stat(pids[0], before[0]);
    read_stat(pids[1], before[1]);
    /* A restore within the same tick would keep the start times by chance. */
    CHECK(nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL) == 0);
    gate();
    for (size_t i = 0; i < 2; i++) {
        read_stat(pids[i], now);
        CHECK(strcmp(now, before[i]) == 0);
        check_paths(pids[i]);
    }
    CHECK(getsid(0) == session && is_listed("/proc/self/task", pids[0]));
    check_executable(executable);
    const ssize_t got = process_vm_readv(pids[1], &(struct iovec){&copy, sizeof copy}, 1,
                                         &(struct iovec){(void *)&shared, sizeof shared}, 1, 0);
    CHECK((got == sizeof copy && copy == shared) || errno == EPERM); /* Yama may forbid it */
    CHECK(close(release[1]) == 0 && reap(pids[1]) == 0);
}

/* A user namespace maps neither root nor the user's further groups. */
static void case_owners(void)
{
    const int fd = open("shared", O_WRONLY | O_CREAT, 0600);
    gid_t before[64];
    gid_t now[64];
    struct statx extended;
    struct stat status;

    const int count = getgroups(64, before);
    CHECK(fd >= 0 && count >= 0 && stat("/", &status) == 0);
    const uid_t root = status.st_uid;
    const gid_t project = count > 0 ? before[count - 1] : getgid();
    gate();
    CHECK(getgroups(64, now) == count && memcmp(now, before, (size_t)count * sizeof *now) == 0);
    CHECK(stat("/", &status) == 0 && status.st_uid == root);
    CHECK(chown("shared", (uid_t)-1, project) == 0 && fstat(fd, &status) == 0 && status.st_gid == project);
    CHECK(statx(AT_FDCWD, "shared", 0, STATX_GID, &extended) == 0 && extended.stx_gid == project);
    CHECK(syscall(SYS_statx, AT_FDCWD, "/", 0, STATX_UID, &extended) == 0 && extended.stx_uid == root); /* as libuv */
    CHECK(fchown(fd, root, project) == -1 && errno == EPERM && unlink("shared") == 0);
}

/* What the kernel says about a deleted file with a lock. */
static void case_attributes_of_a_file(void)
{
    const int fd = open("locked", O_RDWR | O_CREAT, 0600);
    char text[1000] = "";
    char owner[32];
    struct stat status;

    CHECK(fd >= 0 && flock(fd, LOCK_EX) == 0 && futimens(fd, (struct timespec[]){{5, 0}, {6, 7}}) == 0);
    CHECK(fchmod(fd, 01640) == 0 && unlink("locked") == 0);
    gate();
    CHECK(fstat(fd, &status) == 0 && (status.st_mode & ALLPERMS) == 01640 && status.st_mtim.tv_sec == 6);
    (void)snprintf(owner, sizeof owner, "/proc/self/fdinfo/%d", fd);
    CHECK(read(open(owner, O_RDONLY), text, sizeof text - 1) > 0);
    (void)snprintf(owner, sizeof owner, "WRITE %ld ", raw(SYS_getpid, 0, 0, 0));
    CHECK(strstr(text, owner) != NULL);
}

/* ---------------------------------------------------------------- without it */

static bool has_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[2] = {{0}};

    return raw(SYS_capget, (long)&header, (long)sets, 0) != 0 || (sets[0].permitted | sets[0].inheritable) != 0;
}

static void *keep_id(void *unused)
{
    const long id = raw(SYS_gettid, 0, 0, 0);
    char byte = 0;

    CHECK(read(release[0], &byte, 1) == 0 && raw(SYS_gettid, 0, 0, 0) == id && !has_capabilities());
    return unused;
}

static void case_raw(void)
{
    const long pid = raw(SYS_getpid, 0, 0, 0);
    const long parent = raw(SYS_getppid, 0, 0, 0);
    const int directory = open(".", O_RDONLY | O_DIRECTORY);
    char before[PATH_MAX] = "";
    char now[PATH_MAX] = "";
    struct timespec clock;
    siginfo_t info;
    sigset_t set;

    CHECK(CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, "/proc/self/exe", before, sizeof before - 1) > 0 &&
          pipe(release) == 0);
    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGCHLD) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    const pid_t child = start_child();
    const pthread_t thread = start_thread(keep_id, NULL);
    gate();
    CHECK(raw(SYS_getpid, 0, 0, 0) == pid && raw(SYS_getppid, 0, 0, 0) == parent && !has_capabilities());
    CHECK(CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, "/proc/self/exe", now, sizeof now - 1) > 0 &&
          strcmp(now, before) == 0);
    CHECK(close(release[1]) == 0 && sigwaitinfo(&set, &info) == SIGCHLD && info.si_pid == child && reap(child) == 0);
    CHECK(join_thread(thread) == NULL);
    CHECK(mkdir("first", 0700) == 0 && renameat(directory, "first", AT_FDCWD, "second") == 0 && rmdir("second") == 0);
    CHECK(fchdir(directory) == 0 && getcwd(now, sizeof now) != NULL);
    CHECK(raw(SYS_clock_gettime, CLOCK_MONOTONIC, (long)&clock, 0) == 0);
    CHECK(pipe(release) == 0 && printf("%lld %d\n", (long long)clock.tv_sec, (int)start_child()) > 0);
}

/* ---------------------------------------------------------------- sessions and groups */

static _Noreturn void keep_place(int done)
{
    const pid_t group = getpgrp();
    const pid_t session = getsid(0);

    CHECK(write(done, "r", 1) == 1);
    wait_for_release();
    CHECK(getpgrp() == group && getsid(0) == session && kill(-group, 0) == 0 && write(done, "d", 1) == 1);
    _exit(0);
}

static void await_bytes(int fd, int count, char expected)
{
    for (char byte = 0; count > 0; count--) {
        CHECK(read(fd, &byte, 1) == 1 && byte == expected);
    }
}

/* A daemon, whose session has no leader; the same for a group; and a child that was forked before
 * its parent began a session. */
static void case_sessions(void)
{
    int done[2];

    CHECK(pipe(release) == 0 && pipe(done) == 0);
    for (int kind = 0; kind < 3; kind++) {
        const pid_t pid = fork();

        if (pid == 0) {
            CHECK(kind == 0 ? setsid() > 0 : kind == 2 || setpgid(0, 0) == 0);
            if (fork() == 0 || (kind == 2 && setsid() > 0)) {
                keep_place(done[1]);
            }
            _exit(0);
        }
        CHECK(kind == 2 || reap(pid) == 0);
    }
    CHECK(close(done[1]) == 0);
    await_bytes(done[0], 4, 'r');
    gate();
    CHECK(close(release[1]) == 0);
    await_bytes(done[0], 4, 'd');
}

/* ---------------------------------------------------------------- deaths and containers */

static _Noreturn void die(int way)
{
    if (way == 0) {
        (void)kill(getpid(), SIGKILL);
    } else if (way == 1) {
        (void)raise(SIGKILL);
    } else if (way == 2) {
        (void)ualarm(1, 0);
    } else if (pipe(release) == 0 && fork() == 0) {
        CHECK(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && close(release[1]) == 0);
    } else {
        wait_for_release();
        _exit(0);
    }
    for (;;) {
        (void)pause();
    }
}

static void case_own_deaths(void)
{
    static const int statuses[] = {SIGKILL, SIGKILL, SIGALRM, 0};
    int status = 0;

    CHECK(prctl(PR_SET_CHILD_SUBREAPER, 1) == 0);
    gate();
    for (int way = 0; way < 4; way++) {
        const pid_t pid = fork();

        if (pid == 0) {
            die(way);
        }
        CHECK(reap(pid) == statuses[way]);
    }
    CHECK(wait(&status) > 0 && status == SIGKILL);
    const long unseen = raw(SYS_clone, SIGCHLD, 0, 0); /* as in Go */
    if (unseen == 0) {
        _exit((int)raw(SYS_ppoll, 0, 0, 0));
    }
    CHECK(unseen > 0 && raw(SYS_kill, unseen, SIGKILL, 0) == 0 && reap((pid_t)unseen) == SIGKILL);
    gate();
}

/* The child is in the state of one that has met a stop's signal in a raw execve. */
static void case_cut_in_exec(void)
{
    const long pid = raw(SYS_clone, SIGCHLD, 0, 0);
    siginfo_t info;

    if (pid == 0) {
        CHECK(CAIRN_SYSTEM_CALL(SYS_rt_sigaction, CAIRN_CUT_SIGNAL, &(cairn_kernel_action){0}, NULL, 8) == 0);
        (void)raw(SYS_kill, raw(SYS_getpid, 0, 0, 0), CAIRN_CUT_SIGNAL, 0);
    }
    CHECK(CAIRN_SYSTEM_CALL(SYS_waitid, P_PID, pid, &info, WEXITED | WNOWAIT) == 0);
    gate();
}

static void case_container(void)
{
    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0) {
        gate();
    }
}

static void case_traced(void)
{
    CHECK(pipe(release) == 0);
    if (ptrace(PTRACE_SEIZE, start_child(), NULL, NULL) == 0) {
        gate();
    }
}

/* The C library forks by itself here. */
static void case_daemon(void)
{
    const pid_t pid = fork();

    if (pid == 0 && daemon(1, 1) == 0) {
        (void)raw(SYS_kill, getpid(), SIGKILL, 0); /* no agent sees it, so it is as from outside */
    }
    gate();
}

static void case_like_go(void)
{
    (void)signal(SIGURG, _exit);
    gate();
}

static void case_like_go_with_child(void)
{
    if (fork() == 0) {
        (void)pause();
    }
    case_like_go();
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"library", case_library},
                 {"owners", case_owners},
                 {"file", case_attributes_of_a_file},
                 {"cut_in_exec", case_cut_in_exec},
                 {"raw", case_raw},
                 {"sessions", case_sessions},
                 {"own_deaths", case_own_deaths},
                 {"daemon", case_daemon},
                 {"container", case_container},
                 {"traced", case_traced},
                 {"gate", gate},
                 {"like_go", case_like_go},
                 {"like_go_with_child", case_like_go_with_child}};

    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
