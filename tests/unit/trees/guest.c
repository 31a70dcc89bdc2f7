/* The host of the guest unit/guest/guest.c, and of cairn-fabric, for test_tree_guest.c. */
#include "transparent/guest/guest.h"

#include "../guest/request.h"
#include "../subject/subject.h"
#include "transparent/fabric/endpoint.h"
#include "transparent/image/agent/agent.h"
#include "transparent/image/guest_table.h"
#include "transparent/journal/intercept/filter.h"

#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>

static char text[500];

static bool start_with(const char *path, const char *variable)
{
    return guest_start(path, (const char *[]){"LD_PRELOAD=./plugin.so", variable, NULL}, text, sizeof text);
}

static void start(void)
{
    CHECK(start_with("./test_guest", NULL) || dprintf(STDERR_FILENO, "%s\n", text) < 0);
}

static test_request call(test_operation operation, long value, void *data)
{
    test_request request = {operation, value, data, 0};

    errno = ERANGE;
    CHECK(guest_call(&request) && errno == ERANGE);
    CHECK(request.failed_line == 0 || dprintf(STDERR_FILENO, "guest.c:%d\n", request.failed_line) < 0);
    return request;
}

static bool has_guest(void)
{
    return guest_call(&(test_request){.operation = TEST_COUNT});
}

static bool is_mapped(const void *address)
{
    return msync((void *)((uintptr_t)address & -PAGE), 1, MS_ASYNC) == 0;
}

/* What a guest must leave as it is. */
typedef struct traits {
    char status[1000];
    struct rlimit files;
    void *heap_end, *robust_list, *id_word;
    int free_numbers[4];
} traits;

static traits read_traits(void)
{
    static const char *const labels[] = {"Threads", "SigBlk", "SigIgn", "SigCgt", "Cpus_allowed:", "Seccomp"};
    /* /proc/self has the mask of the first thread, which blocks all signals in pthread_create. */
    FILE *status = fopen("/proc/thread-self/status", "r");
    char line[200];
    size_t bytes = 0;
    traits now;

    memset(&now, 0, sizeof now);
    (void)cairn_agent_guest_table(); /* from then on the agent catches SIGSEGV */
    while (fgets(line, sizeof line, status) != NULL) {
        for (size_t i = 0; i < sizeof labels / sizeof *labels; i++) {
            if (strncmp(line, labels[i], strlen(labels[i])) == 0) {
                (void)strncat(now.status, line, sizeof now.status - strlen(now.status) - 1);
            }
        }
    }
    CHECK(fclose(status) == 0 && getrlimit(RLIMIT_NOFILE, &now.files) == 0);
    CHECK(syscall(SYS_get_robust_list, 0, &now.robust_list, &bytes) == 0);
    CHECK(prctl(PR_GET_TID_ADDRESS, &now.id_word) == 0);
    now.heap_end = (void *)syscall(SYS_brk, 0);
    CHECK(pipe(now.free_numbers) == 0 && pipe(now.free_numbers + 2) == 0);
    for (int i = 0; i < 4; i++) {
        CHECK(close(now.free_numbers[i]) == 0);
    }
    return now;
}

static void check_traits(const traits *before)
{
    const traits now = read_traits();

    CHECK(memcmp(before, &now, sizeof now) == 0 && waitpid(-1, NULL, WNOHANG | __WALL) < 0);
}

static long count_mappings(void)
{
    FILE *maps = fopen("/proc/self/maps", "r");
    long count = 0;

    for (int letter; (letter = getc(maps)) != EOF;) {
        count += letter == '\n';
    }
    CHECK(fclose(maps) == 0);
    return count;
}

static void case_restores(void)
{
    gate();
    for (int i = 0; i < 6; i++) {
        const traits before = read_traits();

        CHECK(!has_guest());
        start();
        const test_request acquired = call(TEST_ACQUIRE, 0, NULL);
        (void)call(TEST_MISBEHAVE, 0, NULL);
        check_traits(&before);
        gate(); /* a snapshot */
        (void)call(TEST_USE, 0, NULL);
        CHECK(call(TEST_COUNT, 0, NULL).value == 1);
        gate();
        CHECK(!is_mapped(acquired.data) && fcntl((int)acquired.value, F_GETFD) < 0);
    }
}

static void case_endings(void)
{
    static const char *const failures[][3] = {
        {"./test_guest", "START=exit", "no device"},
        {"./test_guest", "START=abort", "./test_guest has aborted"},
        {"./test_guest", "START=crash", "./test_guest has crashed"},
        {"./absent", NULL, "cannot load ./absent: No such file or directory"},
        {"./static_subject", NULL,
         "cannot load ./static_subject: it is no position-independent program with a dynamic loader"}};
    const traits before = read_traits();
    const long mappings = count_mappings();

    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++) {
        CHECK(!start_with(failures[i][0], failures[i][1]) && !has_guest());
        CHECK(strcmp(text, failures[i][2]) == 0 || dprintf(STDERR_FILENO, "%s\n", text) < 0);
    }
    CHECK(mkdir("empty", 0700) == 0 && close(creat("empty/libc.so.6", 0600)) == 0);
    CHECK(!start_with("./test_guest", "LD_LIBRARY_PATH=empty") && strstr(text, "libc.so.6: file too short") != NULL);
    for (test_operation operation = TEST_EXIT; operation <= TEST_ABORT; operation++) {
        start();
        const test_request acquired = call(TEST_ACQUIRE, 0, NULL);
        CHECK(!guest_call(&(test_request){.operation = operation}) && !has_guest());
        CHECK(fcntl((int)acquired.value, F_GETFD) < 0);
    }
    start();
    start();
    (void)call(TEST_ACQUIRE, 0, NULL);
    guest_end();
    CHECK(!has_guest() && count_mappings() == mappings);
    check_traits(&before);
    gate();
}

static void case_fork(void)
{
    start();
    const test_request acquired = call(TEST_ACQUIRE, 0, NULL);
    const pid_t child = fork();

    if (child == 0) {
        CHECK(!has_guest() && !is_mapped(acquired.data) && fcntl((int)acquired.value, F_GETFD) < 0);
        start();
        (void)call(TEST_ACQUIRE, 0, NULL);
        gate();
        _exit(has_guest());
    }
    (void)call(TEST_USE, 0, NULL);
    CHECK(reap(child) == 0);
}

/* All epoll sets have one inode. */
static void case_replaced(void)
{
    start();
    const test_request acquired = call(TEST_ACQUIRE, 0, NULL);
    char *page = (char *)(((uintptr_t)acquired.data + (2 * PAGE)) & -PAGE);
    const int fd = (int)acquired.value;
    const int own = epoll_create1(0);

    CHECK(dup2(own, fd) == fd && close(own) == 0);
    CHECK(mmap(page, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == page);
    *page = 'p';
    gate();
    CHECK(*page == 'p' && !is_mapped(page + PAGE));
    guest_end();
    CHECK(*page == 'p' && epoll_wait(fd, &(struct epoll_event){0}, 1, 0) == 0);
}

/* The program's own socket gets all numbers that the guest has had. */
static void case_closed(void)
{
    int pair[2];
    char byte = 0;

    start();
    const int highest = (int)call(TEST_ACQUIRE, 0, NULL).value + 8;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    for (int fd = pair[1] + 1; fd <= highest; fd++) {
        CHECK(fcntl(fd, F_GETSIG) != CAIRN_GUEST_MARK || close(fd) == 0);
    }
    for (int fd = 0; fd < highest;) {
        CHECK((fd = dup(pair[0])) >= 0);
    }
    CHECK(!guest_call(&(test_request){.operation = TEST_USE}));
    CHECK(recv(pair[1], &byte, 1, MSG_DONTWAIT) < 0 && write(highest - 8, "x", 1) == 1);
    gate();
}

static void exit_at_fault(int signal)
{
    _exit(signal);
}

static int status_of_own_fault(void)
{
    const pid_t child = fork();
    int status = 0;

    if (child == 0) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        *(volatile char *)mmap(NULL, PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) = 1;
        _exit(0);
    }
    CHECK(waitpid(child, &status, 0) == child);
    return status;
}

/* Without a handler, and with one that is for a single fault, as Open MPI's. */
static void case_crash(void)
{
    start();
    gate();
    for (int handles = 0; handles < 2; handles++) {
        struct sigaction action = {.sa_handler = exit_at_fault, .sa_flags = (int)SA_RESETHAND};

        CHECK(!handles || sigaction(SIGSEGV, &action, NULL) == 0);
        start();
        CHECK(!guest_call(&(test_request){.operation = TEST_STORE}) && !has_guest());
        CHECK(sigaction(SIGSEGV, NULL, &action) == 0 && action.sa_handler == (handles ? exit_at_fault : SIG_DFL));
        CHECK((action.sa_flags & SA_SIGINFO) == 0);
        const int status = status_of_own_fault();
        CHECK(handles ? WEXITSTATUS(status) == SIGSEGV : WTERMSIG(status) == SIGSEGV);
    }
}

static _Thread_local volatile int host_mark;
static _Atomic unsigned long handled;
static char *protected_page;

static void on_signal(int signal, siginfo_t *info, void *context)
{
    (void)context;
    CHECK(host_mark == 7 && info->si_signo == signal);
    CHECK(signal == SIGSEGV ? !has_guest() && mprotect(protected_page, PAGE, PROT_WRITE) == 0 : has_guest());
    handled++;
}

static void *take_signals(void *unused)
{
    const int cases[][3] = {{SIGUSR1, 0, 1}, {SIGINT, (int)(SA_RESETHAND | SA_NODEFER), 1}, {SIGRTMIN + 1, 0, 2}};
    const traits before = read_traits();

    host_mark = 7;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | cases[i][1]};

        handled = 0;
        CHECK(sigaction(cases[i][0], &action, NULL) == 0);
        (void)call(TEST_SIGNAL, cases[i][0], &handled);
        CHECK(handled == (unsigned long)cases[i][2] && signal(cases[i][0], SIG_DFL) != SIG_ERR);
    }
    check_traits(&before);
    protected_page = mmap(NULL, PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO}, NULL) == 0);
    (void)call(TEST_STORE, 0, protected_page);
    CHECK(*protected_page == 1);
    return unused;
}

/* A thread may call the guest that another has started. */
static void case_signals_in_calls(void)
{
    start();
    (void)join_thread(start_thread(take_signals, NULL));
    /* The kernel counts a thread for a moment after it was joined. */
    while (strstr(read_traits().status, "Threads:\t1\n") == NULL) {
        (void)usleep(1000);
    }
    cairn_agent_guest_table()->can_write_pointer = false; /* as before Linux 5.9 */
    (void)join_thread(start_thread(take_signals, NULL));
    gate();
}

static void *spin(void *steps)
{
    for (int starts = 0; starts < 3; starts++) {
        start();
        for (bool is_there = true; is_there;) {
            is_there = guest_call(&(test_request){.operation = TEST_SPIN, .data = steps});
        }
    }
    return NULL;
}

/* The test restores it three times. */
static void case_cuts(void)
{
    (void)join_thread(start_thread(spin, (void *)map_external(0)));
    gate();
}

/* Without a listener, each call that the journal's filter stops fails. */
static void case_journal(void)
{
    const pid_t child = fork();

    if (child == 0) {
        CHECK(close(jn_filter_with_listener(false, false, JN_READS_PASS)) == 0);
        start();
        (void)call(TEST_ACQUIRE, 0, NULL);
        (void)call(TEST_USE, 0, NULL);
        (void)call(TEST_MISBEHAVE, 0, NULL);
        _exit(socket(AF_INET, SOCK_STREAM, 0) >= 0 || errno != ENOSYS);
    }
    CHECK(reap(child) == 0);
    gate();
}

static void case_own_socket(void)
{
    start();
    const int own = dup((int)call(TEST_ACQUIRE, 0, NULL).value);
    gate();
    CHECK(close(own) == 0);
}

static void case_slow(void)
{
    CHECK(start_with("./test_guest", "START=slow"));
    gate();
}

static void case_fabric(void)
{
    gate();
    for (int i = 0; i < 3; i++) {
        const traits before = read_traits();
        endpoint_address address;
        endpoint_request request = {ENDPOINT_VERSION, ENDPOINT_OPEN, .rank = 2, .data = &address, .text = text};

        CHECK(start_with("./cairn-fabric", "FI_TCP_IFACE=lo") && guest_call(&request));
        CHECK(request.outcome == ENDPOINT_DONE || dprintf(STDERR_FILENO, "%s\n", text) < 0);
        check_traits(&before);
        gate();
        gate();
        CHECK(!guest_call(&request));
    }
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"restores", case_restores},
                 {"endings", case_endings},
                 {"fork", case_fork},
                 {"replaced", case_replaced},
                 {"signals", case_signals_in_calls},
                 {"cuts", case_cuts},
                 {"slow", case_slow},
                 {"journal", case_journal},
                 {"socket", case_own_socket},
                 {"fabric", case_fabric},
                 {"closed", case_closed},
                 {"crash", case_crash}};

    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
