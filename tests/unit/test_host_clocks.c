/* The agent's clocks and waits, in a real tree. A time namespace imitates a host with another
 * uptime. A wait that is too long by that difference, or that each cut begins anew, never ends. */
#include "foundation/base/array.h"
#include "foundation/os/time.h"
#include "support/saved_tree.h"
#include "support/waits.h"

#include <sched.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/times.h>
#include <sys/uio.h>

#ifndef CLONE_NEWTIME
#define CLONE_NEWTIME 0x80
#endif

#define SHORT_MS      500
#define ENDLESS_MS    4000000
#define HANDLER_BYTES (1 << 17)

/* ---------------------------------------------------------------- the program */

static int wait_ms;
static pthread_barrier_t begun;
static _Thread_local volatile sig_atomic_t signals;

static void count_signal(int signal)
{
    (void)signal;
    signals++;
}

/* The file "queued" appears while the tree is saved, and SHORT_MS pass until its restore. A wait
 * that began before that time, and ends after it, must have lasted so much longer. */
static bool has_lost_time(uint64_t began_ns)
{
    return access("queued", F_OK) == 0 && cairn_wall_ns() - began_ns < UINT64_C(2000000) * SHORT_MS;
}

static void *run_wait(void *argument)
{
    const wait_kind *kind = argument;

    (void)pthread_barrier_wait(&begun);
    const uint64_t began = cairn_clock_ns(kind->clock);
    const uint64_t began_by_day = cairn_wall_ns();
    const int result = kind->wait(wait_ms);
    const uint64_t ms = (cairn_clock_ns(kind->clock) - began) / 1000000;

    if (wait_ms == ENDLESS_MS ? result != EINTR || signals != 1 : result != 0 || ms < (uint64_t)wait_ms) {
        dprintf(2, "%s: result %d after %d ms and %d signals\n", kind->name, result, (int)ms, signals);
        _exit(1);
    }
    MUST(!has_lost_time(began_by_day) || dprintf(2, "%s has counted the time of the stop\n", kind->name) < 0);
    return NULL;
}

/* Runs all waits at once, each in a thread, and `meanwhile` in this one. */
static void run_waits(int ms, void (*meanwhile)(void))
{
    pthread_t threads[CAIRN_COUNT_OF(WAITS)];
    const wait_kind *kinds[CAIRN_COUNT_OF(WAITS)];
    unsigned count = 0;

    wait_ms = ms;
    for (size_t i = 0; i < CAIRN_COUNT_OF(WAITS); i++) {
        if (ms == ENDLESS_MS ? WAITS[i].ends_by_signal
                             : WAITS[i].ends_by_time && (ms == SHORT_MS || WAITS[i].wait != by_sleep)) {
            kinds[count++] = &WAITS[i];
        }
    }
    MUST(pthread_barrier_init(&begun, NULL, count + 1) == 0);
    for (unsigned i = 0; i < count; i++) {
        MUST(pthread_create(&threads[i], NULL, run_wait, (void *)kinds[i]) == 0);
    }
    (void)pthread_barrier_wait(&begun);
    MUST(takes(1, "waiting\n"));
    if (meanwhile != NULL) {
        meanwhile();
    }
    for (unsigned i = 0; i < count; i++) {
        MUST(pthread_join(threads[i], NULL) == 0);
    }
    MUST(pthread_barrier_destroy(&begun) == 0);
}

static void await_owner(void)
{
    MUST(read(0, &(char){0}, 1) == 1);
}

#define READINGS 16

static void read_clocks(uint64_t readings[static READINGS])
{
    static const clockid_t clocks[] = {CLOCK_MONOTONIC, CLOCK_MONOTONIC_COARSE,   CLOCK_MONOTONIC_RAW,
                                       CLOCK_BOOTTIME,  CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID};
    static const int users[] = {RUSAGE_SELF, RUSAGE_THREAD, RUSAGE_CHILDREN};
    struct timespec raw = {0};
    struct tms ticks;
    clockid_t own = 0;
    size_t count = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(clocks); i++) {
        readings[count++] = cairn_clock_ns(clocks[i]);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(users); i++) {
        struct rusage used;

        MUST(getrusage(users[i], &used) == 0);
        readings[count++] = (uint64_t)(((used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000000) +
                                       used.ru_utime.tv_usec + used.ru_stime.tv_usec);
    }
    readings[count++] = (uint64_t)clock();
    readings[count++] = (uint64_t)times(&ticks);
    readings[count++] = (uint64_t)(ticks.tms_utime + ticks.tms_stime);
    readings[count++] = (uint64_t)(ticks.tms_cutime + ticks.tms_cstime);
    MUST(pthread_getcpuclockid(pthread_self(), &own) == 0);
    readings[count++] = cairn_clock_ns(own);
    MUST(clock_getcpuclockid(0, &own) == 0 && syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &raw) == 0);
    readings[count++] = cairn_clock_ns(own);
    readings[count++] = (uint64_t)raw.tv_sec;
}

static void compute(void)
{
    const uint64_t began = cairn_clock_ns(CLOCK_THREAD_CPUTIME_ID);

    while (cairn_clock_ns(CLOCK_THREAD_CPUTIME_ID) - began < 40000000) {
    }
}

static void check_clocks_over_restore(void)
{
    uint64_t before[READINGS];
    uint64_t after[READINGS];

    read_clocks(before);
    await_owner();
    read_clocks(after);
    for (size_t i = 0; i < READINGS; i++) {
        MUST((after[i] >= before[i] && before[i] > 0) || dprintf(2, "reading %zu\n", i) < 0);
    }
    MUST(after[0] - before[0] < UINT64_C(86400000000000));
}

/* A new program has the tree's clock, and a child of fork has used no processor time. */
static void check_children(void)
{
    const uint64_t used = cairn_clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    const pid_t child = fork();
    char now[24];

    if (child == 0) {
        (void)snprintf(now, sizeof now, "%llu", (unsigned long long)cairn_monotonic_ns());
        MUST(cairn_clock_ns(CLOCK_PROCESS_CPUTIME_ID) < used);
        MUST(execl("./program", "program", "compare", now, NULL) == 0);
    }
    MUST(bed_succeeds(child));
}

static void live_on_three_hosts(void)
{
    MUST(in_child(compute));
    compute();
    run_waits(SHORT_MS, check_clocks_over_restore);
    check_children();
    run_waits(SHORT_MS, check_clocks_over_restore);
    run_waits(20, NULL);
}

static void sleep_until_signal(void)
{
    MUST(by_nanosleep(ENDLESS_MS) == EINTR && signals == 1 && takes(1, "woken\n"));
}

/* The owner cuts while this handler is blocked in a write. */
static void write_in_handler(int signal)
{
    static char bytes[HANDLER_BYTES];

    signals += signal == SIGALRM && syscall(SYS_write, 1, bytes, sizeof bytes) == sizeof bytes;
}

static void sleep_with_busy_handler(void)
{
    MUST(sigaction(SIGALRM, &(struct sigaction){.sa_handler = write_in_handler}, NULL) == 0 && takes(1, "waiting\n"));
    MUST(by_nanosleep(ENDLESS_MS) == EINTR && signals == 1);
}

static char text[1 << 20];

static void write_much(void)
{
    const struct iovec parts[] = {{text, 10}, {text + 10, 1 << 19}, {text + 10 + (1 << 19), (1 << 19) - 10}};

    MUST(write(1, text, sizeof text) == sizeof text && writev(1, parts, 3) == sizeof text);
}

static int run_program(char **argv)
{
    MUST(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = count_signal}, NULL) == 0);
    if (strcmp(argv[1], "timeouts") == 0) {
        run_waits(SHORT_MS, NULL);
        MUST(takes(1, "done\n"));
        await_owner();
    } else if (strcmp(argv[1], "signals") == 0) {
        run_waits(ENDLESS_MS, sleep_until_signal);
    } else if (strcmp(argv[1], "handler") == 0) {
        sleep_with_busy_handler();
    } else if (strcmp(argv[1], "writes") == 0) {
        write_much();
        await_owner();
    } else if (strcmp(argv[1], "hosts") == 0) {
        live_on_three_hosts();
    } else {
        MUST(cairn_monotonic_ns() - strtoull(argv[2], NULL, 10) < UINT64_C(86400000000000));
    }
    return 0;
}

/* ---------------------------------------------------------------- its owners */

static bool all_threads_sleep(pid_t pid)
{
    cairn_dir threads = cairn_proc_threads(pid);
    cairn_proc_stat about = {.state = 'S'};

    for (pid_t thread; about.state == 'S' && (thread = cairn_proc_next(&threads)) > 0;) {
        (void)cairn_proc_read_stat(pid, thread, &about);
    }
    cairn_dir_close(&threads);
    return about.state == 'S';
}

/* Twice, because a thread that was seen asleep may have been woken by a later one. */
static void await_sleep(const saved_tree *t)
{
    for (int seen = 0; seen < 2;) {
        int status = 0;

        MUST(!cairn_tree_has_ended(t->tree, &status) && poll(NULL, 0, 1) == 0);
        seen = all_threads_sleep(cairn_tree_pid(t->tree)) ? seen + 1 : 0;
    }
}

static void cut(const saved_tree *t)
{
    tree_stop(t);
    cairn_tree_resume(t->tree);
}

static void cut_until_done(void)
{
    saved_tree t;

    tree_start(&t, CAIRN_ARGV("./program", "timeouts"));
    tree_expect(&t, "waiting\n");
    while (!tree_has_news(&t, 30)) {
        cut(&t);
    }
    tree_expect(&t, "done\n");
    MUST(takes(t.input, "x"));
    tree_expect_success(&t);
}

static void signal_threads(pid_t pid)
{
    cairn_dir threads = cairn_proc_threads(pid);

    for (pid_t thread; (thread = cairn_proc_next(&threads)) > 0;) {
        MUST(thread == pid || syscall(SYS_tgkill, pid, thread, SIGUSR1) == 0);
    }
    cairn_dir_close(&threads);
}

/* A signal to the process ends only the main thread's wait, and one to each thread ends the
 * others. */
static void send_signals(bool while_stopped)
{
    saved_tree t;

    tree_start(&t, CAIRN_ARGV("./program", "signals"));
    tree_expect(&t, "waiting\n");
    await_sleep(&t);
    cut(&t);
    await_sleep(&t);
    tree_save(&t);
    tree_restore(&t);
    for (int round = 0; round < 2; round++) {
        await_sleep(&t);
        if (while_stopped) {
            tree_stop(&t);
        }
        if (round == 0) {
            MUST(kill(cairn_tree_pid(t.tree), SIGUSR1) == 0);
        } else {
            signal_threads(cairn_tree_pid(t.tree));
        }
        if (while_stopped) {
            cairn_tree_resume(t.tree);
        }
        if (round == 0) {
            tree_expect(&t, "woken\n");
        }
    }
    tree_expect_success(&t);
}

static void signal_while_running(void)
{
    send_signals(false);
}

static void signal_while_stopped(void)
{
    send_signals(true);
}

static void cut_in_handler(void)
{
    saved_tree t;

    tree_start(&t, CAIRN_ARGV("./program", "handler"));
    tree_expect(&t, "waiting\n");
    await_sleep(&t);
    MUST(kill(cairn_tree_pid(t.tree), SIGALRM) == 0 && tree_has_news(&t, -1));
    cut(&t);
    for (ssize_t done = 0; done < HANDLER_BYTES; done += read(t.output, text, sizeof text)) {
        MUST(tree_has_news(&t, -1));
    }
    tree_expect_success(&t);
}

static void cut_writes(void)
{
    static char piece[100000];
    saved_tree t;

    tree_start(&t, CAIRN_ARGV("./program", "writes"));
    for (size_t done = 0; done < 2 * sizeof text;) {
        MUST(tree_has_news(&t, -1));
        await_sleep(&t);
        cut(&t);
        await_sleep(&t);
        const ssize_t got = read(t.output, piece, sizeof piece);
        for (ssize_t i = 0; i < got; i++, done++) {
            MUST(piece[i] == text[done % sizeof text]);
        }
    }
    MUST(takes(t.input, "x"));
    tree_expect_success(&t);
}

static void save_when_waiting(saved_tree *t)
{
    tree_expect(t, "waiting\n");
    await_sleep(t);
    tree_save(t);
}

static void wait_in_queue(void)
{
    saved_tree t;

    tree_start(&t, CAIRN_ARGV("./program", "timeouts"));
    save_when_waiting(&t);
    MUST(close(creat("queued", 0600)) == 0 && by_nanosleep(SHORT_MS) == 0);
    tree_restore(&t);
    MUST(takes(t.input, "x"));
    tree_expect_success(&t);
}

static void first_host(void)
{
    saved_tree t;

    tree_start(&t, CAIRN_ARGV("./program", "hosts"));
    save_when_waiting(&t);
}

static void second_host(void)
{
    saved_tree t;

    tree_restore(&t);
    MUST(takes(t.input, "x"));
    save_when_waiting(&t);
}

static void third_host(void)
{
    saved_tree t;

    tree_restore(&t);
    MUST(takes(t.input, "x"));
    tree_expect_success(&t);
}

/* The children of this process get clocks that are ahead by so many days; the two by different
 * times. */
static bool age_children(int days)
{
    const uid_t user = getuid();
    const gid_t group = getgid();

    return unshare(CLONE_NEWUSER | CLONE_NEWTIME) == 0 && takes(open("/proc/self/setgroups", O_WRONLY), "deny") &&
           dprintf(open("/proc/self/uid_map", O_WRONLY), "%u %u 1", user, user) > 0 &&
           dprintf(open("/proc/self/gid_map", O_WRONLY), "%u %u 1", group, group) > 0 &&
           dprintf(open("/proc/self/timens_offsets", O_WRONLY), "monotonic %d 0\nboottime %d 0\n", days * 86400,
                   days * 3 * 86400) > 0;
}

static bool on_host(int uptime_days, void (*owner)(void))
{
    const pid_t child = fork();

    if (child == 0) {
        if (!age_children(uptime_days)) {
            dprintf(1, "(without a time namespace) ");
        }
        _exit(in_child(owner) ? 0 : 1);
    }
    return bed_succeeds(child);
}

static void timeouts(void)
{
    CU_ASSERT(in_child(cut_until_done));
}

static void own_signals(void)
{
    CU_ASSERT(in_child(signal_while_running));
    CU_ASSERT(in_child(signal_while_stopped));
    CU_ASSERT(in_child(cut_in_handler));
}

static void whole_writes(void)
{
    CU_ASSERT(in_child(cut_writes));
}

static void time_left(void)
{
    CU_ASSERT(in_child(wait_in_queue));
    CU_ASSERT(unlink("queued") == 0);
}

static void other_uptimes(void)
{
    CU_ASSERT(on_host(100, first_host) && on_host(10, second_host) && on_host(300, third_host));
}

int main(int argc, char **argv)
{
    static const unit_test tests[] = {
        {"begin", tree_bed_enter},      {"timeouts", timeouts},   {"the program's own signals", own_signals},
        {"whole writes", whole_writes}, {"time left", time_left}, {"other uptimes", other_uptimes}};

    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (char)(i % 251);
    }
    return argc > 1 ? run_program(argv) : unit_main("host clocks", tests, CAIRN_COUNT_OF(tests));
}
