/* plain_clock NAME [GATE]: once the file GATE exists, prints by how many seconds its time of day is
 * behind the kernel's. It fails unless its clocks, deadlines and file times agree on that. */
#include "transparent/image/system_call.h"

#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <utime.h>

#define CHECK(condition) ((condition) ? (void)0 : (printf("not so: %s\n", #condition), exit(1)))

static time_t seconds(clockid_t clock)
{
    struct timespec now = {0};

    CHECK(clock_gettime(clock, &now) == 0);
    return now.tv_sec;
}

static time_t true_seconds(void)
{
    struct timespec now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, CLOCK_REALTIME, &now);
    return now.tv_sec;
}

static time_t find_lag(void)
{
    for (;;) {
        const time_t before = true_seconds();
        const time_t own = seconds(CLOCK_REALTIME);

        if (true_seconds() == before) {
            return before - own;
        }
    }
}

static void check_readings(int fd)
{
    const time_t before = seconds(CLOCK_REALTIME_COARSE);
    struct timeval values[2];
    struct timespec spec;
    struct stat file;
    struct statx extended;

    CHECK(gettimeofday(&values[0], NULL) == 0 && syscall(SYS_gettimeofday, &values[1], NULL) == 0);
    CHECK(timespec_get(&spec, TIME_UTC) == TIME_UTC && futimens(fd, NULL) == 0 && fstat(fd, &file) == 0);
    CHECK(statx(fd, "", AT_EMPTY_PATH, STATX_MTIME, &extended) == 0);
    const time_t readings[] = {time(NULL),    values[0].tv_sec, values[1].tv_sec,         spec.tv_sec,
                               file.st_mtime, file.st_ctime,    extended.stx_mtime.tv_sec};

    for (size_t i = 0; i < sizeof readings / sizeof *readings; i++) {
        CHECK(before <= readings[i] && readings[i] <= seconds(CLOCK_REALTIME));
    }
}

static time_t true_time_of(int fd)
{
    struct stat file = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_fstat, fd, &file);
    return file.st_mtime;
}

static void check_settings(int fd, const char *path, time_t lag)
{
    const time_t now = seconds(CLOCK_REALTIME);

    CHECK(futimens(fd, (struct timespec[]){{0, UTIME_OMIT}, {now + 1, 0}}) == 0 && true_time_of(fd) == now + 1 + lag);
    CHECK(utimes(path, (struct timeval[]){{now, 0}, {now + 2, 0}}) == 0 && true_time_of(fd) == now + 2 + lag);
    CHECK(utime(path, &(struct utimbuf){now, now + 3}) == 0 && true_time_of(fd) == now + 3 + lag);
    CHECK(utime(path, &(struct utimbuf){1000, 1000}) == 0 && true_time_of(fd) == 1000);
}

static void check_deadlines(void)
{
    const int timer = timerfd_create(CLOCK_REALTIME, 0);
    const struct itimerspec distant = {.it_value.tv_sec = seconds(CLOCK_REALTIME) + 9000};
    const struct timespec soon = {.tv_sec = seconds(CLOCK_REALTIME) + 1};
    struct itimerspec left;
    sem_t never;

    CHECK(timerfd_settime(timer, TFD_TIMER_ABSTIME, &distant, NULL) == 0 && timerfd_gettime(timer, &left) == 0);
    CHECK(seconds(CLOCK_REALTIME) + left.it_value.tv_sec + 1 >= distant.it_value.tv_sec);
    CHECK(sem_init(&never, 0, 0) == 0 && sem_timedwait(&never, &soon) != 0 && seconds(CLOCK_REALTIME) >= soon.tv_sec);
}

int main(int argc, char **argv)
{
    char path[] = "clock-XXXXXX";

    CHECK(argc > 1);
    while (argc > 2 && access(argv[2], F_OK) != 0) {
        const time_t before = seconds(CLOCK_REALTIME);

        CHECK(usleep(20000) == 0 && seconds(CLOCK_REALTIME) >= before);
    }
    const time_t lag = find_lag();
    const int fd = mkstemp(path);

    check_readings(fd);
    check_settings(fd, path, lag);
    check_deadlines();
    printf("%s lags by %ld\n", argv[1], (long)lag);
    return 0;
}
