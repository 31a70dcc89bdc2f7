/* The program's clocks. After a restore each of them continues from its value at the cut, except
 * for the time of day (calendar.c). */
#include "transparent/image/agent/clocks.h"

#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"

#include <sys/resource.h>
#include <sys/time.h>
#include <sys/times.h>

#define TICKS_PER_SECOND 100 /* USER_HZ */
#define OF_THREAD        4   /* in the id of a clock */
#define EXACT            2   /* the kind of clock that the C library uses */

enum { MONOTONIC, RAW, BOOT, HOST_CLOCKS };
enum { CURRENT, SAVED, BEING_SET };

/* All processes of the tree have the same offsets, also those that start after a restore. */
typedef struct shared_clocks {
    _Atomic int64_t offsets[HOST_CLOCKS];
    _Atomic int64_t saved[HOST_CLOCKS];
    _Atomic int32_t phase;
} shared_clocks;

_Static_assert(sizeof(shared_clocks) <= CAIRN_CONTROL_CLOCK_BYTES, "the clocks fit into the control block");

/* What a process or a thread had used before its last restore. A child of fork inherits this memory
 * and starts from zero, so it counts only for the kernel's id `owner`. */
typedef struct usage {
    volatile long owner;
    volatile int64_t offset;
    struct rusage earlier;
    int64_t saved_ns;
    struct rusage saved;
} usage;

static usage process_usage;
static usage children_usage;
static _Thread_local usage thread_usage;

/* The kernel's time of day at the last cut, and how far restores have moved it forward. */
static struct {
    int64_t saved, last_jump;
    volatile int64_t all_jumps;
} day;

static _Atomic bool is_main_stopped;
static _Thread_local bool was_restored;
static _Thread_local bool was_stopped;
static _Thread_local struct {
    volatile cairn_deadline program;
    struct timespec kernel;
} deadline;

/* By a system call, because the vDSO may not be in place during a restore. */
static int64_t kernel_ns(clockid_t clock)
{
    struct timespec now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, clock, &now);
    return cairn_time_ns(now);
}

struct timespec cairn_time_plus(struct timespec time, int64_t ns)
{
    if (time.tv_sec < 0 || time.tv_sec > INT64_MAX / 2 || time.tv_nsec < 0 || time.tv_nsec >= CAIRN_NS) {
        return time;
    }
    time.tv_sec += ns / CAIRN_NS;
    time.tv_nsec += ns % CAIRN_NS;
    if (time.tv_nsec < 0 || time.tv_nsec >= CAIRN_NS) {
        time.tv_sec += time.tv_nsec < 0 ? -1 : 1;
        time.tv_nsec += time.tv_nsec < 0 ? CAIRN_NS : -CAIRN_NS;
    }
    return time.tv_sec < 0 ? (struct timespec){0} : time;
}

/* A negative id is a clock of processor time: the complement of an id, then a bit for "thread" and
 * two for the kind, of which 3 means a device instead. */
static clockid_t processor_clock(long id, int bits)
{
    return (clockid_t)((~(uint32_t)id << 3) | (uint32_t)bits);
}

/* glibc names a thread by the id that it had when it was created. */
clockid_t cairn_clock_real_id(clockid_t clock)
{
    const cairn_tree_control *control = cairn_self.control;
    const int32_t id = ~(clock >> 3);

    if (clock >= 0 || (clock & 3) == 3 || control == NULL || id == 0) {
        return clock;
    }
    int32_t real = cairn_ids_real(id);

    for (uint32_t i = 0; (clock & OF_THREAD) != 0 && i < control->id_count; i++) {
        real = control->ids[i].library == id ? control->ids[i].real : real;
    }
    return processor_clock(real, clock & 7);
}

static bool is_owner(const usage *used)
{
    return used->owner != 0 && used->owner == CAIRN_SYSTEM_CALL(used == &thread_usage ? SYS_gettid : SYS_getpid);
}

static int64_t processor_offset(clockid_t clock)
{
    const bool of_thread = clock == CLOCK_THREAD_CPUTIME_ID || (clock < 0 && (clock & OF_THREAD) != 0);
    const usage *used = of_thread ? &thread_usage : &process_usage;
    const int32_t id = clock < 0 ? ~(cairn_clock_real_id(clock) >> 3) : 0;

    if (id == 0 || id == CAIRN_SYSTEM_CALL(of_thread ? SYS_gettid : SYS_getpid)) {
        return is_owner(used) ? used->offset : 0;
    }
    const cairn_tree_control *control = cairn_self.control;

    for (uint32_t i = 0; i < control->used_count; i++) {
        if (control->used[i].clock == processor_clock(id, of_thread ? OF_THREAD : 0)) {
            return control->used[i].ns;
        }
    }
    return 0;
}

int64_t cairn_clock_offset(clockid_t clock)
{
    shared_clocks *shared = cairn_agent_clock_state();

    if (shared == NULL) {
        return 0;
    }
    if (cairn_is_time_of_day(clock)) {
        return -cairn_self.control->clock_gaps.lag * CAIRN_NS;
    }
    switch (clock) {
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
        return shared->offsets[MONOTONIC];
    case CLOCK_MONOTONIC_RAW:
        return shared->offsets[RAW];
    case CLOCK_BOOTTIME:
    case CLOCK_BOOTTIME_ALARM:
        return shared->offsets[BOOT];
    case CLOCK_PROCESS_CPUTIME_ID:
    case CLOCK_THREAD_CPUTIME_ID:
        return processor_offset(clock);
    default:
        return clock < 0 && (clock & 3) != 3 ? processor_offset(clock) : 0;
    }
}

/* A restore may come between any two instructions. A reading that it has split is repeated. */
static uint32_t restores(void)
{
    return cairn_self.restores;
}

CAIRN_WRAPPER int clock_gettime(clockid_t clock, struct timespec *time)
{
    uint32_t before = 0;
    int64_t offset = 0;
    int result = 0;

    do {
        before = restores();
        offset = cairn_clock_offset(clock);
        result = CAIRN_NEXT(clock_gettime)(clock < 0 ? cairn_clock_real_id(clock) : clock, time);
    } while (before != restores());
    if (offset != 0 && result == 0) {
        *time = cairn_time_plus(*time, offset);
    }
    return result;
}

CAIRN_WRAPPER int clock_getres(clockid_t clock, struct timespec *resolution)
{
    uint32_t before = 0;
    int result = 0;

    do {
        before = restores();
        result = CAIRN_NEXT(clock_getres)(cairn_clock_real_id(clock), resolution);
    } while (before != restores());
    return result;
}

/* The clock has the id that the program knows, so it holds over a restore. */
CAIRN_WRAPPER int clock_getcpuclockid(pid_t pid, clockid_t *clock)
{
    const int error_number = errno;
    const bool exists = clock_getres(processor_clock(pid, EXACT), NULL) == 0;

    errno = error_number;
    if (exists) {
        *clock = processor_clock(pid, EXACT);
    }
    return exists ? 0 : ESRCH;
}

int64_t cairn_clock_now(void)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return cairn_time_ns(now);
}

CAIRN_WRAPPER clock_t clock(void)
{
    struct timespec used;

    return clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0 ? cairn_time_ns(used) / (CAIRN_NS / CLOCKS_PER_SEC) : -1;
}

static long read_usage(int who, const usage *used, struct rusage *sum)
{
    const struct rusage *earlier = &used->earlier;
    const long result = CAIRN_SYSTEM_CALL(SYS_getrusage, who, sum);

    if (result == 0 && is_owner(used)) {
        timeradd(&sum->ru_utime, &earlier->ru_utime, &sum->ru_utime);
        timeradd(&sum->ru_stime, &earlier->ru_stime, &sum->ru_stime);
        sum->ru_maxrss = sum->ru_maxrss > earlier->ru_maxrss ? sum->ru_maxrss : earlier->ru_maxrss;
        sum->ru_minflt += earlier->ru_minflt;
        sum->ru_majflt += earlier->ru_majflt;
        sum->ru_inblock += earlier->ru_inblock;
        sum->ru_oublock += earlier->ru_oublock;
        sum->ru_nvcsw += earlier->ru_nvcsw;
        sum->ru_nivcsw += earlier->ru_nivcsw;
    }
    return result;
}

CAIRN_WRAPPER int getrusage(__rusage_who_t who, struct rusage *sum)
{
    const usage *used = who == RUSAGE_THREAD ? &thread_usage : (who == RUSAGE_SELF ? &process_usage : &children_usage);
    uint32_t before = 0;
    long result = 0;

    do {
        before = restores();
        result = read_usage(who, used, sum);
    } while (before != restores());
    return (int)cairn_agent_result(result);
}

static clock_t ticks_of(struct timeval time)
{
    return (time.tv_sec * TICKS_PER_SECOND) + (time.tv_usec / (1000000 / TICKS_PER_SECOND));
}

/* Its result counts from an arbitrary time, which here is that of the program's monotonic clock. */
CAIRN_WRAPPER clock_t times(struct tms *ticks)
{
    struct rusage own = {0};
    struct rusage children = {0};

    if (ticks != NULL && CAIRN_SYSTEM_CALL(SYS_times, ticks) == -EFAULT) {
        return CAIRN_NEXT(times)(ticks);
    }
    if (ticks != NULL && getrusage(RUSAGE_SELF, &own) == 0 && getrusage(RUSAGE_CHILDREN, &children) == 0) {
        *ticks = (struct tms){ticks_of(own.ru_utime), ticks_of(own.ru_stime), ticks_of(children.ru_utime),
                              ticks_of(children.ru_stime)};
    }
    return cairn_clock_now() / (CAIRN_NS / TICKS_PER_SECOND);
}

static void translate_deadline(void)
{
    uint32_t before = 0;

    do {
        before = restores();
        const cairn_deadline program = deadline.program;
        const int64_t shift =
            cairn_is_time_of_day(program.clock) ? program.shift + day.all_jumps : -cairn_clock_offset(program.clock);

        deadline.kernel = cairn_time_plus(program.given, shift);
    } while (before != restores());
}

static int64_t shift_of_day(void)
{
    uint32_t before = 0;
    int64_t shift = 0;

    do {
        before = restores();
        shift = -cairn_clock_offset(CLOCK_REALTIME) - day.all_jumps;
    } while (before != restores());
    return shift;
}

const struct timespec *cairn_deadline_begin(cairn_deadline *outer, clockid_t clock, const struct timespec *given)
{
    *outer = deadline.program;
    if (given == NULL) {
        return NULL;
    }
    deadline.program = (cairn_deadline){clock, *given, shift_of_day()};
    translate_deadline();
    return &deadline.kernel;
}

void cairn_deadline_end(const cairn_deadline *outer)
{
    deadline.program = *outer;
    translate_deadline();
}

int64_t cairn_deadline_delay(const struct timespec *kernel)
{
    return was_restored && kernel != &deadline.kernel ? day.last_jump : 0;
}

const struct timespec *cairn_countdown_next(cairn_countdown *countdown)
{
    const struct timespec *total = countdown->total;

    if (countdown->began < 0) {
        if (cairn_is_readable(total, sizeof *total) && (total->tv_sec != 0 || total->tv_nsec != 0)) {
            countdown->began = cairn_clock_now();
            countdown->left = *total;
        }
        return total;
    }
    const int64_t now = cairn_clock_now();
    countdown->left = cairn_time_plus(countdown->left, countdown->began - now);
    countdown->began = now;
    return &countdown->left;
}

static void save_usage(usage *used, int who, clockid_t clock)
{
    (void)read_usage(who, used, &used->saved);
    used->saved_ns = kernel_ns(clock) + (is_owner(used) ? used->offset : 0);
}

static void restore_usage(usage *used, long owner)
{
    used->earlier = used->saved;
    used->offset = used->saved_ns;
    used->owner = owner;
}

/* The loader may have waited for children that the program never had. */
static void subtract_stand_ins(struct rusage *earlier)
{
    struct rusage now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_getrusage, RUSAGE_CHILDREN, &now);
    timersub(&earlier->ru_utime, &now.ru_utime, &earlier->ru_utime);
    timersub(&earlier->ru_stime, &now.ru_stime, &earlier->ru_stime);
}

/* Other threads and processes can read the clock too. */
static void publish_usage(const usage *used, int bits)
{
    cairn_tree_control *control = cairn_self.control;
    const uint32_t at = control->used_count++;

    control->used[at].clock = processor_clock(used->owner, bits);
    control->used[at].ns = used->offset;
}

void cairn_clocks_save(void)
{
    static const clockid_t clocks[HOST_CLOCKS] = {CLOCK_MONOTONIC, CLOCK_MONOTONIC_RAW, CLOCK_BOOTTIME};
    shared_clocks *shared = cairn_agent_clock_state();

    for (int i = 0; i < HOST_CLOCKS; i++) {
        const int64_t now = kernel_ns(clocks[i]) + shared->offsets[i];

        for (int64_t saved = shared->saved[i]; saved < now;) {
            saved = atomic_compare_exchange_weak(&shared->saved[i], &saved, now) ? now : saved;
        }
    }
    shared->phase = SAVED;
    day.saved = kernel_ns(CLOCK_REALTIME);
    save_usage(&process_usage, RUSAGE_SELF, CLOCK_PROCESS_CPUTIME_ID);
    save_usage(&children_usage, RUSAGE_CHILDREN, CLOCK_PROCESS_CPUTIME_ID);
}

/* On a host whose clock is behind, a wait must still not end before its deadline. */
static void note_jump(void)
{
    const int64_t jump = kernel_ns(CLOCK_REALTIME) - day.saved;

    day.last_jump = jump > 0 ? jump : 0;
    day.all_jumps += day.last_jump;
}

void cairn_clocks_restore(void)
{
    /* The coarse clock lags, and must not run backwards either. */
    static const clockid_t clocks[HOST_CLOCKS] = {CLOCK_MONOTONIC_COARSE, CLOCK_MONOTONIC_RAW, CLOCK_BOOTTIME};
    shared_clocks *shared = cairn_agent_clock_state();
    int32_t expected = SAVED;

    if (atomic_compare_exchange_strong(&shared->phase, &expected, BEING_SET)) {
        for (int i = 0; i < HOST_CLOCKS; i++) {
            shared->offsets[i] = shared->saved[i] - kernel_ns(clocks[i]);
        }
        shared->phase = CURRENT;
    }
    while (shared->phase == BEING_SET) {
        (void)CAIRN_SYSTEM_CALL(SYS_sched_yield);
    }
    note_jump();
    cairn_self.control->clock_followers++;
    restore_usage(&process_usage, CAIRN_SYSTEM_CALL(SYS_getpid));
    restore_usage(&children_usage, process_usage.owner);
    subtract_stand_ins(&children_usage.earlier);
    publish_usage(&process_usage, 0);
}

void cairn_clocks_restore_thread(void)
{
    restore_usage(&thread_usage, CAIRN_SYSTEM_CALL(SYS_gettid));
    publish_usage(&thread_usage, OF_THREAD);
}

static bool is_main_thread(void)
{
    return CAIRN_SYSTEM_CALL(SYS_gettid) == CAIRN_SYSTEM_CALL(SYS_getpid);
}

void cairn_clocks_enter(void)
{
    save_usage(&thread_usage, RUSAGE_THREAD, CLOCK_THREAD_CPUTIME_ID);
    was_stopped = true;
    if (is_main_thread()) {
        is_main_stopped = true;
    }
}

static bool is_pending(uint64_t signals)
{
    uint64_t pending = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigpending, &pending, sizeof pending);
    return (pending & signals) != 0;
}

static bool has_signal(uint64_t blocked)
{
    return is_pending(~blocked & ~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL));
}

/* The kernel prefers the main thread for a signal to the process, and programs rely on that to end
 * its sleep. One that came during the stop goes to the first thread that unblocks it, so the others
 * hold back: until the main thread continues, and a moment longer. That must not delay the next
 * stop, which the main thread waits in. */
static void let_main_thread_choose(uint64_t blocked)
{
    for (int stopped_ms = 1000, running_ms = 20; stopped_ms > 0 && running_ms > 0 && has_signal(blocked);) {
        if (is_pending(CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL))) {
            return;
        }
        cairn_system_nap();
        *(is_main_stopped ? &stopped_ms : &running_ms) -= 1;
    }
}

void cairn_clocks_leave(ucontext_t *context, bool restored)
{
    was_restored = restored;
    if (restored) {
        translate_deadline();
    }
    if (is_main_thread()) {
        is_main_stopped = false;
    } else if (was_stopped) {
        let_main_thread_choose(context->uc_sigmask.__val[0]);
    }
    was_stopped = false;
    cairn_continue_after_cut(context);
}
