/* A crash may come from a failing host, so the first one is treated as a death. A crash of the
 * program's own comes again after the rollback, at about the same age. So a second crash with the
 * same signal ends the run, unless a snapshot was committed in between that is well past the first.
 * The ranks may differ: where all crash, any may be first.
 *
 * RUNDIR_CRASH holds the last one, as a line:
 *   cairn-crash 1 launch L incarnation I signal S until MILLISECONDS */
#include "companion/companion.h"

#include "base/parse.h"
#include "os/durable.h"
#include "os/file.h"
#include "rundir/paths.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

#define LINE_BYTES 128
#define PREFIX     "cairn-crash 1 launch "
#define MARGIN_MS  2000

typedef struct crash {
    uint32_t launch, incarnation;
    uint32_t signal;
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
           cairn_take_u32(&at, &out->signal) && cairn_take_text(&at, " until ") &&
           cairn_take_u64(&at, &out->until_ms) && *at == '\0';
}

bool crash_repeats(const companion *c)
{
    const cairn_process *const p = c->process;
    const uint64_t age = (uint64_t)(1e3 * (cairn_monotonic() - c->program.born_at));
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    crash last;

    (void)cairn_rundir_of_run(path, p->dir, p->run, RUNDIR_CRASH, NULL);
    if (read_crash(path, &last) && last.signal == (uint32_t)c->program.signal && c->committed_age_ms <= last.until_ms) {
        return last.launch != p->launch || last.incarnation != c->incarnation;
    }
    /* The way from the snapshot to the crash may take twice as long the next time. */
    const uint64_t until = age + (age > c->committed_age_ms ? age - c->committed_age_ms : 0) + MARGIN_MS;
    (void)snprintf(line, sizeof line, PREFIX "%" PRIu32 " incarnation %" PRIu32 " signal %d until %" PRIu64 "\n",
                   p->launch, c->incarnation, c->program.signal, until);
    (void)cairn_replace_file(path, line, strlen(line), NULL); /* without it, --restarts is the limit */
    return false;
}
