/* Writes to the file `facts` what it has inherited, and what the actions in its arguments give.
 * An action is a verb and a number, such as `read 0` or `exit 3`. A line is NAME=VALUE. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define FACTS_FD   70 /* above all that the test passes */
#define LINE_BYTES 8

#define FACT(...) ((void)dprintf(FACTS_FD, __VA_ARGS__))

static void describe_descriptors(void)
{
    struct stat file;

    for (int fd = 0; fd < 1024; fd++) {
        if (fd != FACTS_FD && fstat(fd, &file) == 0) {
            FACT("fd %d kind=%o %d\n", fd, file.st_mode & S_IFMT, isatty(fd));
            FACT("fd %d flags=%o\n", fd, (unsigned)fcntl(fd, F_GETFL) & (O_ACCMODE | O_APPEND | O_NONBLOCK));
        }
    }
}

static void describe_signals(void)
{
    struct sigaction action;
    sigset_t mask;

    (void)sigprocmask(SIG_BLOCK, NULL, &mask);
    for (int number = 1; number < NSIG; number++) {
        if (sigaction(number, NULL, &action) == 0) {
            FACT("signal %d=default %d, ignored %d, blocked %d\n", number, action.sa_handler == SIG_DFL,
                 action.sa_handler == SIG_IGN, sigismember(&mask, number));
        }
    }
}

static void describe_process(const char *name)
{
    struct rlimit limit;
    cpu_set_t cores;

    for (unsigned resource = 0; getrlimit(resource, &limit) == 0; resource++) {
        FACT("limit %u=%lu %lu\n", resource, limit.rlim_cur, limit.rlim_max);
    }
    for (char **variable = environ; *variable != NULL; variable++) {
        FACT("variable %s\n", *variable);
    }
    (void)sched_getaffinity(0, sizeof cores, &cores);
    FACT("name=%s\numask=%o\nnice=%d\ncores=%d\n", name, umask(0), getpriority(PRIO_PROCESS, 0), CPU_COUNT(&cores));
    FACT("pid=%d\nparent=%d\ngroup=%d\nsession=%d\n", getpid(), getppid(), getpgrp(), getsid(0));
    FACT("no new privileges=%d\n", prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0));
    FACT("has a terminal=%d\n", close(open("/dev/tty", O_RDWR | O_CLOEXEC)) == 0);
}

/* Returns a checksum of at most so many bytes. */
static long read_sum(int fd, size_t left)
{
    unsigned char bytes[4096];
    long sum = 0;
    ssize_t got = 0;

    for (; left > 0 && (got = read(fd, bytes, left < sizeof bytes ? left : sizeof bytes)) > 0; left -= (size_t)got) {
        for (ssize_t i = 0; i < got; i++) {
            sum = (sum * 31 + bytes[i]) % 1000003;
        }
    }
    return got < 0 ? -1 : sum;
}

static long reopen_and_read(int fd)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/dev/fd/%d", fd);
    const int again = open(path, O_RDONLY | O_CLOEXEC);

    if (again < 0) {
        return -1;
    }
    const long sum = read_sum(again, LINE_BYTES);

    (void)close(again);
    return sum;
}

static long map_first_byte(int fd)
{
    const unsigned char *const bytes = mmap(NULL, 1, PROT_READ, MAP_PRIVATE, fd, 0);

    return bytes == MAP_FAILED ? -1 : bytes[0];
}

static volatile sig_atomic_t caught[NSIG];

static void count_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    caught[number] += 1 + (info->si_code == SI_QUEUE ? info->si_int : 0);
}

static long catch_signal(int number)
{
    sigset_t only;

    (void)sigemptyset(&only);
    (void)sigaddset(&only, number);
    return sigaction(number, &(struct sigaction){.sa_sigaction = count_signal, .sa_flags = SA_SIGINFO}, NULL) |
           sigprocmask(SIG_UNBLOCK, &only, NULL);
}

/* Waits until the caller has seen the file `ready` and has answered, by a file or by this
 * signal. */
static long meet_caller(int signal)
{
    (void)close(open("ready", O_WRONLY | O_CREAT | O_CLOEXEC, 0666));
    while (signal != 0 ? caught[signal] == 0 : access("answer", F_OK) != 0) {
        (void)usleep(10000);
    }
    return 0;
}

static long flood_output(int mebibytes)
{
    static char block[1 << 20];
    long written = 0;

    memset(block, '\n', sizeof block);
    for (int i = 0; i < mebibytes; i++) {
        written += write(STDOUT_FILENO, block, sizeof block);
    }
    return written;
}

/* Only a limit ends this. */
static long spin(void)
{
    while (getpid() > 0) {
    }
    return 0;
}

static long act(const char *verb, int number)
{
    struct stat file;

#define ON(name, result)                                                                                               \
    if (strcmp(verb, name) == 0) {                                                                                     \
        return result;                                                                                                 \
    }
    ON("read", read_sum(number, LINE_BYTES))
    ON("drain", read_sum(number, 1 << 20))
    ON("reopen", reopen_and_read(number))
    ON("map", map_first_byte(number))
    ON("rewind", lseek(number, 0, SEEK_SET))
    ON("tell", lseek(number, 0, SEEK_CUR))
    ON("measure", fstat(number, &file) == 0 ? file.st_size : -1)
    ON("print", write(number, "a whole line\n", 13))
    ON("prompt", write(number, "more? ", 6))
    ON("patch", pwrite(number, "XY", 2, 1))
    ON("shorten", ftruncate(number, 5))
    ON("close", close(number))
    ON("raise", raise(number))
    ON("catch", catch_signal(number))
    ON("caught", caught[number])
    ON("meet", meet_caller(number))
    ON("flood", flood_output(number))
    ON("spin", spin())
    _exit(number);
}

int main(int argc, char **argv)
{
    if (access("ready", F_OK) == 0) { /* it is the second of two calls */
        return 0;
    }
    const int facts = open("facts", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);

    if (dup2(facts, FACTS_FD) < 0 || close(facts) != 0) {
        return 99;
    }
    describe_descriptors();
    describe_signals();
    describe_process(argv[0]);
    for (int i = 1; i + 1 < argc; i += 2) {
        const long result = act(argv[i], (int)strtol(argv[i + 1], NULL, 10));

        FACT("fd %s %s (action %d)=%ld\n", argv[i + 1], argv[i], i / 2, result < 0 ? -errno : result);
    }
    return 0;
}
