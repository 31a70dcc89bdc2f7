/* plain_writes GATES MODE: writes that pass the journal's filter, for transparent_writes.sh. It
 * prints "phase N:" and then waits for the file GATES/N. No change of a file may be repeated
 * without its undo. */
#include "../../../support/raw_call.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define MANY      2000 /* writes, after which a descriptor is remembered */
#define LINE      "0123456789abcde\n"
#define LINE_SIZE (sizeof LINE - 1)
#define SPARE     40 /* a number that is free */

static const char *gates;

static void require(bool is_done, const char *what)
{
    if (!is_done) {
        perror(what);
        _exit(1);
    }
}

/* No wrapper of the agent sees it. */
__attribute__((noinline)) static long raw(long number, long first, long second, long third)
{
    return raw_call(number, first, second, third, 0);
}

/* The older calls, where the processor has them. */
#ifdef SYS_open
#define DUPLICATE_CALL        SYS_dup2
#define OPEN_RAW(name, flags) raw(SYS_open, (long)(name), flags, 0)
#else
#define DUPLICATE_CALL        SYS_dup3
#define OPEN_RAW(name, flags) raw(SYS_openat, AT_FDCWD, (long)(name), flags)
#endif

static bool is_open(int phase)
{
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/%d", gates, phase);
    return access(path, F_OK) == 0;
}

static void announce(int phase)
{
    (void)printf("phase %d:\n", phase);
    (void)fflush(stdout);
}

static void await_gate(int phase)
{
    announce(phase);
    while (!is_open(phase)) {
        (void)usleep(5000);
    }
}

static int create(const char *name, int flags)
{
    const int fd = open(name, O_RDWR | O_CREAT | flags, 0644);

    require(fd >= 0, name);
    return fd;
}

static void write_lines(int fd, int count)
{
    for (int i = 0; i < count; i++) {
        require(write(fd, LINE, LINE_SIZE) == LINE_SIZE, "write");
    }
}

/* ---------------------------------------------------------------- "ways": each of them passes */

static long count_waits(void)
{
    struct rusage usage;

    require(getrusage(RUSAGE_THREAD, &usage) == 0, "getrusage");
    return usage.ru_nvcsw;
}

typedef enum way { WRITE, APPEND, PWRITE, WRITEV, STDIO, PIPE, DEVICE, WAYS } way;

/* A call through the listener makes its thread wait. */
static void write_in_all_ways(void)
{
    static const char *const names[] = {"write", "append", "pwrite", "writev", "stdio", "pipe", "/dev/null"};
    const struct iovec parts[] = {{LINE, 5}, {"", 0}, {LINE, LINE_SIZE}};

    for (way how = 0; how < WAYS; how++) {
        int ends[2] = {-1, -1};
        const int fd =
            how == PIPE ? (pipe(ends) == 0 ? ends[1] : -1) : create(names[how], how == APPEND ? O_APPEND : 0);
        const off_t end = lseek(fd, 0, how == APPEND ? SEEK_CUR : SEEK_END);
        FILE *stream = fdopen(fd, "w");
        const long before = count_waits();

        for (int i = 0; i < MANY; i++) {
            require(how == PWRITE   ? pwrite(fd, LINE, LINE_SIZE, end + (i * (off_t)LINE_SIZE)) > 0
                    : how == WRITEV ? writev(fd, parts, 3) > 0
                    : how == STDIO  ? fprintf(stream, "%ld\n", ftell(stream)) > 0 && fflush(stream) == 0
                                    : write(fd, LINE, LINE_SIZE) > 0,
                    names[how]);
        }
        if (count_waits() - before > MANY / 4) {
            (void)fprintf(stderr, "through the listener: %s\n", names[how]);
        }
        const char *volatile nowhere = (const char *)8;

        require(how == DEVICE || (write(fd, nowhere, 1) < 0 && errno == EFAULT), "a bad pointer");
        require(fclose(stream) == 0 && (ends[0] < 0 || close(ends[0]) == 0), "close");
    }
}

/* ---------------------------------------------------------------- descriptors that change */

typedef enum change { DUP2, DUP3, DUP, DUPFD, FCNTL, RECEIVE, RAW_RECEIVE, REOPEN, THREAD, VFORK, CHANGES } change;

static void pass_descriptor(const int sockets[2], int fd, bool is_raw)
{
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof fd)];
    } control = {.head = {.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
    struct msghdr message = {.msg_iov = &(struct iovec){&(char){0}, 1},
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};

    memcpy(CMSG_DATA(&control.head), &fd, sizeof fd);
    require(sendmsg(sockets[0], &message, 0) == 1, "sendmsg");
    require((is_raw ? raw(SYS_recvmsg, sockets[1], (long)&message, 0) : recvmsg(sockets[1], &message, 0)) == 1,
            "recvmsg");
}

static void *duplicate(void *pair)
{
    (void)raw(DUPLICATE_CALL, ((int *)pair)[0], ((int *)pair)[1], 0);
    return NULL;
}

/* The child makes the number a device's, and the parent's stays a file's. */
static void use_in_child(int device, int fd)
{
    (void)raw(SYS_ftruncate, -1, 0, 0); /* tells the journal that the last call has returned */
    const pid_t child = vfork();        // NOLINT(clang-analyzer-security.insecureAPI.vfork): it is what is tested

    if (child == 0) {
        (void)raw(DUPLICATE_CALL, device, fd, 0); // NOLINT(clang-analyzer-unix.Vfork): as above
        (void)raw(SYS_ftruncate, -1, 0, 0);
        write_lines(fd, 2);
        _exit(0);
    }
    require(waitpid(child, NULL, 0) == child, "vfork");
}

/* Gives the lowest free number, which has just been written to, to the victim. */
static void replace(change how, int fd, int victim, const char *name, const int sockets[2])
{
    pthread_t thread;

    if (how == THREAD) {
        require(pthread_create(&thread, NULL, duplicate, (int[]){victim, fd}) == 0, "pthread_create");
        (void)pthread_join(thread, NULL);
    } else if (how == DUP2 || how == DUP3 || how == VFORK) {
        (void)raw(how == DUP3 ? SYS_dup3 : DUPLICATE_CALL, victim, fd, 0);
    } else if (raw(SYS_close, fd, 0, 0) == 0 && (how == RECEIVE || how == RAW_RECEIVE)) {
        pass_descriptor(sockets, victim, how == RAW_RECEIVE);
    } else if (how == FCNTL) {
        (void)fcntl(victim, F_DUPFD_CLOEXEC, 0);
    } else {
        (void)(how == REOPEN ? OPEN_RAW(name, O_WRONLY | O_APPEND)
                             : raw(how == DUP ? SYS_dup : SYS_fcntl, victim, F_DUPFD, 0));
    }
}

static void name_victim(char name[static 32], int index)
{
    (void)snprintf(name, 32, "victim-%d", index);
}

/* Each victim is as long as the decoy, so the position does not tell them apart. */
static void change_descriptors(const int victims[static 2 * CHANGES])
{
    const int device = create("/dev/null", 0);
    int sockets[2];
    char name[32];

    require(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) == 0, "socketpair");
    for (int i = 0; i < 2 * CHANGES; i++) {
        const int fd = i < CHANGES ? create("/dev/null", 0) : create("decoy", O_TRUNC);

        write_lines(fd, MANY);
        name_victim(name, i);
        replace((change)(i % CHANGES), fd, victims[i], name, sockets);
        if (i % CHANGES == VFORK) {
            use_in_child(device, fd);
        }
        write_lines(fd, 1);
        require(close(fd) == 0, "close");
    }
    require(close(device) == 0 && close(sockets[0]) == 0 && close(sockets[1]) == 0, "close");
}

/* What goes to the socket must not be counted for the file that had its number. */
static void reuse_for_socket(void)
{
    const int fd = create("closed", O_APPEND);
    int sockets[2] = {-1, -1};

    write_lines(fd, MANY);
    require(raw(SYS_close, fd, 0, 0) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) == 0 && sockets[0] == fd,
            "socketpair");
    write_lines(fd, 3);
    require(close(sockets[0]) == 0 && close(sockets[1]) == 0, "close");
}

static void increment_first_byte(int fd)
{
    char byte = 0;

    require(pread(fd, &byte, 1, 0) == 1 && write(fd, &(char){(char)(byte + 1)}, 1) == 1, "overwrite");
}

/* Another process moves the position to old bytes, or ends O_APPEND. */
static void change_open_file(int fd)
{
    write_lines(fd, MANY);
    const pid_t child = fork();

    if (child == 0) {
        _exit(raw(SYS_fcntl, fd, F_SETFL, 0) != 0 || raw(SYS_lseek, fd, 0, SEEK_SET) != 0);
    }
    require(waitpid(child, NULL, 0) == child, "fork");
    increment_first_byte(fd);
}

/* ---------------------------------------------------------------- calls that wait */

static int redirected;

static void redirect(int signal)
{
    (void)signal;
    (void)dup2(redirected, SPARE);
}

static _Atomic long writer_id;

static void *write_once_more(void *unused)
{
    writer_id = syscall(SYS_gettid);
    write_lines(SPARE, 1);
    return unused;
}

static pthread_t start_waiting_writer(void)
{
    char path[64];
    pthread_t thread;

    writer_id = 0;
    require(pthread_create(&thread, NULL, write_once_more, NULL) == 0, "pthread_create");
    for (char text[200] = ""; strstr(text, ") S ") == NULL; (void)usleep(1000)) {
        (void)snprintf(path, sizeof path, "/proc/self/task/%ld/stat", writer_id);
        const int fd = open(path, O_RDONLY);

        (void)!read(fd, text, sizeof text - 1);
        (void)close(fd);
    }
    return thread;
}

/* A write to a full pipe is cancelled. Another is restarted after a handler has redirected it. */
static void interrupt_writes(int victim)
{
    static const char page[65536];
    const int bytes = getpagesize();
    void *result = NULL;
    int ends[2];

    require(pipe(ends) == 0 && fcntl(ends[1], F_SETPIPE_SZ, bytes) > 0 && dup2(ends[1], SPARE) == SPARE &&
                write(SPARE, page, (size_t)bytes) == bytes,
            "pipe");
    pthread_t thread = start_waiting_writer();

    require(pthread_cancel(thread) == 0 && pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED, "cancel");
    redirected = victim;
    (void)signal(SIGALRM, redirect);
    thread = start_waiting_writer();
    require(pthread_kill(thread, SIGALRM) == 0 && pthread_join(thread, NULL) == 0, "signal");
    require(close(SPARE) == 0 && close(ends[0]) == 0 && close(ends[1]) == 0, "close");
}

static void run_changes(void)
{
    int victims[(2 * CHANGES) + 3];
    const int count = (int)(sizeof victims / sizeof *victims);
    char name[32];

    for (int i = 0; i < count; i++) {
        name_victim(name, i);
        victims[i] = create(name, i == count - 3 ? 0 : O_APPEND);
        write_lines(victims[i], MANY);
    }
    write_in_all_ways();
    await_gate(1);
    write_in_all_ways();
    change_descriptors(victims);
    reuse_for_socket();
    change_open_file(victims[count - 3]);
    change_open_file(victims[count - 2]);
    interrupt_writes(victims[count - 1]);
    await_gate(2);
}

/* ---------------------------------------------------------------- "storm" */

static int shared;
static volatile sig_atomic_t ticks;

static void tick(int signal)
{
    ticks = signal;
}

/* Until the gate opens, at the same pace under any load. Each line has its own number. */
static void *write_numbers(void *name)
{
    const int fd = create(name, 0);
    FILE *stream = fdopen(fd, "w");
    long count = 0;

    for (; count % 500 != 0 || (usleep(2000), !is_open(1)); count++) {
        require(fprintf(stream, "%ld\n", count) > 0 && fflush(stream) == 0, name);
        if (count % 100 == 0) {
            char line[64];
            const int bytes = snprintf(line, sizeof line, "%s %ld\n", (char *)name, count / 100);

            require(write(shared, line, (size_t)bytes) == bytes, "shared");
        }
    }
    require(fclose(stream) == 0, name);
    return NULL;
}

static void run_storm(const char *rank)
{
    char names[2][32];
    pthread_t thread;

    (void)snprintf(names[0], sizeof *names, "numbers-%s-0", rank);
    (void)snprintf(names[1], sizeof *names, "numbers-%s-1", rank);
    shared = create("shared", O_APPEND);
    (void)signal(SIGALRM, tick);
    require(setitimer(ITIMER_REAL, &(struct itimerval){{0, 500}, {0, 500}}, NULL) == 0, "setitimer");
    announce(1);
    require(pthread_create(&thread, NULL, write_numbers, names[1]) == 0, "pthread_create");
    (void)write_numbers(names[0]);
    (void)pthread_join(thread, NULL);
}

/* ---------------------------------------------------------------- "log" and "fill" */

/* The signal comes after the kernel has made a write, and before the agent has counted it. */
static int open_events(int signal)
{
    const int events = inotify_init();

    require(events >= 0 && fcntl(events, F_SETOWN, getpid()) == 0 && fcntl(events, F_SETFL, O_ASYNC) == 0 &&
                fcntl(events, F_SETSIG, signal) == 0,
            "inotify");
    return events;
}

static void signal_in_write(int fd, int signal)
{
    const int events = open_events(signal);

    write_lines(fd, MANY);
    require(inotify_add_watch(events, "log", IN_MODIFY | IN_ONESHOT) >= 0, "inotify_add_watch");
    write_lines(fd, 1);
}

/* It never pauses for long enough that its grant is closed. Gate 0 makes it stop in a write. */
static void run_log(void)
{
    const int fd = create("log", O_APPEND);

    await_gate(1);
    write_lines(fd, MANY);
    announce(2);
    if (is_open(0)) {
        signal_in_write(fd, SIGSTOP);
    }
    while (!is_open(2)) {
        write_lines(fd, 1);
        (void)usleep(200);
    }
}

/* It reports a failed write in a way that passes the filter, and ends with status 0. */
static void run_fill(const char *path, bool is_raw)
{
    static const char block[4096];
    const int fd = create(path, 0);
    const int device = create("/dev/null", 0);

    do {
        write_lines(device, 300);
    } while ((is_raw ? raw(SYS_write, fd, (long)block, sizeof block) : write(fd, block, sizeof block)) > 0 &&
             lseek(fd, 0, SEEK_CUR) < (8 << 20));
    write_lines(device, 300);
    (void)raw(SYS_ftruncate, -1, 0, 0);
}

/* ---------------------------------------------------------------- "scatter" */

static volatile sig_atomic_t is_child;

static void fork_in_handler(int signal)
{
    (void)signal;
    is_child = fork() == 0;
    (void)wait(NULL);
}

/* Each record counts the passes. In one write of each pass the process forks, or stops if gate 0 is
 * open. */
static void run_scatter(void)
{
    const int fd = create("records", 0);
    long record[256] = {0};

    (void)signal(SIGUSR1, fork_in_handler);
    for (long pass = 0; pass < 3; pass++) {
        if (pass == 1) {
            await_gate(1);
        }
        const int events = open_events(is_open(0) ? SIGSTOP : SIGUSR1);
        const long before = count_waits();

        for (long i = 0; i < MANY; i++) {
            const off_t offset = i * 7919 % MANY * (off_t)sizeof record;

            require(pass == 0 || (pread(fd, record, sizeof record, offset) > 0 && record[0] == pass), "a record");
            if (i == MANY / 2) {
                require(inotify_add_watch(events, "records", IN_MODIFY | IN_ONESHOT) >= 0, "inotify_add_watch");
            }
            record[0] = pass + 1;
            require(i % 2 == 0 ? pwrite(fd, record, sizeof record, offset) > 0
                               : lseek(fd, offset, SEEK_SET) == offset && write(fd, record, sizeof record) > 0,
                    "write");
            if (is_child) {
                _exit(0);
            }
        }
        require(close(events) == 0, "close");
        if (count_waits() - before > MANY / 4) {
            (void)fprintf(stderr, "through the listener: pass %ld\n", pass);
        }
    }
}

/* ---------------------------------------------------------------- "look" */

static bool has_table(void)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[4200];
    bool is_found = false;

    require(maps != NULL, "maps");
    while (!is_found && fgets(line, sizeof line, maps) != NULL) {
        is_found = strstr(line, "grants-") != NULL;
    }
    (void)fclose(maps);
    return is_found;
}

/* A stop takes the table of grants away. */
static void await_stop(int signal)
{
    (void)signal;
    while (has_table()) {
        (void)usleep(50000);
    }
}

/* Cairn's look for obstacles stops it in the middle of a write, and makes no cut. */
static void run_look(void)
{
    const int fd = create("log", 0);

    require(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = await_stop}, NULL) == 0, "sigaction");
    signal_in_write(fd, SIGUSR1);
    const long before = count_waits();

    write_lines(fd, MANY);
    if (count_waits() - before > MANY / 4) {
        (void)fputs("through the listener: after the look\n", stderr);
    }
}

/* ---------------------------------------------------------------- "read" */

static void run_reads(const char *name)
{
    const long before = count_waits();

    for (int i = 0; i < MANY; i++) {
        FILE *stream = fopen(name, "re");

        require(stream != NULL && fgetc(stream) == '1' && fcntl(fileno(stream), F_GETFD) == FD_CLOEXEC, "fopen");
        require(close(fcntl(fileno(stream), F_DUPFD_CLOEXEC, 0)) == 0, "duplicate");
        require(fclose(stream) == 0 && close(open(name, O_RDONLY)) == 0, "open");
        require(open("absent", O_RDONLY) < 0 && errno == ENOENT, "absent");
        require(signal(SIGALRM, i % 2 == 0 ? tick : SIG_DFL) == (i % 2 == 0 ? SIG_DFL : tick), "signal");
    }
    (void)printf("opens %s\n", count_waits() - before > MANY / 4 ? "are stopped" : "pass");
}

int main(int argc, char **argv)
{
    require(argc >= 3, "usage");
    gates = argv[1];
    if (strcmp(argv[2], "changes") == 0) {
        run_changes();
    } else if (strcmp(argv[2], "storm") == 0) {
        run_storm(getenv("OMPI_COMM_WORLD_RANK"));
    } else if (strcmp(argv[2], "log") == 0) {
        run_log();
    } else if (strcmp(argv[2], "scatter") == 0) {
        run_scatter();
    } else if (strcmp(argv[2], "look") == 0) {
        run_look();
    } else if (strcmp(argv[2], "read") == 0) {
        run_reads(argv[3]);
    } else {
        await_gate(1);
        run_fill(argv[3], strcmp(argv[2], "raw-fill") == 0);
    }
    return 0;
}
