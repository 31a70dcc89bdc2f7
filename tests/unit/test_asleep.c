/* Which sleeping threads can only be woken by another thread of the program. */
#include "foundation/os/proc.h"
#include "foundation/os/rank/asleep.h"
#include "foundation/os/time.h"
#include "support/unit.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>

enum { NEVER_SECONDS = 100000 };

typedef struct sleeper {
    sem_t *wake;
    bool has_timeout;
    pthread_t thread;
    atomic_int id;
} sleeper;

static cairn_sleepers *sleepers;

static void *sleep_until_woken(void *argument)
{
    sleeper *s = argument;
    const struct timespec never = {.tv_sec = time(NULL) + NEVER_SECONDS};

    s->id = gettid();
    (void)(s->has_timeout ? sem_timedwait(s->wake, &never) : sem_wait(s->wake));
    return NULL;
}

static void start(sleeper *s, int sharing)
{
    cairn_proc_stat stat = {0};

    s->wake = mmap(NULL, sizeof *s->wake, PROT_READ | PROT_WRITE, sharing | MAP_ANONYMOUS, -1, 0);
    CU_ASSERT_FATAL(s->wake != MAP_FAILED && sem_init(s->wake, sharing == MAP_SHARED, 0) == 0);
    CU_ASSERT_FATAL(pthread_create(&s->thread, NULL, sleep_until_woken, s) == 0);
    while (s->id == 0 || (cairn_proc_read_stat(getpid(), s->id, &stat) == CAIRN_OK && stat.state != 'S')) {
        cairn_sleep(0.001);
    }
}

static void end(const sleeper *s)
{
    (void)sem_post(s->wake);
    (void)pthread_join(s->thread, NULL);
    (void)munmap(s->wake, sizeof *s->wake);
}

static bool all_sleep(void)
{
    (void)cairn_sleepers_check(sleepers);
    return cairn_sleepers_check(sleepers);
}

static void await_all_sleep(void)
{
    while (!all_sleep()) {
        cairn_sleep(0.001);
    }
}

static void ignore(int signal)
{
    (void)signal;
}

static void only_waits_for_own_threads_count(void)
{
    sleeper of_library = {.has_timeout = true};
    sleeper pool = {0};
    sleeper timed = {.has_timeout = true};
    sleeper shared = {0};

    sleepers = cairn_sleepers_begin();
    start(&of_library, MAP_PRIVATE);
    CU_ASSERT_FATAL(cairn_sleepers_adopt(sleepers));
    CU_ASSERT(all_sleep());
    if (access("/proc/self/syscall", R_OK) == 0) {
        start(&pool, MAP_PRIVATE);
        CU_ASSERT_FALSE(cairn_sleepers_check(sleepers)); /* one reading proves nothing */
        await_all_sleep();
        (void)signal(SIGALRM, ignore);
        (void)alarm(NEVER_SECONDS);
        CU_ASSERT_FALSE(all_sleep());
        (void)alarm(0);
        end(&pool);
    }
    start(&timed, MAP_PRIVATE);
    CU_ASSERT_FALSE(all_sleep());
    end(&timed);
    start(&shared, MAP_SHARED);
    CU_ASSERT_FALSE(all_sleep());
    end(&shared);
    await_all_sleep();
    end(&of_library);
}

UNIT_MAIN("asleep", {"only waits for own threads count", only_waits_for_own_threads_count})
