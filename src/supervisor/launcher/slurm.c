/* In a Slurm allocation: which hosts and how many processes, which of the hosts Slurm calls dead,
 * whether srun can start the job. Environment: SLURM_JOB_ID, SLURM_JOB_NODELIST,
 * SLURM_TASKS_PER_NODE, SLURM_NTASKS. */
#include "os/durable.h"
#include "supervisor/run.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ASK "timeout 8 " /* slurmctld may be down, and its clients patient */

int cairn_run_slurm_settle(cairn_run_options *options)
{
    const char *list = getenv("SLURM_JOB_NODELIST"), *tasks = getenv("SLURM_TASKS_PER_NODE");
    const char *count = getenv("SLURM_NTASKS");
    bool inside = getenv("SLURM_JOB_ID") != NULL && list != NULL;
    uint64_t total = 0;
    cairn_error error = {0};

    if (options->srun && !inside) {
        return cairn_run_usage("--launcher srun: %s", "not in a Slurm allocation (SLURM_JOB_ID is not set)");
    }
    if (options->srun && options->survive) {
        return cairn_run_usage("--launcher srun: %s", "--survive needs mpirun: srun ends all when one process dies");
    }
    if (options->srun && options->hostfile != NULL) {
        return cairn_run_usage("--launcher srun: %s", "the hosts are the allocation's: not with --hostfile");
    }
    if (!inside || options->hostfile != NULL) {
        return -1;
    }
    if (cairn_nodelist_parse(&options->nodes, list, &error) != CAIRN_OK) {
        return cairn_run_usage("SLURM_JOB_NODELIST: %s", error.text);
    }
    options->tasks = calloc(options->nodes.count, sizeof *options->tasks);
    if (options->tasks == NULL) {
        return cairn_run_usage("%s", "out of memory");
    }
    if (tasks != NULL && cairn_tasks_parse(options->tasks, options->nodes.count, tasks, &error) != CAIRN_OK) {
        return cairn_run_usage("SLURM_TASKS_PER_NODE: %s", error.text);
    }
    for (uint32_t i = 0; i < options->nodes.count; i++) {
        options->tasks[i] = options->tasks[i] > 0 ? options->tasks[i] : 1;
        total += options->tasks[i];
    }
    if (options->count == 0) {
        unsigned long wanted = count != NULL ? strtoul(count, NULL, 10) : 0;
        options->count = (uint32_t)(wanted > 0 && wanted < UINT32_MAX ? wanted : total);
    }
    return -1;
}

cairn_status cairn_run_slurm_hosts(cairn_run *run, cairn_error *error)
{
    cairn_run_options *options = &run->options;

    if (options->nodes.count == 0) {
        return CAIRN_OK;
    }
    if (!cairn_run_path(run, options->allocation, sizeof options->allocation, "log/hosts")) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: the path is too long", options->dir);
    }
    FILE *file = fopen(options->allocation, "we");
    if (file == NULL) {
        return cairn_fail_errno(error, errno, options->allocation, "cannot be written");
    }
    fprintf(file, "# the allocation of Slurm job %s\n", getenv("SLURM_JOB_ID"));
    for (uint32_t i = 0; i < options->nodes.count; i++) {
        fprintf(file, "%s slots=%u\n", options->nodes.names[i], options->tasks[i]);
    }
    if (fclose(file) != 0) {
        return cairn_fail_errno(error, errno, options->allocation, "cannot be written");
    }
    options->hostfile = options->allocation;
    return CAIRN_OK;
}

bool cairn_run_slurm_can_srun(char *text, size_t bytes)
{
    char line[256];
    bool found = false;
    FILE *output = popen(ASK "srun --mpi=list 2>&1", "re");

    while (output != NULL && fgets(line, sizeof line, output) != NULL) {
        found = found || cairn_run_slurm_read_pmix(line);
    }
    if (output != NULL) {
        (void)pclose(output);
    }
    (void)snprintf(
        text, bytes,
        "srun has no PMIx here (srun --mpi=list), without which the processes of an Open MPI job do not find "
        "each other: use --launcher mpirun");
    return found;
}

bool cairn_run_slurm_can_hold(const cairn_run *run)
{
    /* GNU env since coreutils 8.31. */
    return run->options.nodes.count > 0 && !run->options.srun &&
           system("env --block-signal=TERM true 2>/dev/null") == 0;
}

/* How Slurm's commands are to call this job. The last task of an array has the array's own number
 * as its SLURM_JOB_ID, which would mean all of its tasks. false: not in a job. */
static bool name_job(char *name, size_t bytes)
{
    const char *array = getenv("SLURM_ARRAY_JOB_ID"), *task = getenv("SLURM_ARRAY_TASK_ID");
    const char *id = getenv("SLURM_JOB_ID");
    bool of_array = array != NULL && task != NULL;
    int length = of_array ? snprintf(name, bytes, "%s_%s", array, task) : snprintf(name, bytes, "%s", id ? id : "");

    return length > 0 && (size_t)length < bytes && name[strspn(name, "0123456789_")] == '\0';
}

/* Mark the hosts of the allocation that are in this list, which is in the same order as a rule. */
static void mark(const cairn_nodelist *nodes, const cairn_nodelist *listed, bool *left)
{
    uint32_t at = 0;

    for (uint32_t i = 0; i < listed->count; i++) {
        for (uint32_t tried = 0; tried < nodes->count; tried++, at = (at + 1) % nodes->count) {
            if (strcmp(nodes->names[at], listed->names[i]) == 0) {
                left[at] = true;
                break;
            }
        }
    }
}

/* Which hosts the allocation still has. With --no-kill Slurm takes those away that are down, and
 * never gives them back to the job, even if they come back. false: Slurm does not say. */
static bool ask_allocation(const cairn_run_options *options, bool *left)
{
    char name[64], command[160], *line = NULL;
    size_t room = 0;
    bool told = false;
    cairn_nodelist listed;

    if (!name_job(name, sizeof name)) {
        return false;
    }
    (void)snprintf(command, sizeof command, ASK "squeue --noheader --jobs=%s --format=%%N 2>/dev/null", name);
    FILE *output = popen(command, "re");
    /* A line for each component of a heterogeneous job. */
    while (output != NULL && getline(&line, &room, output) > 0) {
        line[strcspn(line, " \r\n")] = '\0';
        if (cairn_nodelist_parse(&listed, line, NULL) == CAIRN_OK) {
            mark(&options->nodes, &listed, left);
            cairn_nodelist_free(&listed);
            told = true;
        }
    }
    free(line);
    return output != NULL && pclose(output) == 0 && told;
}

/* Take away what Slurm has taken away. false: Slurm does not answer. */
static bool look_for_removed(cairn_run *run)
{
    const cairn_nodelist *nodes = &run->options.nodes;
    bool *left = calloc(nodes->count, sizeof *left);
    bool told = left != NULL && ask_allocation(&run->options, left);

    if (told) {
        for (uint32_t i = 0; i < nodes->count; i++) {
            if (!left[i] && !cairn_run_hosts_is_lost(run, nodes->names[i])) {
                cairn_run_say(run, "host %s is not in the allocation any more, says Slurm", nodes->names[i]);
                cairn_run_hosts_lose(run, nodes->names[i]);
            }
        }
    }
    free(left);
    return told;
}

/* Hosts that do not answer. Slurm takes them away only when it has waited for them for long (SlurmdTimeout). */
static void look_for_silent(cairn_run *run)
{
    const char *list = getenv("SLURM_JOB_NODELIST");
    char line[256], command[64 + 32768], name[CAIRN_NODE_NAME_BYTES], state[64];

    /* It was parsed, so that no shell finds anything in it. */
    if (list == NULL ||
        snprintf(command, sizeof command, ASK "sinfo --noheader --Node --format='%%N %%T' --nodes='%s' 2>/dev/null",
                 list) >= (int)sizeof command) {
        return;
    }
    FILE *output = popen(command, "re");
    while (output != NULL && fgets(line, sizeof line, output) != NULL) {
        if (cairn_run_slurm_read_dead(line, name, state) && !cairn_run_hosts_is_lost(run, name)) {
            cairn_run_say(run, "host %s is %s, says Slurm", name, state);
            cairn_run_hosts_lose(run, name);
        }
    }
    if (output != NULL) {
        (void)pclose(output);
    }
}

uint32_t cairn_run_slurm_look(cairn_run *run)
{
    uint32_t before = run->hosts.lost_count;

    if (run->options.nodes.count > 0 && look_for_removed(run)) {
        look_for_silent(run);
    }
    return run->hosts.lost_count - before;
}

void cairn_run_slurm_environment(const cairn_run *run)
{
    if (run->options.nodes.count == 0) {
        return;
    }
    /* Slurm keeps the step of the launch before until a host that was lost has answered: it must not be waited for. */
    (void)setenv("SLURM_OVERLAP", "1", 0);
    /* sbatch --export=NONE holds for every srun below it, too, and then mpirun's daemons find no mpirun. */
    (void)setenv("SLURM_EXPORT_ENV", "ALL", 1);
    /* Otherwise Slurm ends mpirun's daemons on all hosts when one host is lost, and mpirun cannot
     * tell which it was. srun's own processes are to end all at once. */
    if (run->options.srun) {
        (void)unsetenv("SLURM_NO_KILL");
    } else {
        (void)setenv("SLURM_NO_KILL", "set", 1);
    }
}

void cairn_run_slurm_tell(const char *text)
{
    static const char script[] = "exec >/dev/null 2>&1; "
                                 "said=$(" ASK "squeue --noheader --jobs=\"$1\" --format=%k) || exit; "
                                 "case $said in '' | '(null)' | 'cairn: '*) "
                                 "exec " ASK "scontrol update JobId=\"$1\" Comment=\"cairn: $2\" ;; esac";
    char name[64], shell[] = "sh", option[] = "-c", command[sizeof script], told[200];
    char *arguments[] = {shell, option, command, shell, name, told, NULL};
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t child;

    if (!name_job(name, sizeof name) || posix_spawnattr_init(&attributes) != 0) {
        return;
    }
    memcpy(command, script, sizeof script);
    (void)snprintf(told, sizeof told, "%s", text);
    (void)sigemptyset(&none);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    (void)posix_spawnp(&child, shell, NULL, &attributes, arguments, environ); /* it is waited for with all children */
    (void)posix_spawnattr_destroy(&attributes);
}
