/* A guest that does what libfabric and its libraries do. START in its environment names a way in
 * which its start goes wrong. */
#include "transparent/guest/guest.h"

#include "../../support/raw_call.h"
#include "request.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define EXPECT(condition) (failed_line = (condition) || failed_line != 0 ? failed_line : __LINE__)

static _Thread_local int failed_line;
static _Thread_local long count;
static char *filled, *pieces[1000];
static int client, server, plugin_calls;
static int (*plugin_count)(void);

static void connect_to_self(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t bytes = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);

    client = socket(AF_INET, SOCK_STREAM, 0);
    EXPECT(bind(listener, (struct sockaddr *)&address, bytes) == 0 && listen(listener, 1) == 0);
    EXPECT(getsockname(listener, (struct sockaddr *)&address, &bytes) == 0);
    EXPECT(connect(client, (struct sockaddr *)&address, bytes) == 0);
    server = accept(listener, NULL, NULL);
    EXPECT(server >= 0 && fcntl(server, F_GETFD) == FD_CLOEXEC);
}

static void acquire(test_request *request)
{
    const int device = open("/dev/zero", O_RDWR);
    const size_t page = (size_t)getpagesize();
    char *mapped = mmap(NULL, 3 * page, PROT_READ | PROT_WRITE, MAP_SHARED, device, 0);
    void *plugin = dlopen("./plugin.so", RTLD_NOW);

    EXPECT(mapped != MAP_FAILED && munmap(mapped + page, page) == 0);
    EXPECT(socket(AF_NETLINK, SOCK_RAW, 16) >= 0 && epoll_create1(0) >= 0); /* the first is an obstacle */
    EXPECT(fopen("/proc/self/status", "r") != NULL);
    EXPECT(plugin != NULL && (*(void **)&plugin_count = dlsym(plugin, "plugin_count")) != NULL);
    filled = realloc(malloc(GUEST_FILLED_BYTES / 8), GUEST_FILLED_BYTES); // NOLINT(clang-analyzer-unix.Malloc): a test
    memset(filled, 1, GUEST_FILLED_BYTES);
    for (size_t i = 0; i < sizeof pieces / sizeof *pieces; i++) {
        pieces[i] = memset(malloc(2000), 2, 2000);
    }
    connect_to_self();
    request->value = client;
    request->data = (void *)filled;
}

static void use(void)
{
    struct timespec now;
    char byte = 0;

    EXPECT(write(client, "x", 1) == 1 && recv(server, &byte, 1, 0) == 1 && byte == 'x');
    EXPECT(filled[GUEST_FILLED_BYTES - 1] == 1 && pieces[999][0] == 2);
    EXPECT(plugin_count() == ++plugin_calls);
    EXPECT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
}

static void on_signal(int signal)
{
    _exit(signal);
}

static void *run_thread(void *argument)
{
    return argument;
}

static void misbehave(void)
{
    cpu_set_t one;
    sigset_t all;
    pthread_t thread;
    int pair[2];

    CPU_ZERO(&one);
    CPU_SET((unsigned)sched_getcpu(), &one);
    EXPECT(sched_setaffinity(0, sizeof one, &one) == 0 && syscall(SYS_sched_setaffinity, 0, sizeof one, &one) == 0);
    EXPECT(signal(SIGINT, on_signal) != SIG_ERR && sigfillset(&all) == 0 && sigprocmask(SIG_BLOCK, &all, NULL) == 0);
    EXPECT(pthread_create(&thread, NULL, run_thread, NULL) != 0 && fork() < 0);
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){64, 64}) != 0 && close(STDIN_FILENO) != 0);
    EXPECT(puts("from the guest") >= 0 && fflush(stdout) == 0);
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && close(pair[1]) == 0);
    EXPECT(write(pair[0], "x", 1) < 0 && errno == EPIPE && send(pair[0], "x", 1, 0) < 0 && close(pair[0]) == 0);
}

/* The C library's functions for this would end the guest. */
static void signal_self(long signal)
{
    (void)raw_call(SYS_tkill, syscall(SYS_gettid), signal, 0, 0);
}

static void spin(test_request *request)
{
    unsigned long pending = 0;

    ++*request->data;
    while (pending == 0) {
        EXPECT(syscall(SYS_rt_sigpending, &pending, sizeof pending) == 0);
    }
    ++*request->data;
}

static void serve(void *argument)
{
    test_request *request = argument;

    errno = EDOM;
    switch (request->operation) {
    case TEST_COUNT:
        request->value = ++count;
        break;
    case TEST_ACQUIRE:
        acquire(request);
        break;
    case TEST_USE:
        use();
        break;
    case TEST_MISBEHAVE:
        misbehave();
        break;
    case TEST_SIGNAL:
        signal_self(request->value);
        signal_self(request->value);
        EXPECT(*request->data == 0);
        break;
    case TEST_STORE:
        *request->data = 1;
        break;
    case TEST_SPIN:
        spin(request);
        break;
    case TEST_EXIT:
        exit(0);
    case TEST_ABORT:
        abort();
    }
    request->failed_line = failed_line;
}

/* Waits for the signal of a stop, and then for longer than a stop usually does. */
static void start_slowly(void)
{
    EXPECT(close(creat("starting", 0600)) == 0);
    while (access("stopping", F_OK) != 0) {
        (void)usleep(1000);
    }
    (void)usleep(4500000);
}

int main(void)
{
    const char *start = getenv("START") != NULL ? getenv("START") : "";

    if (strcmp(start, "exit") == 0) {
        (void)fputs("first line\nno device\n", stderr);
        return 1;
    }
    if (strcmp(start, "abort") == 0) {
        abort();
    }
    if (strcmp(start, "crash") == 0) {
        __builtin_trap();
    }
    if (strcmp(start, "slow") == 0) {
        start_slowly();
    }
    EXPECT(guest_is_hosted() && getenv("LD_PRELOAD") == NULL);
    misbehave();
    guest_serve(serve);
}
