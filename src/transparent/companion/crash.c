/* A crash may come from a failing host, so the first one is treated as a death. A crash of the
 * program's own comes again after the rollback, at about the same age. So a second crash with the
 * same signal ends the run, unless a snapshot was committed in between that is well past the first.
 * The ranks may differ: where all crash, any may be first.
 *
 * A program may also be killed at one place, by the kernel for its memory or by itself. --restarts
 * limits that for relaunches. In place, it is counted here while no snapshot is committed.
 *
 * A kill for lack of memory may be due to a snapshot's copy, and no copies are made after it. So in
 * a script or a step it counts as a crash does: the second is the program's own, and the script
 * sees it.
 *
 * RUNDIR_CRASH holds the last death, as a line:
 *   cairn-crash 1 launch L incarnation I signal S snapshot N count C until MILLISECONDS */
#include "transparent/companion/companion.h"

#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/memory/available.h"
#include "foundation/rundir/paths.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

#define LINE_BYTES 160
#define PREFIX     "cairn-crash 1 launch "
#define MARGIN_MS  2000
#define NO_MEMORY  253 /* stands for the signal of such a kill */

typedef struct crash {
    uint32_t launch, incarnation;
    uint32_t signal;
    uint64_t snapshot; /* the newest committed one */
    uint32_t count;    /* of deaths at this place */
    uint64_t until_ms; /* a program that is older has left it behind */
} crash;

/* All but those with which somebody else ends a process. */
bool crash_is_signal(int signal)
{
    return signal != SIGKILL && signal != SIGTERM && signal != SIGINT && signal != SIGHUP && signal != SIGQUIT &&
           signal != SIGUSR1 && signal != SIGUSR2 && signal != SIGSTOP;
}

static bool read_crash(const char *path, crash *out)
{
    char line[LINE_BYTES];
    const char *at = line;

    return cairn_file_read_line(path, line, sizeof line) && cairn_take_text(&at, PREFIX) &&
           cairn_take_u32(&at, &out->launch) && cairn_take_text(&at, " incarnation ") &&
           cairn_take_u32(&at, &out->incarnation) && cairn_take_text(&at, " signal ") &&
           cairn_take_u32(&at, &out->signal) && cairn_take_text(&at, " snapshot ") &&
           cairn_take_u64(&at, &out->snapshot) && cairn_take_text(&at, " count ") && cairn_take_u32(&at, &out->count) &&
           cairn_take_text(&at, " until ") && cairn_take_u64(&at, &out->until_ms) && *at == '\0';
}

static bool is_same_place(const companion *c, const crash *last, const crash *now)
{
    return last->signal == now->signal && (crash_is_signal((int)now->signal) ? c->committed_age_ms <= last->until_ms
                                                                             : last->snapshot == now->snapshot);
}

uint32_t crash_count(const companion *c)
{
    const cairn_process *const p = c->process;
    const uint64_t age = (uint64_t)(1e3 * (cairn_monotonic() - c->program.born_at));
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    cairn_snapshot_stats stats;
    crash last;

    cairn_snapshot_get_stats(p, &stats);
    /* The way from the snapshot to the crash may take twice as long the next time. */
    crash now = {.launch = p->launch,
                 .incarnation = c->incarnation,
                 .signal = c->program.has_lacked_memory ? NO_MEMORY : (uint32_t)c->program.signal,
                 .snapshot = stats.last,
                 .count = 1,
                 .until_ms = age + (age > c->committed_age_ms ? age - c->committed_age_ms : 0) + MARGIN_MS};

    (void)cairn_rundir_of_run(path, p->dir, p->run, RUNDIR_CRASH, NULL);
    if (read_crash(path, &last) && is_same_place(c, &last, &now)) {
        if (last.launch == now.launch && last.incarnation == now.incarnation) {
            return last.count; /* another rank was first */
        }
        /* A user who resumes the run after it was given up may have removed the cause. */
        now.count = crash_is_signal((int)now.signal) || last.count < CRASH_KILLS_MAX ? last.count + 1 : 1;
    }
    (void)snprintf(line, sizeof line,
                   PREFIX "%" PRIu32 " incarnation %" PRIu32 " signal %" PRIu32 " snapshot %" PRIu64 " count %" PRIu32
                          " until %" PRIu64 "\n",
                   now.launch, now.incarnation, now.signal, now.snapshot, now.count, now.until_ms);
    (void)cairn_replace_file(path, line, strlen(line), NULL); /* without it, --restarts is the limit */
    return now.count;
}

bool crash_is_own_kill(companion *c, int signal)
{
    program *const own = &c->program;

    own->has_lacked_memory =
        signal == SIGKILL && (c->is_script || c->has_task) && cairn_memory_kills_read("").count > own->memory_kills;
    own->is_kill_own = own->has_lacked_memory && crash_count(c) > 1;
    if (!own->is_kill_own) {
        return false;
    }
    CAIRN_DEBUG(DEBUG_FAILURE, "a kill for lack of memory has recurred at one place, so it is the program's own");
    own->has_lacked_memory = false;
    own->memory_kills++;
    return true;
}
