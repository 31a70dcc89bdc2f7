/* What clocks.c gives to the wrappers of waits (waits.c) and of deadlines (deadlines.c).
 *
 * The program's monotonic clocks are the kernel's plus an offset, which a restore sets. */
#ifndef CAIRN_IMAGE_AGENT_TIMING_H
#define CAIRN_IMAGE_AGENT_TIMING_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#define CAIRN_NS 1000000000

static inline int64_t cairn_time_ns(struct timespec time)
{
    return (time.tv_sec * CAIRN_NS) + time.tv_nsec;
}

static inline bool cairn_is_time_of_day(clockid_t clock)
{
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_REALTIME_ALARM ||
           clock == CLOCK_TAI;
}

/* Nanoseconds to add to the kernel's clock. */
int64_t cairn_clock_offset(clockid_t clock);
/* The kernel's id for a clock that names a thread or a process. */
clockid_t cairn_clock_real_id(clockid_t clock);
/* The program's CLOCK_MONOTONIC. */
int64_t cairn_clock_now(void);
/* Adds nanoseconds. The result is never negative, and does not overflow. An invalid time stays
 * so. */
struct timespec cairn_time_plus(struct timespec time, int64_t ns);

typedef struct cairn_deadline {
    clockid_t clock;
    struct timespec given;
    int64_t shift; /* for a time of day: what makes it the kernel's, apart from the jumps of restores */
} cairn_deadline;

/* Returns the kernel's time for a deadline of the program, in memory of this thread that a restore
 * corrects. So a C library that repeats its system call reads the right time. Passes NULL on. */
const struct timespec *cairn_deadline_begin(cairn_deadline *outer, clockid_t clock, const struct timespec *given);
void cairn_deadline_end(const cairn_deadline *outer);

/* While a cut ends: how far it moves a deadline by the kernel's time of day, so that the wait keeps
 * the time that it had left. It is 0 for one of cairn_deadline_begin, which has moved already. */
int64_t cairn_deadline_delay(const struct timespec *kernel);

/* Whether a wrapper will repeat this thread's call. The cut itself continues others
 * (continue.h). */
extern _Thread_local volatile bool cairn_is_watched;
/* -EINTR if a cut, and no handler of the program, has ended the watched call. */
extern _Thread_local volatile long cairn_cut_result;

/* Tells whether a cut ends the call before cairn_watch_end. Signal handlers may nest this. */
typedef struct cairn_watch {
    long outer;
    bool has_outer;
    int error_number;
} cairn_watch;

static inline cairn_watch cairn_watch_begin(void)
{
    const cairn_watch watch = {cairn_cut_result, cairn_is_watched, errno};

    cairn_cut_result = 0;
    cairn_is_watched = true;
    return watch;
}

/* `result` is the C library's. */
static inline bool cairn_watch_end(const cairn_watch *watch, long result)
{
    const long cut = cairn_cut_result;

    cairn_is_watched = watch->has_outer;
    cairn_cut_result = watch->outer;
    return cut != 0 && cut == (result == -1 ? -errno : result);
}

/* Ends the watch, unless the call has failed with EINTR because of a cut. */
static inline bool cairn_watch_repeats(const cairn_watch *watch, long result)
{
    if (result != -1 || errno != EINTR || cairn_cut_result != -EINTR) {
        (void)cairn_watch_end(watch, result);
        return false;
    }
    errno = watch->error_number;
    cairn_cut_result = 0;
    return true;
}

/* Returns the result of `call`, which is repeated while a cut interrupts it. */
#define CAIRN_REPEAT(call)                                                                                             \
    __extension__({                                                                                                    \
        const cairn_watch watch = cairn_watch_begin();                                                                 \
        __typeof__(call) repeated;                                                                                     \
        do {                                                                                                           \
            repeated = (call);                                                                                         \
        } while (cairn_watch_repeats(&watch, repeated));                                                               \
        repeated;                                                                                                      \
    })

/* A relative timeout, over the repetitions of a call. */
typedef struct cairn_countdown {
    const struct timespec *total; /* NULL: none */
    struct timespec left;
    int64_t began; /* -1: not yet */
} cairn_countdown;

#define CAIRN_COUNTDOWN(timeout) ((cairn_countdown){.total = (timeout), .began = -1})
/* Returns the timeout for the next call: at first the program's own, and then what is left of
 * it. A bad pointer is passed on. */
const struct timespec *cairn_countdown_next(cairn_countdown *countdown);

/* clock_nanosleep that returns -1 with errno set. */
int cairn_sleep_on(clockid_t clock, int flags, const struct timespec *time, struct timespec *left);

#endif
