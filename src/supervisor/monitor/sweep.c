/* Finds and signals the processes of a run on this host. Nothing of a failed launch may live on: a
 * rank that has lost its mpirun would keep writing into DIR beside the next launch.
 *
 * A process belongs to the run if its environment says so (CAIRN_RUN holds the run's id, 64 random
 * bits), which also finds what the ranks have started themselves. Its handle is opened before the
 * environment is read, so a pid that is reused in between is never hit. On other hosts mpirun's
 * daemons end their ranks when mpirun is lost. */
#include "os/pid_handle.h"
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define RANK_ENTRY    "OMPI_COMM_WORLD_RANK="
#define SWEEP_SECONDS 10.0 /* a process in the middle of a disk write takes its time to die */
#define SWEEP_ROUNDS  5
#define POLL_MS       2

/* One pass over /proc. Only one handle is open at a time, however many ranks the host has. */
typedef struct search {
    DIR *proc;
    char entry[64];
    bool ranks_only; /* what the launcher has started as a rank, and its children */
    cairn_pid_handle found;
} search;

static search search_begin(const char *run_id, bool ranks_only)
{
    search s = {.proc = opendir("/proc"), .ranks_only = ranks_only, .found = {.fd = -1}};

    (void)snprintf(s.entry, sizeof s.entry, "%s=%s", CAIRN_ENV_RUN, run_id);
    return s;
}

static bool matches(const search *s, int pid)
{
    return cairn_run_has_entry(pid, s->entry) && (!s->ranks_only || cairn_run_has_entry(pid, RANK_ENTRY));
}

/* Sets s->found to the next process. Returns false at the end, where the search is freed. */
static bool search_next(search *s)
{
    const struct dirent *item;

    cairn_pid_close(&s->found);
    if (s->proc == NULL) {
        return false;
    }
    while ((item = readdir(s->proc)) != NULL) {
        char *end;
        const long pid = strtol(item->d_name, &end, 10);

        if (*end != '\0' || pid <= 1 || pid == getpid() || !matches(s, (int)pid) || !cairn_pid_open(&s->found, pid)) {
            continue;
        }
        if (matches(s, (int)pid)) {
            return true;
        }
        cairn_pid_close(&s->found);
    }
    (void)closedir(s->proc);
    s->proc = NULL;
    return false;
}

static unsigned signal_all(const char *run_id, bool ranks_only, int number)
{
    unsigned count = 0;

    for (search s = search_begin(run_id, ranks_only); search_next(&s); count++) {
        (void)cairn_pid_signal(&s.found, number);
    }
    return count;
}

bool cairn_run_lives_here(const char *run_id)
{
    return signal_all(run_id, false, 0) > 0;
}

/* Kills all, then waits for all: a dying process has no environment to be found by again. */
static unsigned kill_and_wait(const char *run_id, double deadline)
{
    static cairn_pid_handle killed[4096];
    unsigned count = 0;

    for (search s = search_begin(run_id, false); search_next(&s);) {
        (void)cairn_pid_signal(&s.found, SIGKILL);
        if (count < sizeof killed / sizeof killed[0]) {
            killed[count] = s.found;
            killed[count++].fd = -1;
        }
    }
    for (unsigned i = 0; i < count; i++) {
        while (!cairn_pid_has_ended(&killed[i]) && cairn_run_now() < deadline) {
            (void)poll(NULL, 0, POLL_MS);
        }
    }
    return count;
}

unsigned cairn_run_sweep(const char *run_id)
{
    const double deadline = cairn_run_now() + SWEEP_SECONDS;
    unsigned total = 0;
    unsigned count = 1;

    /* Repeated until nothing is found: a process may have forked during the search. */
    for (int round = 0; round < SWEEP_ROUNDS && count > 0 && cairn_run_now() < deadline; round++) {
        count = kill_and_wait(run_id, deadline);
        total += count;
    }
    return total;
}

unsigned cairn_run_signal_ranks(const char *run_id, int number)
{
    return signal_all(run_id, true, number);
}

bool cairn_run_ranks_catch(const char *run_id, int number)
{
    bool any = false;
    bool all = true;

    for (search s = search_begin(run_id, true); search_next(&s); any = true) {
        all = all && cairn_run_catches(s.found.pid, number);
    }
    return any && all;
}

void cairn_run_end_late_ranks(const char *run_id)
{
    for (search s = search_begin(run_id, true); search_next(&s);) {
        if (cairn_run_uses_cairn(s.found.pid)) {
            (void)cairn_pid_signal(&s.found, SIGKILL);
        } else if (!cairn_run_catches(s.found.pid, SIGTERM)) {
            (void)cairn_pid_signal(&s.found, SIGTERM);
        }
    }
}
