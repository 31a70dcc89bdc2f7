/* Preloaded into the processes of a job: kills the one that commits snapshots at a chosen point of a commit.
 *
 *   DIE_PLAN  what happens in the first, second, ... launch of the run, with commas between: POINT:K, or - for nothing.
 *             K: at the K-th record of that launch which comes to this point. POINT:
 *               before-proposed   its record has not got the name snapshot.h5.proposed yet
 *               after-proposed    ... has it, and its seal is in nobody's log
 *               before-sync       its seal is in the log of the others, or on its way, and in the own one not yet
 *               after-sync        ... and in the own one
 *               before-confirmed  its seal is chosen
 *               after-confirmed   ... and it has the name snapshot.h5
 *   DIE_SAID  a line for each record that gets a name: launch, "proposed" or "confirmed", path; "died" in its place
 *             when the process dies there.
 *   DIE_SLOW  if set, each sync of a log takes 0.1 s after the death.
 *   LINGER    what the job waits in each step, in microseconds (--work). In a launch that is to die it waits a hundred times as long
 *             until then: it cannot end before, and needs few steps after. */

#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static atomic_int proposed, confirmed, syncs;
static char last_path[4096];

static long launch(void)
{
    const char *text = getenv("CAIRN_LAUNCH");

    return text == NULL ? 0 : strtol(text, NULL, 10);
}

static void say(const char *what, const char *path)
{
    const char *name = getenv("DIE_SAID");
    char line[4200];
    int length = snprintf(line, sizeof line, "%ld %s %s\n", launch(), what, path);
    int fd = name == NULL ? -1 : open(name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);

    if (fd >= 0) {
        (void)!write(fd, line, (size_t)length);
        (void)close(fd);
    }
}

/* What is planned for this launch; NULL: nothing. */
static const char *plan_of_launch(void)
{
    const char *plan = getenv("DIE_PLAN");

    for (long i = launch(); plan != NULL && i > 0; i--) {
        plan = strchr(plan, ',');
        plan = plan == NULL ? NULL : plan + 1;
    }
    return plan;
}

/* Is it the turn of this launch to die at this point? */
static bool is_planned(const char *point, int count)
{
    const char *plan = plan_of_launch();
    size_t length = strlen(point);

    return plan != NULL && strncmp(plan, point, length) == 0 && plan[length] == ':' &&
           strtol(plan + length + 1, NULL, 10) == count;
}

/* The file that says that somebody has died in this launch. */
static const char *mark_of_death(char *name, size_t size)
{
    const char *said = getenv("DIE_SAID");

    (void)snprintf(name, size, "%s.died-%ld", said == NULL ? "" : said, launch());
    return name;
}

static void die_if(const char *point, int count, const char *path)
{
    char mark[4200];

    /* A spare that takes the dead one's place lives. */
    if (is_planned(point, count) && access(mark_of_death(mark, sizeof mark), F_OK) != 0) {
        say("died", path);
        (void)close(open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
        (void)kill(getpid(), SIGKILL);
        for (;;) {
            (void)pause();
        }
    }
}

static bool ends_with(const char *text, const char *end)
{
    size_t length = strlen(text);
    size_t ending = strlen(end);

    return length >= ending && strcmp(text + length - ending, end) == 0;
}

static int really_rename(const char *from, const char *to)
{
    return (int)syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}

int rename(const char *from, const char *to)
{
    bool proposes = ends_with(to, "/snapshot.h5.proposed");
    bool confirms = ends_with(to, "/snapshot.h5");
    int count;
    int result;

    if (!proposes && !confirms) {
        return really_rename(from, to);
    }
    count = atomic_fetch_add(proposes ? &proposed : &confirmed, 1) + 1;
    die_if(proposes ? "before-proposed" : "before-confirmed", count, to);
    result = really_rename(from, to);
    die_if(proposes ? "after-proposed" : "after-confirmed", count, to);
    say(proposes ? "proposed" : "confirmed", to);
    if (proposes && (is_planned("before-sync", count) || is_planned("after-sync", count))) {
        (void)snprintf(last_path, sizeof last_path, "%s", to);
        atomic_store(&syncs, count);
    }
    return result;
}

/* The first sync of the log after the record was proposed. count 0: none was. */
static void die_at_sync(const char *point, int count)
{
    if (count > 0) {
        die_if(point, count, last_path);
    }
}

static void be_slow(void)
{
    const struct timespec pause = {.tv_nsec = 100000000};
    char mark[4200];

    if (getenv("DIE_SLOW") != NULL && access(mark_of_death(mark, sizeof mark), F_OK) == 0) {
        (void)syscall(SYS_nanosleep, &pause, NULL);
    }
}

int fdatasync(int fd)
{
    int count = atomic_load(&syncs);

    be_slow();
    die_at_sync("before-sync", count);
    if (syscall(SYS_fdatasync, fd) != 0) {
        return -1;
    }
    die_at_sync("after-sync", count);
    return 0;
}

ssize_t pwritev2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    int proposal = (flags & RWF_DSYNC) != 0 ? atomic_load(&syncs) : 0;
    ssize_t written;

    if ((flags & RWF_DSYNC) != 0) {
        be_slow();
    }
    die_at_sync("before-sync", proposal);
    written = syscall(SYS_pwritev2, fd, pieces, count, offset, 0L, flags);
    if (written >= 0) {
        die_at_sync("after-sync", proposal);
    }
    return written;
}

int nanosleep(const struct timespec *pause, struct timespec *rest)
{
    const char *text = getenv("LINGER");
    struct timespec longer = *pause;
    char mark[4200];

    if (text != NULL && pause->tv_sec == 0 && pause->tv_nsec == strtol(text, NULL, 10) * 1000 &&
        plan_of_launch() != NULL && access(mark_of_death(mark, sizeof mark), F_OK) != 0) {
        longer.tv_sec = pause->tv_nsec / 10000000;
        longer.tv_nsec = pause->tv_nsec % 10000000 * 100;
    }
    return (int)syscall(SYS_nanosleep, &longer, rest);
}
