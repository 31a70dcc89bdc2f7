/* /proc shows one thread at a time, and one may wake another in between. But a thread that sleeps
 * in two checks, with the same count of context switches, has slept all the time. */
#include "foundation/os/rank/asleep.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/uses/uses.h"

#include <linux/futex.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

/* A new thread inherits its creator's signal mask. Blocking this unused signal tells the threads of
 * a library from those that another thread of the program starts meanwhile. */
#define MARKER SIGSTKFLT

typedef struct sleeper {
    int64_t thread;
    uint64_t switches;
} sleeper;

typedef struct thread_list {
    sleeper *items;
    size_t count, capacity;
} thread_list;

struct cairn_sleepers {
    thread_list library, excepted;
    thread_list last; /* the sleepers of the last check; between begin and adopt, all threads */
    bool is_certain;  /* that these wait for the program */
    bool had_marker;
};

typedef struct thread_status {
    bool is_cairns;
    char state;
    uint64_t blocked, switches;
} thread_status;

static bool add(thread_list *list, pid_t thread, uint64_t switches)
{
    sleeper *one = CAIRN_APPEND(list->items, list->count, list->capacity);

    if (one != NULL) {
        *one = (sleeper){thread, switches};
    }
    return one != NULL;
}

static bool has(const thread_list *list, pid_t thread)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].thread == thread) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- one thread */

static char *read_file(pid_t thread, const char *name)
{
    char file[64];

    (void)snprintf(file, sizeof file, "task/%d/%s", thread, name);
    return cairn_proc_read(getpid(), file, NULL);
}

static const char *field(const char *text, const char *label)
{
    const char *at = text == NULL ? NULL : strstr(text, label);

    return at == NULL ? NULL : at + strlen(label);
}

static bool read_status(pid_t thread, thread_status *status)
{
    char *text = read_file(thread, "status");
    const char *state = field(text, "\nState:\t");
    const char *blocked = field(text, "\nSigBlk:\t");
    const char *switches = field(text, "\nvoluntary_ctxt_switches:\t");
    const bool good =
        state != NULL && blocked != NULL && switches != NULL && cairn_take_hex(&blocked, &status->blocked);

    if (good) {
        status->is_cairns = field(text, "Name:\t" CAIRN_THREAD_NAME "\n") != NULL;
        status->state = *state;
        status->switches = cairn_leading_u64(switches, 0);
    }
    free(text);
    return good;
}

/* Whether no other process can map this address. */
static bool is_private(uint64_t address)
{
    CAIRN_USES_EACH(use, getpid(), CAIRN_USES_MAPPINGS) {
        if (use.mapping.start <= address && address < use.mapping.end) {
            return !use.mapping.is_shared && use.mapping.protection == (PROT_READ | PROT_WRITE);
        }
    }
    return false;
}

/* The file has the number of the system call and its arguments: "202 0x7f.. 0x80 0x2 0x0 ...". */
static bool waits_for_a_thread(pid_t thread)
{
    enum { ADDRESS, OPERATION, VALUE, TIMEOUT, ARGUMENTS };
    char *text = read_file(thread, "syscall");
    const char *at = text;
    uint64_t arguments[ARGUMENTS] = {0};
    bool good = text != NULL && cairn_leading_u64(text, 0) == SYS_futex;

    for (int i = 0; good && i < ARGUMENTS; i++) {
        at = field(at, " 0x");
        good = at != NULL && cairn_take_hex(&at, &arguments[i]);
    }
    free(text);

    const int operation = (int)arguments[OPERATION] & FUTEX_CMD_MASK;

    return good && (operation == FUTEX_WAIT || operation == FUTEX_WAIT_BITSET) && arguments[TIMEOUT] == 0 &&
           ((arguments[OPERATION] & FUTEX_PRIVATE_FLAG) != 0 || is_private(arguments[ADDRESS]));
}

/* A timer's signal handler may post a semaphore. */
static bool has_timer(void)
{
    struct itimerval alarm = {0};
    char *timers = cairn_proc_read(getpid(), "timers", NULL);
    const bool has_posix_timer = timers != NULL && timers[0] != '\0';

    free(timers);
    (void)getitimer(ITIMER_REAL, &alarm);
    return has_posix_timer || (timerisset(&alarm.it_value) && cairn_proc_catches(getpid(), SIGALRM));
}

/* ---------------------------------------------------------------- all threads */

static bool block_marker(int how)
{
    sigset_t marker;
    sigset_t old;

    (void)sigemptyset(&marker);
    (void)sigaddset(&marker, MARKER);
    (void)pthread_sigmask(how, &marker, &old);
    return sigismember(&old, MARKER) == 1;
}

cairn_sleepers *cairn_sleepers_begin(void)
{
    cairn_sleepers *s = calloc(1, sizeof *s);
    cairn_dir all = cairn_proc_threads(getpid());

    for (pid_t thread; s != NULL && (thread = cairn_proc_next(&all)) > 0;) {
        if (!add(&s->last, thread, 0)) {
            free(s->last.items);
            free(s);
            s = NULL;
        }
    }
    cairn_dir_close(&all);
    if (s != NULL) {
        s->had_marker = block_marker(SIG_BLOCK);
    }
    return s;
}

bool cairn_sleepers_adopt(cairn_sleepers *sleepers)
{
    if (sleepers == NULL) {
        return false;
    }
    cairn_dir all = cairn_proc_threads(getpid());
    bool good = true;

    for (pid_t thread; good && (thread = cairn_proc_next(&all)) > 0;) {
        thread_status status;

        if (!has(&sleepers->last, thread) && read_status(thread, &status) && !status.is_cairns &&
            (status.blocked >> (MARKER - 1) & 1U) != 0) {
            good = add(&sleepers->library, thread, 0);
        }
    }
    cairn_dir_close(&all);
    sleepers->last.count = 0;
    if (!sleepers->had_marker) {
        (void)block_marker(SIG_UNBLOCK);
    }
    return good;
}

void cairn_sleepers_except(cairn_sleepers *sleepers, pid_t thread)
{
    (void)add(&sleepers->excepted, thread, 0); /* otherwise it counts as running */
}

/* Returns false unless all of the program's other threads sleep. */
static bool list_sleepers(const cairn_sleepers *s, thread_list *found, bool *library_runs)
{
    cairn_dir all = cairn_proc_threads(getpid());
    bool has_self = false;
    bool good = true;

    for (pid_t thread; good && (thread = cairn_proc_next(&all)) > 0;) {
        thread_status status;

        has_self = has_self || thread == cairn_thread_id();
        if (thread == cairn_thread_id() || has(&s->excepted, thread)) {
            continue;
        }
        const bool waits = waits_for_a_thread(thread);

        if (!read_status(thread, &status)) {
            good = false;
        } else if (status.is_cairns || has(&s->library, thread)) {
            *library_runs = *library_runs || status.state != 'S';
        } else if (status.state != 'Z') { /* as the main thread is after pthread_exit */
            good = waits && status.state == 'S' && add(found, thread, status.switches);
        }
    }
    cairn_dir_close(&all);
    return good && has_self;
}

bool cairn_sleepers_check(cairn_sleepers *sleepers)
{
    thread_list now = {0};
    bool library_runs = false;
    const bool all_sleep = list_sleepers(sleepers, &now, &library_runs);
    const bool is_same = all_sleep && now.count == sleepers->last.count &&
                         (now.count == 0 || memcmp(now.items, sleepers->last.items, now.count * sizeof(sleeper)) == 0);

    /* A library's thread that runs may hold what they wait for, such as a lock of malloc. */
    sleepers->is_certain = is_same && (now.count == 0 || ((sleepers->is_certain || !library_runs) && !has_timer()));
    sleepers->excepted.count = 0;
    free(sleepers->last.items);
    sleepers->last = now;
    return sleepers->is_certain;
}
