/* The lines of output, and the watchdog.
 *
 * A line begins with the seed, and goes on with "ok DIGEST", "hangs: ..." or "wrong: ...". The
 * watchdog only ends what hangs. It is an alarm, so the program needs no thread for it. Its line is
 * composed beforehand, since a signal handler may call few functions. */
#include "progress.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TEXT_MAX = 600, LINE_BYTES = TEXT_MAX + 200, LAST_WORDS_MS = 300 };

static int seed;
static char description[TEXT_MAX];
static char hang_line[LINE_BYTES];
static char stage_prefix[64];
static _Atomic(const char *) current_stage = "";

/* One call writes the whole line, so that the lines of several ranks do not mix. */
static void write_line(int fd, const char *line)
{
    if (write(fd, line, strlen(line)) < 0) {
        _exit(1);
    }
}

static void on_alarm(int number)
{
    char line[LINE_BYTES];

    (void)number;
    stpcpy(stpcpy(stpcpy(line, stage_prefix), current_stage), "\n");
    write_line(STDERR_FILENO, line);
    verdict_hangs();
    /* The first exit ends the job, and the other ranks have yet to say where they are. */
    (void)poll(NULL, 0, LAST_WORDS_MS);
    _exit(1);
}

/* Begins a scenario, which may take so long. */
void verdict_watch(const scenario *s, int seconds)
{
    const struct sigaction action = {.sa_handler = on_alarm};

    (void)alarm((unsigned)seconds);
    seed = s->seed;
    scenario_describe(s, description, sizeof description);
    (void)snprintf(hang_line, sizeof hang_line, "%d hangs: %s\n", seed, description);
    (void)snprintf(stage_prefix, sizeof stage_prefix, "seed %d: rank %d ", seed, world_rank);
    (void)sigaction(SIGALRM, &action, NULL);
}

/* Notes what this rank does now, for the watchdog's message. */
void verdict_stage(const char *stage)
{
    current_stage = stage;
}

void verdict_ok(uint64_t digest)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof line, "%d ok %016llx\n", seed, (unsigned long long)digest);
    write_line(STDOUT_FILENO, line);
}

void verdict_hangs(void)
{
    write_line(STDOUT_FILENO, hang_line);
}

/* It does not call MPI_Abort, since some data can be checked only after MPI_Finalize. */
void require(bool holds, const char *what)
{
    char line[LINE_BYTES];

    if (holds) {
        return;
    }
    (void)snprintf(line, sizeof line, "%d wrong: on rank %d, %s: %s\n", seed, world_rank, what, description);
    write_line(STDOUT_FILENO, line);
    _exit(1);
}
