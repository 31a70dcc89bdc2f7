/* Calls that a cut must not end early, and wrappers that must return what the call would. */
#include "../subject/subject.h"

#include <poll.h>
#include <pty.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <termios.h>
#include <time.h>

#define LARGE        (1 << 20) /* more than a pipe or a socket holds */
#define COUNT(array) (sizeof(array) / sizeof *(array))

static char text[LARGE];

/* A call in a thread of its own, on the first end of a socket pair. */
typedef struct call {
    long (*make)(int fd, char *data);
    int ends[2];
    _Atomic pid_t id;
    pthread_t thread;
    char data[16];
} call;

static void *make_call(void *argument)
{
    call *c = argument;

    c->id = (pid_t)syscall(SYS_gettid);
    return (void *)c->make(c->ends[0], c->data);
}

static bool sleeps(pid_t id)
{
    char line[256];

    (void)snprintf(line, sizeof line, "/proc/self/task/%d/stat", (int)id);
    FILE *file = fopen(line, "r");
    CHECK(file != NULL && fgets(line, sizeof line, file) != NULL && fclose(file) == 0);
    return strstr(line, ") S ") != NULL;
}

static void start_call(call *c)
{
    c->thread = start_thread(make_call, c);
    while (c->id == 0 || !sleeps(c->id)) {
        (void)sched_yield();
    }
}

/* ---------------------------------------------------------------- transfers */

static long receive_all(int fd, char *data)
{
    return recv(fd, data, 12, MSG_WAITALL);
}

static long receive_parts(int fd, char *data)
{
    struct iovec parts[] = {{data, 2}, {data + 2, 3}, {data + 5, 0}, {data + 5, 7}};

    return recvmsg(fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = COUNT(parts)}, MSG_WAITALL);
}

static long read_to_low_mark(int fd, char *data)
{
    CHECK(setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &(int){12}, sizeof(int)) == 0);
    return read(fd, data, 16);
}

static long write_by_stream(int fd, char *data)
{
    FILE *file = fdopen(fd, "w");

    (void)data;
    return fwrite(text, 1, LARGE, file) == LARGE && fflush(file) == 0 ? LARGE : -1;
}

static long write_parts(int fd, char *data)
{
    (void)data;
    return writev(fd, (struct iovec[]){{text, 7}, {text + 7, LARGE - 20}, {text + LARGE - 13, 13}}, 3);
}

static long send_parts(int fd, char *data)
{
    struct iovec parts[] = {{text, LARGE / 2}, {text + (LARGE / 2), LARGE / 2}};

    (void)data;
    return sendmsg(fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = COUNT(parts)}, 0);
}

static long send_to(int fd, char *data)
{
    (void)data;
    return sendto(fd, text, LARGE, 0, NULL, 0);
}

static long send_file(int fd, char *data)
{
    const int file = memfd_create("text", 0);

    (void)data;
    CHECK(write(file, text, LARGE) == LARGE);
    return sendfile(fd, file, &(off_t){0}, LARGE);
}

#ifdef __x86_64__
/* Only the kernel knows its number. The program's registers must come back unchanged. */
static long write_raw(int fd, char *data)
{
    static volatile long number = SYS_write;
    long result = number;
    long bytes = LARGE;
    long kept = 77;

    data = text;
    __asm__ volatile("nop; syscall"
                     : "+a"(result), "+S"(data), "+d"(bytes), "+b"(kept)
                     : "D"((long)fd)
                     : "rcx", "r11", "memory");
    CHECK(data == text && bytes == LARGE && kept == 77);
    return result;
}
#else
/* trees/aarch64.c has the program's own instruction. */
static long write_raw(int fd, char *data)
{
    (void)data;
    return syscall(SYS_write, fd, text, LARGE);
}
#endif

static long receive_messages(int fd, char *data)
{
    struct iovec parts[] = {{data, 4}, {data + 4, 8}};
    struct mmsghdr messages[] = {{.msg_hdr = {.msg_iov = parts, .msg_iovlen = 1}},
                                 {.msg_hdr = {.msg_iov = parts + 1, .msg_iovlen = 1}}};

    return recvmmsg(fd, messages, 2, 0, NULL) == 2 ? (long)messages[0].msg_len + messages[1].msg_len : -1;
}

static void note_cleanup(void *flag)
{
    *(char *)flag = 'c';
}

static long receive_until_cancelled(int fd, char *data)
{
    pthread_cleanup_push(note_cleanup, data);
    (void)recv(fd, data + 1, 12, MSG_WAITALL);
    pthread_testcancel(); /* from glibc 2.41 on, a call that has received something returns first */
    pthread_cleanup_pop(0);
    return 0;
}

static void ignore(int signal)
{
    (void)signal;
}

static void begin_receiving(call *c)
{
    CHECK(socketpair(AF_UNIX, c->make == receive_messages ? SOCK_DGRAM : SOCK_STREAM, 0, c->ends) == 0);
    CHECK(write(c->ends[1], text, 4) == 4);
    start_call(c);
}

static void transfers(void)
{
    static char got[LARGE];
    call readers[] = {{.make = receive_all}, {.make = receive_parts}, {.make = receive_messages}};
    call writers[] = {{.make = write_by_stream}, {.make = write_parts}, {.make = send_parts},
                      {.make = send_to},         {.make = send_file},   {.make = write_raw}};
    call cancelled = {.make = receive_until_cancelled};
    call signalled = {.make = receive_all};

    begin_receiving(&cancelled);
    begin_receiving(&signalled);
    for (call *c = readers; c < readers + COUNT(readers); c++) {
        begin_receiving(c);
    }
    for (call *c = writers; c < writers + COUNT(writers); c++) {
        CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, c->ends) == 0);
        start_call(c);
    }
    gate();
    gate();
    for (call *c = readers; c < readers + COUNT(readers); c++) {
        CHECK(write(c->ends[1], text + 4, 8) == 8);
        CHECK((long)join_thread(c->thread) == 12 && memcmp(c->data, text, 12) == 0);
    }
    for (call *c = writers; c < writers + COUNT(writers); c++) {
        CHECK(recv(c->ends[1], got, LARGE, MSG_WAITALL) == LARGE && memcmp(got, text, LARGE) == 0);
        CHECK((long)join_thread(c->thread) == LARGE);
    }
    CHECK(pthread_cancel(cancelled.thread) == 0 && join_thread(cancelled.thread) == PTHREAD_CANCELED);
    CHECK(cancelled.data[0] == 'c' && sigaction(SIGHUP, &(struct sigaction){.sa_handler = ignore}, NULL) == 0);
    CHECK(pthread_kill(signalled.thread, SIGHUP) == 0 && (long)join_thread(signalled.thread) == 4);
}

/* ---------------------------------------------------------------- calls under a rain of cuts */

static int open_terminal(int ends[2], cc_t bytes, cc_t tenths)
{
    struct termios modes = {0};

    cfmakeraw(&modes);
    modes.c_cc[VMIN] = bytes;
    modes.c_cc[VTIME] = tenths;
    CHECK(openpty(&ends[1], &ends[0], NULL, &modes, NULL) == 0);
    return ends[0];
}

static long read_terminal(int fd, char *data)
{
    return read(fd, data, 16);
}

static void under_cuts(void)
{
    const size_t bytes = 8 << 20;
    char *memory = malloc(bytes);
    const int zero = open("/dev/zero", O_RDONLY);
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    call typed = {.make = read_terminal};
    call marked = {.make = read_to_low_mark};
    int ends[2];

    begin_receiving(&marked);
    (void)open_terminal(typed.ends, 12, 0);
    CHECK(write(typed.ends[1], text, 4) == 4);
    start_call(&typed);
    gate();
    for (int i = 0; i < 4; i++) {
        CHECK(getrandom(memory, bytes, 0) == (ssize_t)bytes && read(zero, memory, bytes) == (ssize_t)bytes);
    }
    CHECK(read(open_terminal(ends, 0, 1), memory, 1) == 0);
    CHECK(bind(listener, &(struct sockaddr){AF_UNIX, ""}, sizeof(sa_family_t)) == 0 && listen(listener, 1) == 0);
    CHECK(setsockopt(listener, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 100000}, sizeof(struct timeval)) == 0);
    CHECK(accept(listener, NULL, NULL) < 0 && errno == EAGAIN);
    CHECK(write(typed.ends[1], text + 4, 8) == 8 && (long)join_thread(typed.thread) == 12);
    CHECK(write(marked.ends[1], text + 4, 8) == 8 && (long)join_thread(marked.thread) == 12);
    CHECK(memcmp(typed.data, text, 12) == 0);
    free(memory);
    gate();
}

/* ---------------------------------------------------------------- errors */

#define FAILS(call, error) CHECK((errno = 0, (call) == -1) && errno == (error))

static void bad_arguments(void)
{
    void *volatile bad = (void *)(PAGE + 8);
    const int fd = timerfd_create(CLOCK_MONOTONIC, 0);
    const struct itimerspec invalid = {{0, -1}, {1, 0}};
    struct itimerspec left;
    timer_t timer;

    CHECK(timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &timer) == 0);
    gate();
    FAILS(nanosleep(bad, NULL), EFAULT);
    FAILS(nanosleep(&invalid.it_interval, NULL), EINVAL);
    CHECK(clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, bad, NULL) == EFAULT);
    CHECK(clock_nanosleep(CLOCK_PROCESS_CPUTIME_ID, 0, bad, NULL) == EFAULT);
    FAILS(ppoll(NULL, 0, NULL, bad), EFAULT);
    FAILS(sigsuspend(bad), EFAULT);
    FAILS(sigtimedwait(bad, NULL, NULL), EFAULT);
    FAILS(sigtimedwait(&(sigset_t){0}, NULL, bad), EFAULT);
    FAILS(timerfd_settime(fd, TFD_TIMER_ABSTIME, bad, NULL), EFAULT);
    FAILS(timer_settime(timer, TIMER_ABSTIME, bad, NULL), EFAULT);
    FAILS(timer_settime(timer, TIMER_ABSTIME, &invalid, NULL), EINVAL);
    CHECK(timer_gettime(timer, &left) == 0 && left.it_value.tv_sec == 0);
    FAILS(getrusage(RUSAGE_SELF, bad), EFAULT);
    FAILS(syscall(SYS_times, bad), EFAULT);
    FAILS(syscall(SYS_clock_gettime, CLOCK_MONOTONIC, bad), EFAULT);
    FAILS(syscall(SYS_futex, &(int){0}, 0, 0, bad), EFAULT);
    FAILS(syscall(SYS_futex, &(int){0}, 9, 0, bad, NULL, -1), EFAULT);
}

/* ---------------------------------------------------------------- clocks and timers */

static int64_t read_clock(clockid_t clock)
{
    struct timespec time;

    CHECK(clock_getres(clock, &time) == 0 && clock_gettime(clock, &time) == 0);
    return (time.tv_sec * 1000000000) + time.tv_nsec;
}

static long compute_and_wait(int fd, char *data)
{
    while (read_clock(CLOCK_THREAD_CPUTIME_ID) < 30000000) {
    }
    return write(fd, data, 1) + read(fd, data, 1);
}

/* The ids are from before the first restore, and from between two. */
static void processor_clocks(void)
{
    call other = {.make = compute_and_wait};
    clockid_t clocks[4];
    int64_t before[COUNT(clocks)];
    char bytes[2];

    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, other.ends) == 0);
    const pid_t child = fork();
    if (child == 0) {
        _exit(compute_and_wait(other.ends[0], bytes) != 2);
    }
    start_call(&other);
    CHECK(recv(other.ends[1], bytes, 2, MSG_WAITALL) == 2);
    for (size_t count = 0; count < COUNT(clocks);) {
        CHECK(pthread_getcpuclockid(other.thread, &clocks[count]) == 0 &&
              clock_getcpuclockid(child, &clocks[count + 1]) == 0);
        count += 2;
        for (size_t i = 0; i < count; i++) {
            before[i] = read_clock(clocks[i]);
        }
        gate();
        for (size_t i = 0; i < count; i++) {
            CHECK(read_clock(clocks[i]) >= before[i] && before[i] >= 30000000);
        }
    }
    CHECK(write(other.ends[1], bytes, 2) == 2 && (long)join_thread(other.thread) == 2 && reap(child) == 0);
}

/* The leader of the process's group has ended, so a restore needs a stand-in for it. */
static void times_of_children(void)
{
    struct rusage before;
    struct rusage after;
    pid_t child = fork();

    if (child != 0) {
        CHECK(reap(child) == 0);
        return;
    }
    child = fork();
    if (child == 0) {
        _exit(pause());
    }
    CHECK(setpgid(child, child) == 0 && setpgid(0, child) == 0 && kill(child, SIGKILL) == 0 && reap(child) != 0);
    CHECK(getrusage(RUSAGE_CHILDREN, &before) == 0);
    gate();
    CHECK(getrusage(RUSAGE_CHILDREN, &after) == 0);
    CHECK(after.ru_utime.tv_usec == before.ru_utime.tv_usec && after.ru_stime.tv_usec == before.ru_stime.tv_usec);
}

/* The timer has expired five times, and will not do so again during the test. */
static void overruns(void)
{
    const int64_t period = read_clock(CLOCK_REALTIME) / 1000000000 / 10;
    const struct itimerspec setting = {{period, 0}, {(period * 11) / 2, 0}};
    sigset_t set = {0};
    siginfo_t info;
    timer_t timer;

    CHECK(sigaddset(&set, SIGRTMIN) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    CHECK(timer_create(CLOCK_REALTIME, &(struct sigevent){.sigev_signo = SIGRTMIN}, &timer) == 0);
    CHECK(timer_settime(timer, TIMER_ABSTIME, &setting, NULL) == 0);
    gate();
    CHECK(sigwaitinfo(&set, &info) == SIGRTMIN && info.si_overrun == 4 && timer_getoverrun(timer) == 4);
    FAILS(sigtimedwait(&set, &info, &(struct timespec){0}), EAGAIN);
    gate();
}

/* ---------------------------------------------------------------- the program's own signals */

/* The agent gives the kernel's action SA_RESTART. */
static void check_interrupts(long (*make)(int fd, char *data))
{
    call c = {.make = make};

    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, c.ends) == 0);
    start_call(&c);
    CHECK(pthread_kill(c.thread, SIGHUP) == 0 && (long)join_thread(c.thread) == EINTR);
}

static long wait_for_data(int fd, char *data)
{
    return read(fd, data, 1) < 0 ? errno : 0;
}

static long wait_for_event(int fd, char *data)
{
    (void)fd;
    return read(eventfd(0, 0), data, 8) < 0 ? errno : 0;
}

static long wait_for_semaphore(int fd, char *data)
{
    sem_t semaphore;

    (void)fd, (void)data;
    return sem_init(&semaphore, 0, 0) == 0 && sem_wait(&semaphore) < 0 ? errno : 0;
}

static long wait_for_reader(int fd, char *data)
{
    (void)fd, (void)data;
    (void)unlink("fifo");
    return mkfifo("fifo", 0600) == 0 && open("fifo", O_WRONLY | O_TRUNC) < 0 ? errno : 0;
}

static long wait_for_lock(int fd, char *data)
{
    (void)fd, (void)data;
    CHECK(flock(open(".", O_RDONLY), LOCK_EX) == 0);
    return flock(open(".", O_RDONLY), LOCK_EX) < 0 ? errno : 0;
}

typedef struct kernel_action {
    void (*handler)(int signal);
    uint64_t flags, restorer, mask;
} kernel_action;

static kernel_action first_action;
static volatile sig_atomic_t chained;

static void chain(int signal)
{
    CHECK(chained++ == 0);
    first_action.handler(signal);
    chained++;
}

/* As a library does that bypasses sigaction. */
static void install_chain(int signal)
{
    CHECK(sigaction(signal, &(struct sigaction){.sa_handler = ignore}, NULL) == 0);
    CHECK(syscall(SYS_rt_sigaction, signal, NULL, &first_action, 8) == 0);
    kernel_action action = first_action;
    action.handler = chain;
    CHECK(syscall(SYS_rt_sigaction, signal, &action, NULL, 8) == 0);
}

static void own_signals(void)
{
    struct sigaction old;

    CHECK(sigaction(SIGINT, &(struct sigaction){.sa_handler = ignore, .sa_flags = (int)SA_RESETHAND}, NULL) == 0);
    CHECK(raise(SIGINT) == 0 && sigaction(SIGINT, NULL, &old) == 0);
    CHECK(old.sa_handler == SIG_DFL && (old.sa_flags & SA_RESTART) == 0);
    install_chain(SIGWINCH);
    CHECK(sigaction(SIGHUP, &(struct sigaction){.sa_handler = ignore}, NULL) == 0);
    gate();
    CHECK(sigaction(SIGHUP, NULL, &old) == 0 && old.sa_handler == ignore && (old.sa_flags & SA_RESTART) == 0);
    CHECK(raise(SIGWINCH) == 0 && chained == 2);
    check_interrupts(wait_for_data);
    check_interrupts(wait_for_event);
    check_interrupts(wait_for_semaphore);
    check_interrupts(wait_for_reader);
    check_interrupts(wait_for_lock);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"transfers", transfers},         {"under cuts", under_cuts},
                 {"bad arguments", bad_arguments}, {"processor clocks", processor_clocks},
                 {"overruns", overruns},           {"times of children", times_of_children},
                 {"own signals", own_signals}};

    for (size_t i = 0; i < LARGE; i++) {
        text[i] = (char)(i % 251);
    }
    for (size_t i = 0; argc == 2 && i < COUNT(cases); i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
