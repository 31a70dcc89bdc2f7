/* `cairn slurm-job`: what runs inside the jobs of `cairn sbatch` and of slurm/cairn.sh. Queued jobs
 * of an earlier release call it too, so its arguments must keep their meaning. */
#include "command/cli/cli.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/job/guard.h"
#include "command/cli/sbatch/job/job.h"
#include "command/cli/sbatch/script/wait.h"
#include "command/cli/sbatch/stand_in.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <stdio.h>

static int run(char *const *words)
{
    return job_run(words[0]);
}

static int gate(char *const *words)
{
    return chain_gate(words[0], words[1]);
}

static int note_end(char *const *words)
{
    return script_wait_note_end(words[0], words[1]);
}

/* DIR: the job's id now leads to it. */
static int add_to_index(char *const *words)
{
    char root[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];

    if (index_root(root) && cairn_path_absolute(dir, words[0], NULL) == CAIRN_OK) {
        index_add(root, cairn_scheduler_this_start().id, dir);
    }
    return CAIRN_EXIT_OK;
}

/* LOG PERIOD: keeps the guard running until this process is killed. */
static int watch(char *const *words)
{
    guard_keep(words[0], "", words[1]);
    return CAIRN_EXIT_OK;
}

static cairn_scheduler_fate requeue_when_back(const cairn_scheduler_start *start)
{
    const double since = cairn_monotonic();
    cairn_scheduler_fate fate = cairn_scheduler_requeue(start, false);

    while (fate == FATE_SILENT && cairn_scheduler_pause(since)) {
        fate = cairn_scheduler_requeue(start, false);
    }
    return fate;
}

/* WHY MOST AGAIN: requeues the job unless Slurm has taken it, or it was restarted MOST times. AGAIN
 * is the command that resumes it. Returns the exit status of the batch script. */
static int requeue(char *const *words)
{
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    const uint64_t most = cairn_leading_u64(words[1], 0);
    cairn_scheduler_job job;
    const cairn_scheduler_fate fate = cairn_scheduler_fate_of(&start, &job);

    if (fate == FATE_REQUEUED || fate == FATE_CANCELLED) {
        slurm_log(NULL, start.id, "%s; Slurm has taken the job already (%s, restart %" PRIu64 "): nothing to do here",
                  words[0], job.state, job.restarts);
        if (fate == FATE_CANCELLED) {
            slurm_log(NULL, start.id, "if it does not start again: %s resumes it", words[2]);
        }
        return CAIRN_EXIT_OK;
    }
    if (start.restarts >= most) {
        slurm_log(NULL, start.id,
                  "%s; not requeued: it was restarted %" PRIu64 " times, and CAIRN_REQUEUES is %" PRIu64, words[0],
                  start.restarts, most);
        slurm_log(NULL, start.id, "%s resumes it", words[2]);
        return CAIRN_EXIT_GAVE_UP;
    }
    slurm_log(NULL, start.id, "%s; requeueing, restart %" PRIu64 " of at most %" PRIu64, words[0], start.restarts + 1,
              most);
    if (requeue_when_back(&start) == FATE_REQUEUED) {
        return CAIRN_EXIT_OK;
    }
    slurm_log(NULL, start.id, "it could not be requeued: %s resumes it", words[2]);
    return CAIRN_EXIT_AGAIN;
}

int cairn_cli_slurm_job(int argc, char **argv)
{
    static const struct {
        const char *name;
        int count;
        int (*run)(char *const *words);
    } verbs[] = {{"run", 1, run},
                 {"gate", 2, gate},
                 {"guard", GUARD_WORDS, guard_watch},
                 {"watch", 2, watch},
                 {"requeue", 3, requeue},
                 {"release", GUARD_WORDS, guard_release},
                 {"index", 1, add_to_index},
                 {"note-end", 2, note_end}};

    stand_in_enter_job();
    for (size_t i = 0; i < CAIRN_COUNT_OF(verbs); i++) {
        if (argc == 2 + verbs[i].count && strcmp(argv[1], verbs[i].name) == 0) {
            return verbs[i].run(argv + 2);
        }
    }
    fprintf(stderr, "cairn: slurm-job: only the jobs of `cairn sbatch` call this command\n");
    return CAIRN_EXIT_USAGE;
}
