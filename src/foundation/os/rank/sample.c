#include "foundation/os/rank/sample.h"

#include "foundation/arch/core.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#define PERIOD_NS 2000000

static _Atomic uintptr_t sampled;
static int borrowed_signal; /* 0: there is no timer */
static int timer;

static void on_signal(int signal, siginfo_t *info, void *context)
{
    (void)signal;
    (void)info;
    atomic_store(&sampled, CAIRN_ARCH_INSTRUCTION((const ucontext_t *)context));
}

/* Before Linux 5.17 such a timer may expire within a system call (POSIX_CPU_TIMERS_TASK_WORK). */
static bool spares_system_calls(void)
{
    struct utsname system;
    const char *at = system.release;
    uint32_t major;
    uint32_t minor;

    return uname(&system) == 0 && cairn_take_u32(&at, &major) && cairn_take_text(&at, ".") &&
           cairn_take_u32(&at, &minor) && (major > 5 || (major == 5 && minor >= 17));
}

/* A real-time signal that the program neither handles nor blocks, or 0. Valgrind has the highest. */
static int find_unused_signal(void)
{
    char *const status = cairn_proc_read(getpid(), "status", NULL);
    const char *at = status == NULL ? NULL : strstr(status, "SigBlk:\t");
    uint64_t blocked = UINT64_MAX;

    (void)(cairn_take_text(&at, "SigBlk:\t") && cairn_take_hex(&at, &blocked));
    free(status);
    for (int signal = SIGRTMAX - 1; signal > SIGRTMIN; signal--) {
        struct sigaction action;

        if (((blocked >> (unsigned)(signal - 1)) & 1U) == 0 && sigaction(signal, NULL, &action) == 0 &&
            action.sa_handler == SIG_DFL) {
            return signal;
        }
    }
    return 0;
}

/* Ignoring a signal discards it if it is pending. */
static void return_signal(int signal)
{
    struct sigaction action;

    if (sigaction(signal, NULL, &action) == 0 && action.sa_sigaction == on_signal) {
        (void)sigaction(signal, &(struct sigaction){.sa_handler = SIG_IGN}, NULL);
        (void)sigaction(signal, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
    }
}

/* The system calls are made directly, since glibc before 2.34 has these functions in librt. */
static void start_timer(void)
{
    enum { THREAD_CPU_CLOCK = 6 }; /* the kernel's encoding, as in pthread_getcpuclockid */
    const clockid_t clock = (clockid_t)((~(unsigned)getpid() << 3U) | THREAD_CPU_CLOCK);
    const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART | SA_ONSTACK};
    const struct itimerspec period = {.it_interval.tv_nsec = PERIOD_NS, .it_value.tv_nsec = PERIOD_NS};
    const int signal = spares_system_calls() ? find_unused_signal() : 0;
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = signal};

    event._sigev_un._tid = getpid();
    if (signal == 0 || syscall(SYS_timer_create, clock, &event, &timer) != 0) {
        return;
    }
    borrowed_signal = signal;
    if (sigaction(signal, &action, NULL) == 0) {
        (void)syscall(SYS_timer_settime, timer, 0, &period, NULL);
    }
}

cairn_sample cairn_sample_take(void)
{
    char path[CAIRN_PATH_BYTES];
    char line[256];
    uint64_t address;

    /* "running", or the call's number and registers, of which the last is the instruction's. */
    if (cairn_file_read_line(cairn_proc_path(path, getpid(), "syscall"), line, sizeof line)) {
        const char *at = strrchr(line, ' ');

        if (cairn_take_text(&at, " 0x") && cairn_take_hex(&at, &address)) {
            return (cairn_sample){.sleeps = line[0] != '-', .address = (uintptr_t)address};
        }
    }
    if (borrowed_signal == 0) {
        atomic_store(&sampled, 0);
        start_timer();
    }
    return (cairn_sample){.address = atomic_load(&sampled)};
}

void cairn_sample_end(void)
{
    if (borrowed_signal != 0) {
        (void)syscall(SYS_timer_delete, timer);
        return_signal(borrowed_signal);
        borrowed_signal = 0;
    }
}
