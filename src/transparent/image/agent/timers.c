/* POSIX timers. The program knows them by the kernel's numbers, which a new process gives out in
 * order. */
#include "transparent/image/agent/clocks.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"

#include <string.h>
#include <time.h>

#define OWN_PROCESS_CLOCK (-6)      /* CLOCK_PROCESS_CPUTIME_ID as the kernel knows it */
#define LONGEST_PERIOD    INT32_MAX /* seconds */

typedef struct saved_timer {
    int id;
    int clock;
    struct sigevent event;
    struct itimerspec setting;
    int64_t missed; /* the expiries that its pending signal stands for */
} saved_timer;

static cairn_agent_buffer text, timers;
static size_t timer_count;
static _Atomic bool reads_overruns;

CAIRN_WRAPPER int timer_getoverrun(timer_t timer)
{
    reads_overruns = true;
    return CAIRN_NEXT_VERSION(timer_getoverrun, CAIRN_ARCH_GLIBC("2.3.3"))(timer);
}

static bool read_list(void)
{
    for (size_t capacity = 1; cairn_agent_reserve(&text, capacity); capacity = text.capacity + 1) {
        const long bytes = cairn_agent_read("/proc/self/timers", text.data, text.capacity);

        if (bytes + 1 < (long)text.capacity) {
            return bytes >= 0;
        }
    }
    return false;
}

/* Moves *at behind the next `label`, and returns the number there. */
static long number_after(const char **at, const char *label, unsigned base)
{
    const char *found = strstr(*at, label);

    *at = found != NULL ? found + strlen(label) : "";
    return **at == '-' ? -(long)cairn_agent_number(*at + 1, base) : (long)cairn_agent_number(*at, base);
}

/* An entry is "ID: 0\nsignal: 14/00007ffc2f1c\nnotify: signal/pid.123\nClockID: 1\n". */
static const char *parse_timer(const char *at, saved_timer *timer)
{
    *timer = (saved_timer){.id = (int)number_after(&at, "ID: ", 10)};
    timer->event.sigev_signo = (int)number_after(&at, "signal: ", 10);
    timer->event.sigev_value.sival_ptr = (void *)number_after(&at, "/", 16);
    (void)number_after(&at, "notify: ", 10);
    timer->event.sigev_notify = strncmp(at, "none", 4) == 0          ? SIGEV_NONE
                                : strncmp(at, "signal/tid", 10) == 0 ? SIGEV_THREAD_ID
                                                                     : SIGEV_SIGNAL;
    timer->event._sigev_un._tid = (int)number_after(&at, ".", 10);
    timer->clock = (int)number_after(&at, "ClockID: ", 10);
    return at;
}

const char *cairn_timers_save(void)
{
    timer_count = 0;
    if (!read_list()) {
        return "cannot read the list of its timers; mount /proc for it";
    }
    for (const char *at = text.data; (at = strstr(at, "ID: ")) != NULL; timer_count++) {
        if (!cairn_agent_reserve(&timers, (timer_count + 1) * sizeof(saved_timer))) {
            return "has no memory left for its timers; raise ulimit -v";
        }
        saved_timer *timer = (saved_timer *)timers.data + timer_count;
        at = parse_timer(at, timer);
        if (timer->clock < 0 && timer->clock != OWN_PROCESS_CLOCK) {
            return "has a POSIX timer on the processor time of a thread or of another process; run it without its "
                   "profiler";
        }
        if (CAIRN_SYSTEM_CALL(SYS_timer_gettime, timer->id, &timer->setting) != 0) {
            return "cannot read one of its POSIX timers";
        }
        if (reads_overruns && CAIRN_SYSTEM_CALL(SYS_timer_getoverrun, timer->id) > 0) {
            return "has a POSIX timer whose last signal was late, and timer_getoverrun cannot be saved; give it a "
                   "longer period";
        }
        if (timer->event.sigev_notify == SIGEV_THREAD_ID &&
            CAIRN_SYSTEM_CALL(SYS_tgkill, cairn_self.pid, timer->event._sigev_un._tid, 0) != 0) {
            timer->event.sigev_notify = SIGEV_NONE;
        }
    }
    return NULL;
}

/* A timer that is set to a past time raises its signal at once, and counts the overruns since. A
 * queued copy of the signal would not keep it from raising a second one. */
static long set_timer(const saved_timer *timer)
{
    struct itimerspec setting = timer->setting;
    struct timespec now = {0};

    if (timer->missed == 0) {
        return CAIRN_SYSTEM_CALL(SYS_timer_settime, timer->id, 0, &setting);
    }
    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, timer->clock, &now);
    const int64_t period = cairn_time_ns(setting.it_interval);
    const int64_t next = cairn_time_ns(now) + cairn_time_ns(setting.it_value);
    const int64_t possible = (next - 1) / period; /* since the host has started */

    setting.it_value =
        cairn_time_plus((struct timespec){0}, next - (period * (timer->missed < possible ? timer->missed : possible)));
    return CAIRN_SYSTEM_CALL(SYS_timer_settime, timer->id, TIMER_ABSTIME, &setting);
}

/* Processor time starts from zero after a restore, and so has no past. */
bool cairn_timers_take(const siginfo_t *info)
{
    saved_timer *timer = timers.data;

    for (size_t i = 0; info->si_code == SI_TIMER && i < timer_count; i++, timer++) {
        const struct timespec period = timer->setting.it_interval;

        if (timer->id == info->si_timerid && timer->clock >= 0 && period.tv_sec < LONGEST_PERIOD &&
            cairn_time_ns(period) > 0 && CAIRN_SYSTEM_CALL(SYS_timer_gettime, timer->id, &timer->setting) == 0) {
            timer->missed += (int64_t)info->si_overrun + 1;
            return set_timer(timer) == 0;
        }
    }
    return false;
}

static void restore_timer(const saved_timer *timer)
{
    struct sigevent event = timer->event;
    int id = -1;

    if (event.sigev_notify == SIGEV_THREAD_ID) {
        event._sigev_un._tid = cairn_agent_entry(event._sigev_un._tid)->real;
    }
    while (id != timer->id) {
        cairn_agent_require(CAIRN_SYSTEM_CALL(SYS_timer_create, timer->clock, &event, &id), "cannot create a timer");
        cairn_agent_require(id > timer->id ? -EEXIST : 0, "cannot give a timer its number");
        if (id != timer->id) {
            (void)CAIRN_SYSTEM_CALL(SYS_timer_delete, id);
        }
    }
    cairn_agent_require(set_timer(timer), "cannot set a timer");
}

void cairn_timers_restore(void)
{
    const saved_timer *list = timers.data;
    int last = -1;

    for (size_t done = 0; done < timer_count; done++) {
        size_t next = 0;

        for (size_t i = 1; i < timer_count; i++) {
            next = list[i].id > last && (list[next].id <= last || list[i].id < list[next].id) ? i : next;
        }
        restore_timer(&list[next]);
        last = list[next].id;
    }
}
