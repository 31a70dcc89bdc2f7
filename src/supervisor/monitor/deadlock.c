/* --watch deadlock: now and then a look at what all processes wait for. See detector/deadlock.h. */
#include "supervisor/monitor/deadlock.h"
#include "cli/cli.h"
#include "supervisor/run.h"

#include <stdlib.h>
#include <string.h>

typedef struct watched {
    cairn_blocked *blocked;
    cairn_blocked_counts *counts;
    uint64_t *room; /* of all counts */
} watched;

#define SNAPSHOT_SECONDS 5.0  /* for the last snapshot of a job whose processes all wait at safe points */
#define LIVELOCK_SECONDS 5.0  /* without progress, at least, until one is suspected */
#define LIVELOCK_TIMES   10.0 /* ... and so many times longer than any time before */
#define LIVELOCK_EVENTS  20   /* messages and safe points meanwhile */

/* What is waited for once there is a deadlock, and before the job is ended. */
typedef enum phase { LOOKING, SNAPSHOT, STATES } phase;

struct cairn_run_deadlock {
    watched looks[2]; /* the one before, and this one */
    phase phase;
    bool *stuck;
    uint32_t *cycle;
    uint32_t length; /* of the cycle */
    uint32_t launch; /* that the one before was of, and 1; 0: there is none */
    double asked_at; /* for the last snapshot, or the states */
    uint64_t newest; /* snapshot, when it was asked for */

    /* Livelocks: how far the job is, since when, and what its processes had done by then. */
    uint64_t done, activity;
    double done_at, longest;
    bool suspected;

    uint32_t hinted; /* the launch, and 1, in which only somebody outside of the job can help */
};

static bool make_look(watched *look, uint32_t count)
{
    size_t each = (size_t)count * BLOCKED_STREAMS;

    look->blocked = calloc(count, sizeof *look->blocked);
    look->counts = calloc(count, sizeof *look->counts);
    look->room = calloc((size_t)count * 2, each * sizeof *look->room);
    for (uint32_t i = 0; i < count && look->counts != NULL && look->room != NULL; i++) {
        look->counts[i] = (cairn_blocked_counts){look->room + 2 * i * each, look->room + (2 * i + 1) * each};
    }
    return look->blocked != NULL && look->counts != NULL && look->room != NULL;
}

void cairn_run_deadlock_free(cairn_run *run)
{
    struct cairn_run_deadlock *d = run->deadlock;

    run->deadlock = NULL;
    if (d != NULL) {
        for (int i = 0; i < 2; i++) {
            free(d->looks[i].blocked);
            free(d->looks[i].counts);
            free(d->looks[i].room);
        }
        free(d->stuck);
        free(d->cycle);
        free(d);
    }
}

static struct cairn_run_deadlock *make(cairn_run *run)
{
    uint32_t count = run->launch.count;
    struct cairn_run_deadlock *d = calloc(1, sizeof *d);

    run->deadlock = d;
    if (d != NULL) {
        d->stuck = calloc(count, sizeof *d->stuck);
        d->cycle = calloc(count, sizeof *d->cycle);
    }
    if (d == NULL || !make_look(&d->looks[0], count) || !make_look(&d->looks[1], count) || d->stuck == NULL ||
        d->cycle == NULL) {
        cairn_run_deadlock_free(run);
    }
    return run->deadlock;
}

static void describe(cairn_run *run, uint32_t stuck, char *text, size_t room)
{
    struct cairn_run_deadlock *d = run->deadlock;
    uint32_t count = run->launch.count;
    uint32_t length = d->length = cairn_deadlock_cycle(d->looks[1].blocked, d->stuck, count, d->cycle);
    size_t used = (size_t)snprintf(text, room, "deadlock");

    for (uint32_t i = 0; i < length && used + 90 < room; i++) {
        used += (size_t)snprintf(text + used, room - used, "%s", i == 0 ? ": " : ", ");
        used += cairn_run_deadlock_wait(d->looks[1].blocked, d->stuck, count, d->cycle[i], text + used, room - used);
        used = used < room ? used : room - 1;
    }
    if (stuck > length && used < room) {
        (void)snprintf(text + used, room - used, "; %u more wait%s for these", stuck - length,
                       stuck - length == 1 ? "s" : "");
    }
}

static void take_look(cairn_run *run, watched *look)
{
    const cairn_run_launch *launch = &run->launch;
    char path[PATH_MAX];

    for (uint32_t i = 0; i < launch->count; i++) {
        cairn_blocked_path(path, sizeof path, run->options.dir, i);
        if (!cairn_blocked_read(path, launch->number, launch->count, &look->blocked[i], &look->counts[i])) {
            look->blocked[i].serial = 0;
        }
    }
}

/* There is time, since nobody goes on any more: for a snapshot if all wait where their state may be recorded, else for
 * a look at how they stand. false: neither can be asked for. */
static bool ask(cairn_run *run, phase next)
{
    struct cairn_run_deadlock *d = run->deadlock;

    d->phase = next;
    d->asked_at = cairn_run_now();
    if (next == STATES) {
        return cairn_run_states_ask(run);
    }
    d->newest = run->newest;
    cairn_run_requests_pass(run, false);
    return true;
}

static bool all_are_safe(const cairn_run *run, uint32_t stuck)
{
    const struct cairn_run_deadlock *d = run->deadlock;
    bool safe = stuck == run->launch.count;

    for (uint32_t i = 0; i < run->launch.count; i++) {
        safe = safe && d->looks[1].blocked[i].safe != 0;
    }
    return safe;
}

/* The deadlock is known. true: the job can be ended. */
static bool has_all(cairn_run *run)
{
    struct cairn_run_deadlock *d = run->deadlock;
    const double waited = cairn_run_now() - d->asked_at;
    const cairn_blocked *found = d->looks[1].blocked;
    const cairn_blocked *now = d->looks[0].blocked;

    run->launch.last_change = cairn_run_now(); /* that is no hang */
    if (d->phase == SNAPSHOT) {
        return run->newest > d->newest || (waited > SNAPSHOT_SECONDS && !ask(run, STATES));
    }
    take_look(run, &d->looks[0]);
    if (cairn_run_states_are_due(now, d->stuck, run->launch.count, waited)) {
        return false;
    }
    for (uint32_t i = 0; i < run->launch.count; i++) {
        if (d->stuck[i] && now[i].serial != found[i].serial) { /* a recovery in place has brought them further */
            d->phase = LOOKING;
            d->launch = 0;
            return false;
        }
    }
    return true;
}

static uint32_t find(const cairn_run *run, bool outside)
{
    const struct cairn_run_deadlock *d = run->deadlock;
    const watched *looks = d->looks;

    return cairn_deadlock_find(&(cairn_deadlock_look){looks[0].blocked, looks[0].counts, outside},
                               &(cairn_deadlock_look){looks[1].blocked, looks[1].counts, outside}, run->launch.count,
                               d->stuck);
}

/* Nobody in the job can go on by itself, but a client outside could help: that is only said. */
static void hint(cairn_run *run)
{
    struct cairn_run_deadlock *d = run->deadlock;
    char text[sizeof run->launch.hung_text];
    uint32_t stuck;

    if (d->hinted == d->launch) {
        return;
    }
    stuck = find(run, false);
    if (stuck > 0) {
        d->hinted = d->launch;
        describe(run, stuck, text, sizeof text);
        cairn_run_say(run,
                      "%s. Only `cairn kv` can end that, from outside. If nobody will, --watch deadlock,keys ends such "
                      "a job",
                      text);
    }
}

bool cairn_run_is_deadlocked(cairn_run *run)
{
    const cairn_run_launch *launch = &run->launch;
    struct cairn_run_deadlock *d = run->deadlock != NULL ? run->deadlock : make(run);
    uint32_t stuck = 0;

    if (d == NULL || launch->orphaned_at > 0) { /* the others will hear of a death */
        return false;
    }
    if (d->launch != launch->number + 1) {
        d->phase = LOOKING;
    } else if (d->phase != LOOKING) {
        return has_all(run);
    }
    take_look(run, &d->looks[1]);
    if (d->launch == launch->number + 1) {
        bool outside = strchr(run->options.watch, ',') == NULL;

        stuck = find(run, outside);
        if (stuck == 0 && outside) {
            hint(run);
        }
    }
    if (stuck > 0) {
        describe(run, stuck, run->launch.hung_text, sizeof run->launch.hung_text);
        return !ask(run, all_are_safe(run, stuck) ? SNAPSHOT : STATES);
    }
    d->launch = launch->number + 1;
    watched before = d->looks[0];
    d->looks[0] = d->looks[1];
    d->looks[1] = before;
    return false;
}

void cairn_run_look_for_livelock(cairn_run *run, double now)
{
    const cairn_run_launch *launch = &run->launch;
    struct cairn_run_deadlock *d = run->deadlock;
    uint64_t done = 0;
    uint64_t activity = 0;

    for (uint32_t i = 0; i < launch->count; i++) {
        done += launch->beats[i].done;
        activity += launch->beats[i].activity;
    }
    if (d == NULL || done != d->done || d->done_at <= 0) {
        if (d != NULL) {
            d->longest = d->done > 0 && now - d->done_at > d->longest ? now - d->done_at : d->longest;
            d->done = done;
            d->activity = activity;
            d->done_at = now;
        }
        return;
    }
    if (!d->suspected && done > 0 && activity > d->activity + LIVELOCK_EVENTS && now - d->done_at > LIVELOCK_SECONDS &&
        now - d->done_at > LIVELOCK_TIMES * d->longest) {
        d->suspected = true;
        cairn_run_say(run,
                      "a livelock is suspected: for %.0f s the processes have been busy with each other, and the job "
                      "is no further",
                      now - d->done_at);
    }
}

/* Coffman, Elphick and Shoshani, "System Deadlocks" (1971). */
static void say_conditions(cairn_run *run)
{
    const struct cairn_run_deadlock *d = run->deadlock;
    const cairn_blocked *blocked = d->looks[1].blocked;
    uint32_t locks = 0;
    uint32_t idle = 0;

    for (uint32_t i = 0; i < d->length; i++) {
        locks += blocked[d->cycle[i]].by == BLOCKED_BY_LOCK;
        idle += blocked[d->cycle[i]].safe;
    }
    if (locks > 0) {
        cairn_run_say(run, "all of Coffman's conditions hold: mutual exclusion, hold and wait, no preemption, circular "
                           "wait. Without one of them there is no deadlock");
    } else if (idle > 0 && idle == d->length) {
        cairn_run_say(run, "of Coffman's conditions, circular wait holds. All are idle, and no message is on its way: "
                           "the job is over and nobody ends it, or a token is lost");
    } else {
        cairn_run_say(run, "of Coffman's conditions, circular wait holds. Nobody holds what another one needs: "
                           "something was not sent, or a token is lost");
    }
}

void cairn_run_deadlock_tell(cairn_run *run)
{
    char path[PATH_MAX];
    char *words[] = {"trace", "draw", "--output", path, run->options.dir, NULL};

    if (!run->launch.deadlocked) {
        return;
    }
    say_conditions(run);
    if (run->deadlock->phase == SNAPSHOT) {
        cairn_run_say(run, "snapshot %llu has how they stand: cairn show %s", (unsigned long long)run->newest,
                      run->options.dir);
    } else if (run->newest > 0) {
        cairn_run_say(run, "snapshot %llu is from before it: they do not all wait at safe points",
                      (unsigned long long)run->newest);
    }
    if (run->deadlock->phase == STATES) {
        cairn_run_states_tell(run, run->deadlock->looks[0].blocked);
    }
    if (cairn_run_path(run, path, sizeof path, "deadlock.json") &&
        cairn_run_deadlock_write(
            path, run->newest,
            &(cairn_deadlock_look){run->deadlock->looks[1].blocked, run->deadlock->looks[1].counts, false},
            run->deadlock->stuck, run->launch.count)) {
        cairn_run_say(run, "%s has the wait of each process, and the messages of all channels", path);
    }
    if (!run->options.trace || !cairn_run_path(run, path, sizeof path, "deadlock.html")) {
        return;
    }
    if (cairn_cli_trace(5, words) == CAIRN_EXIT_OK) {
        cairn_run_say(run, "%s shows in a browser how it came to that", path);
    }
}
