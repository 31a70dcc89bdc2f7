/* The command line of `cairn run`. */
#include "cli/cli.h"
#include "cli/run/help.h"
#include "cli/suggest.h"
#include "os/paste.h"
#include "rundir/environment.h"
#include "snapshot/interval.h"
#include "supervisor/run.h"
#include "trace/trace.h"

#include <errno.h>
#include <getopt.h>
#include <math.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A number without anything behind it, in [low, high]. */
static bool number_of(const char *text, double low, double high, double *value)
{
    char *end;

    errno = 0;
    double parsed = strtod(text, &end);
    if (end == text || *end != '\0' || errno == ERANGE || !isfinite(parsed) || parsed < low || parsed > high) {
        return false;
    }
    *value = parsed;
    return true;
}

static bool whole_of(const char *text, double low, double high, uint32_t *value)
{
    double parsed;

    if (!number_of(text, low, high, &parsed) || parsed != floor(parsed)) {
        return false;
    }
    *value = (uint32_t)parsed;
    return true;
}

/* What mpirun counts as slots: cores, not hardware threads, and only those that we may run on. */
static uint32_t physical_cores(void)
{
    cpu_set_t allowed;
    long seen[CPU_SETSIZE];
    uint32_t count = 0;

    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) {
        long online = sysconf(_SC_NPROCESSORS_ONLN);
        return online > 0 ? (uint32_t)online : 1;
    }
    for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        static const char *const names[] = {"physical_package_id", "core_id"};
        long id[2] = {0, (long)cpu};

        if (!CPU_ISSET(cpu, &allowed)) {
            continue;
        }
        for (int i = 0; i < 2; i++) {
            char path[128];
            (void)snprintf(path, sizeof path, "/sys/devices/system/cpu/cpu%zu/topology/%s", cpu, names[i]);
            FILE *file = fopen(path, "re");
            if (file != NULL) {
                if (fscanf(file, "%ld", &id[i]) != 1) {
                    id[i] = i == 0 ? 0 : (long)cpu;
                }
                fclose(file);
            }
        }
        long key = id[0] * 65536 + id[1];
        bool known = false;
        for (uint32_t i = 0; i < count; i++) {
            known = known || seen[i] == key;
        }
        if (!known) {
            seen[count++] = key;
        }
    }
    return count > 0 ? count : 1;
}

static bool parse_kills(cairn_run_options *options, const char *text)
{
    char *copy = strdup(text), *rest = NULL;
    bool good = copy != NULL;
    uint32_t before = options->kill_count;

    for (char *item = copy == NULL ? NULL : strtok_r(copy, ",", &rest); item != NULL && good;
         item = strtok_r(NULL, ",", &rest)) {
        char *at = strchr(item, '@');
        cairn_run_kill kill = {0};
        size_t length = strlen(item);

        if (at == NULL || options->kill_count == CAIRN_RUN_KILLS_MAX) {
            good = false;
            break;
        }
        *at++ = '\0';
        if (item[0] != '\0' && length > 0 && *at != '\0' && at[strlen(at) - 1] == '%') {
            kill.percent = true;
            at[strlen(at) - 1] = '\0';
        }
        good =
            whole_of(item, 0, UINT32_MAX - 1.0, &kill.process) && number_of(at, 0, kill.percent ? 100 : 1e9, &kill.at);
        if (good) {
            options->kills[options->kill_count++] = kill;
        }
    }
    free(copy);
    return good && options->kill_count > before;
}

/* Snapshots: texts that are checked here and handed to the processes as they are. */
static int parse_snapshot_option(cairn_run_options *options, int option, const char *value)
{
    cairn_intervals intervals;
    double number;
    uint32_t whole;

    switch (option) {
    case OPTION_INTERVAL:
        if (!cairn_intervals_parse(value, &intervals)) {
            return cairn_run_usage("--interval %s: seconds, auto, off, or shared=SECONDS,local=SECONDS,memory=SECONDS,"
                                   "flush=SECONDS (with local) is needed",
                                   value);
        }
        options->interval = value;
        options->in_memory = intervals.memory >= 0.0;
        options->on_hosts = intervals.local >= 0.0;
        return -1;
    case OPTION_MTBF:
        if (!number_of(value, 1e-3, 1e12, &number)) {
            return cairn_run_usage("--mtbf %s: seconds above 0 are needed", value);
        }
        options->mtbf = value;
        return -1;
    case OPTION_KEEP:
        if (!whole_of(value, 1, 1e6, &whole)) {
            return cairn_run_usage("--keep %s: a number from 1 is needed", value);
        }
        options->keep = value;
        return -1;
    case OPTION_WAIT:
        if (!number_of(value, 1e-3, 1e9, &number)) {
            return cairn_run_usage("--wait-timeout %s: seconds above 0 are needed", value);
        }
        options->wait_timeout = value;
        return -1;
    default:
        if (strcmp(value, "lamport") != 0 && strcmp(value, "vector") != 0) {
            return cairn_run_usage("--clock %s: lamport or vector is needed", value);
        }
        options->clock = value;
        return -1;
    }
}

static int parse_hostfile(const char *path)
{
    struct stat status;

    if (access(path, R_OK) != 0 || stat(path, &status) != 0) {
        return cairn_run_usage("--hostfile %s: cannot be read", path);
    }
    if (S_ISDIR(status.st_mode)) {
        return cairn_run_usage("--hostfile %s: is a folder", path);
    }
    if (!S_ISREG(status.st_mode)) {
        return -1; /* a pipe can be read once only */
    }
    char *names = cairn_run_hosts_text(path);
    bool named = names != NULL;
    free(names);
    return named ? -1 : cairn_run_usage("--hostfile %s: names no host", path);
}

static int parse_option(cairn_run_options *options, int option, const char *value)
{
    uint32_t size;

    switch (option) {
    case 'n':
        return whole_of(value, 1, 1e6, &options->count)
                   ? -1
                   : cairn_run_usage("-n %s: a number from 1 to 1000000 is needed", value);
    case OPTION_DIR:
        if (*value == '\0' || strlen(value) >= sizeof options->dir) {
            return cairn_run_usage("--dir '%s': a folder is needed", value);
        }
        (void)snprintf(options->dir, sizeof options->dir, "%s", value);
        return -1;
    case OPTION_RESTARTS:
        return whole_of(value, 0, 1e6, &options->restarts)
                   ? -1
                   : cairn_run_usage("--restarts %s: a number from 0 is needed", value);
    case OPTION_HANG:
        options->hang_given = true;
        return number_of(value, 0, 1e9, &options->hang_timeout)
                   ? -1
                   : cairn_run_usage("--hang-timeout %s: seconds are needed", value);
    case OPTION_GRACE:
        return number_of(value, 0, 1e9, &options->grace) ? -1
                                                         : cairn_run_usage("--grace %s: seconds are needed", value);
    case OPTION_HOSTFILE:
        options->hostfile = value;
        return parse_hostfile(value);
    case OPTION_KILL:
        return parse_kills(options, value)
                   ? -1
                   : cairn_run_usage("--kill %s: PROCESS@SECONDS or PROCESS@PERCENT%% is needed", value);
    case OPTION_START_OVER:
        options->start_over = true;
        return -1;
    case OPTION_OTHER_INPUT:
        options->other_input = true;
        return -1;
    case OPTION_FROM_FINISHED:
        options->from_finished = true;
        return -1;
    case OPTION_MPIRUN_ARGS:
        options->mpirun_args = value;
        return -1;
    case OPTION_QUIET:
        options->quiet = true;
        return -1;
    case OPTION_TRACE:
        options->trace = true;
        return -1;
    case OPTION_COSTS:
        options->costs = true;
        return -1;
    case OPTION_JSON:
        options->json = true;
        return -1;
    case OPTION_WATCH:
        options->watch = value;
        return strcmp(value, "deadlock") == 0 || strcmp(value, "deadlock,keys") == 0
                   ? -1
                   : cairn_run_usage("--watch %s: deadlock or deadlock,keys is needed", value);
    case OPTION_TRACE_SIZE:
        options->trace_size = value;
        return whole_of(value, 1, TRACE_MIB_MAX, &size)
                   ? -1
                   : cairn_run_usage("--trace-size %s: a number of MiB from 1 is needed", value);
    case OPTION_SURVIVE:
        options->survive = true;
        return -1;
    case OPTION_SPARES:
        options->in_place = true;
        return whole_of(value, 0, 1e4, &options->spares)
                   ? -1
                   : cairn_run_usage("--spares %s: a number from 0 to 10000 is needed", value);
    case OPTION_LOCAL:
        options->local = value;
        return value[0] == '/' && strlen(value) < 3000 ? -1
                                                       : cairn_run_usage("--local %s: a whole path is needed", value);
    case OPTION_COPIES:
        options->copies = value;
        return strcmp(value, "none") == 0 || cairn_copies_kind(value, &size)
                   ? -1
                   : cairn_run_usage("--copies %s: partner, xor, xor=G (2 to 16) or none is needed", value);
    case OPTION_MPI:
        options->mpi = strcmp(value, "yes") == 0    ? CAIRN_RUN_MPI_YES
                       : strcmp(value, "no") == 0   ? CAIRN_RUN_MPI_NO
                       : strcmp(value, "auto") == 0 ? CAIRN_RUN_MPI_AUTO
                                                    : CAIRN_RUN_MPI_ASKED;
        return options->mpi != CAIRN_RUN_MPI_ASKED ? -1 : cairn_run_usage("--mpi %s: yes, no or auto is needed", value);
    case OPTION_RESUME_WITH:
        free(options->resume);
        options->resume = cairn_cli_words(value);
        return options->resume != NULL ? -1 : cairn_run_usage("--resume-with %s: a quote is not closed", value);
    case OPTION_LAUNCHER:
        options->srun = strcmp(value, "srun") == 0;
        return options->srun || strcmp(value, "mpirun") == 0
                   ? -1
                   : cairn_run_usage("--launcher %s: mpirun or srun is needed", value);
    case OPTION_SRUN_ARGS:
        options->srun_args = value;
        return -1;
    case OPTION_OBEY_STOP:
        options->obey_stop = true;
        return -1;
    case OPTION_TAKE_OVER:
        return number_of(value, 0, 1e9, &options->take_over)
                   ? -1
                   : cairn_run_usage("--take-over %s: seconds are needed", value);
    case OPTION_UNLESS_DONE:
        return number_of(value, 0, 1e12, &options->unless_done)
                   ? -1
                   : cairn_run_usage("--unless-done %s: seconds since 1970 are needed", value);
    default:
        return parse_snapshot_option(options, option, value);
    }
}

static bool has_colon(char *const *arguments)
{
    while (arguments != NULL && *arguments != NULL && strcmp(*arguments, ":") != 0) {
        arguments++;
    }
    return arguments != NULL && *arguments != NULL;
}

/* The default DIR is named after the job, and all paths are absolute: other hosts start elsewhere. */
static int settle_dir(cairn_run_options *options)
{
    char cwd[PATH_MAX], given[PATH_MAX];
    const char *slash = strrchr(options->job[0], '/');
    int length;

    (void)snprintf(given, sizeof given, "%s", options->dir);
    if (given[0] == '\0') {
        (void)snprintf(given, sizeof given, "cairn-%s", slash == NULL ? options->job[0] : slash + 1);
    }
    if (given[0] == '/') {
        length = snprintf(options->dir, sizeof options->dir, "%s", given);
    } else if (getcwd(cwd, sizeof cwd) != NULL) {
        length = snprintf(options->dir, sizeof options->dir, "%s/%s", cwd, given);
    } else {
        length = -1;
    }
    /* Names of parts and temporary files come behind it. */
    if (length < 0 || (size_t)length > sizeof options->dir - 128) {
        return cairn_run_usage("--dir %s: the path is too long", given);
    }
    return -1;
}

/* Options of mpirun that people know by heart. */
static bool is_mpirun_option(const char *word)
{
    static const char *const names[] = {"H",
                                        "host",
                                        "machinefile",
                                        "mca",
                                        "omca",
                                        "prtemca",
                                        "x",
                                        "bind-to",
                                        "map-by",
                                        "rank-by",
                                        "npernode",
                                        "N",
                                        "oversubscribe",
                                        "nooversubscribe",
                                        "wdir",
                                        "wd",
                                        "rankfile",
                                        "cpu-set",
                                        "cpu-list",
                                        "output",
                                        "tag-output",
                                        "stdin",
                                        "prefix",
                                        "timeout",
                                        "report-bindings",
                                        "display-map",
                                        "allow-run-as-root",
                                        "use-hwthread-cpus",
                                        "bynode",
                                        "byslot",
                                        "bycore"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(word + strspn(word, "-"), names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static int wrong_option(const struct option *options, int got, char *const *argv)
{
    const char *word = argv[optind - 1];

    if (got == '?' && is_mpirun_option(word)) {
        return cairn_run_usage("%s: an option of mpirun's: put it, with its value, into --mpirun-args '...'", word);
    }
    if (got == ':' && strncmp(word, "-n", 2) == 0) {
        return cairn_run_usage("%s: how many processes?", word);
    }
    return got == '?' && word[0] == '-' && word[1] != '-' ? cairn_cli_no_such_option("run", options, word)
                                                          : cairn_cli_option_error("run", options, got, argv);
}

/* As mpirun takes it, "-np 4" and "-np4"; getopt_long would read it as "-n p". And any other "-word" is no bundle of
 * letters: "-host" would be taken for -h. 0: it is for getopt_long. */
static int next_word(int argc, char *const *argv)
{
    const char *word = optind < argc ? argv[optind] : "";
    const char *value = word + 3;

    if (word[0] != '-' || word[1] == '-' || word[1] == '\0' || word[2] == '\0' ||
        (word[1] == 'n' && strncmp(word, "-np", 3) != 0)) {
        return 0;
    }
    optind++;
    if (strncmp(word, "-np", 3) != 0) {
        return '?';
    }
    value += *value == '=';
    if (*value == '\0') {
        if (optind == argc) {
            return ':';
        }
        value = argv[optind++];
    }
    optarg = (char *)(uintptr_t)value; /* as getopt_long has it; nobody writes into it */
    return 'n';
}

/* What was understood is also in the command that goes on, but for what must not happen twice. */
static void add_again(cairn_run_options *options, size_t *count, char **argv, int from)
{
    for (int i = from; i < optind; i++) {
        options->again[(*count)++] = argv[i];
    }
}

/* -1: go on; otherwise the exit code. */
static int parse_options(cairn_run_options *options, int argc, char **argv)
{
    static char end[] = "--";
    size_t again = 0;
    cairn_getopt takes;
    int code = -1;

    cairn_usage_getopt(&takes, &cairn_run_takes, "+:");
    optind = 1;
    opterr = 0;
    while (code < 0) {
        int from = optind;
        int option = next_word(argc, argv);

        option = option != 0 ? option : getopt_long(argc, argv, takes.letters, takes.options, NULL);
        if (option == -1) {
            break;
        }
        if (option == 'h') {
            return cairn_usage_help(&cairn_run_takes, optarg);
        }
        if (option == '?' || option == ':') {
            return wrong_option(takes.options, option, argv);
        }
        code = parse_option(options, option, optarg);
        if (option != OPTION_START_OVER && option != OPTION_KILL && option != OPTION_OTHER_INPUT &&
            option != OPTION_FROM_FINISHED) {
            add_again(options, &again, argv, from);
        }
    }
    options->again[again++] = end;
    for (int i = optind; i < argc; i++) {
        options->again[again++] = argv[i];
    }
    return code;
}

int cairn_run_parse(cairn_run_options *options, int argc, char **argv)
{
    int code;

    memset(options, 0, sizeof *options);
    options->cores = physical_cores();
    options->restarts = 10;
    options->hang_timeout = 600;
    options->grace = 30;
    options->unless_done = -1;
    options->again = calloc((size_t)argc + 4, sizeof *options->again);
    if (options->again == NULL) {
        return cairn_run_usage("%s", "out of memory");
    }
    code = parse_options(options, argc, argv);
    if (code >= 0) {
        return code;
    }
    options->job = argv + optind;
    options->job_count = argc - optind;
    if (options->job_count == 0) {
        return cairn_run_usage("which job? %s run [OPTIONS] -- JOB [ARGS]", cairn_cli_self());
    }
    if (has_colon(options->job) || has_colon(options->resume)) {
        return cairn_run_usage("%s",
                               "the job has an argument ':', which mpirun takes for the start of another program");
    }
    if (options->json && !options->costs) {
        return cairn_run_usage("%s", "--json is for --costs");
    }
    if (options->trace_size != NULL && !options->trace && getenv(CAIRN_ENV_TRACE) == NULL) {
        return cairn_run_usage("%s", "--trace-size is for --trace");
    }
    if (options->srun ? options->mpirun_args != NULL : options->srun_args != NULL) {
        return cairn_run_usage("%s", options->srun ? "--mpirun-args is for --launcher mpirun"
                                                   : "--srun-args is for --launcher srun");
    }
    if (options->survive && options->in_place) {
        return cairn_run_usage("%s", "--survive and --spares are two ways to go on: choose one");
    }
    if (options->srun && options->in_place) {
        return cairn_run_usage("%s",
                               "--spares needs --launcher mpirun: when a process dies under srun, Slurm's PMIx ends "
                               "all others of the step; without --spares the job is launched anew");
    }
    code = cairn_run_slurm_settle(options);
    if (code >= 0) {
        return code;
    }
    if (options->count == 0) {
        options->count = options->cores;
    }
    if (options->copies != NULL && strcmp(options->copies, "none") != 0 && (!options->in_place || options->count < 2)) {
        return cairn_run_usage("--copies %s: recovery in place is needed (--spares), and two processes",
                               options->copies);
    }
    if (options->on_hosts != (options->local != NULL)) {
        return cairn_run_usage("%s", "--local FOLDER and --interval local=SECONDS go together");
    }
    if (options->in_memory && (options->copies == NULL || strcmp(options->copies, "none") == 0)) {
        return cairn_run_usage("--interval %s: snapshots in memory need --copies partner or xor", options->interval);
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        if (options->kills[i].process >= options->count) {
            char text[64];
            (void)snprintf(text, sizeof text, "process %u, but processes are 0..%u", options->kills[i].process,
                           options->count - 1);
            return cairn_run_usage("--kill: %s", text);
        }
    }
    return settle_dir(options);
}
