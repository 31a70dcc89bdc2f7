/* cairn lab partition: partitions a job's network, lets clients write and read on each side, heals it,
 * and reports what worked, what was lost, and whether the replicas have converged. */
#include "extras/tables/cli/lab/lab.h"

#include "command/cli/common.h"
#include "command/cli/options.h"
#include "extras/tables/cli/commands.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <sys/mman.h>

#define SECONDS  10
#define LONGER   60 /* seconds by which a partition may be extended, until the majority has written */
#define KEYS_MAX 1000000

static const cairn_usage_row rows[] = {
    USAGE_HEADING("Commands"),
    USAGE_COMMAND("partition", "SIDES",
                  "split the job into SIDES: 3|2 separates ranks 0 to 2 from ranks 3 and 4; 2|2|1 makes three sides; "
                  "with 3>2 packets pass only from the first side to the second"),
    USAGE_HEADING("Options"),
    USAGE_OPTION("for", 0, 'f', "TIME", USAGE_TEXT, "duration of the partition (default " USAGE_NUMBER(SECONDS) ")"),
    USAGE_UNSIGNED("keys", 0, lab_plan, keys, "COUNT", 1, KEYS_MAX,
                   "on each side, also write COUNT keys to the table \"lazy, any\""),
    USAGE_BOOL("json", 'j', lab_plan, json, "print the results as JSON"),
    USAGE_HELP('h'),
    USAGE_HEADING("Options for a job that is already running"),
    USAGE_STRING("dir", 0, lab_plan, dir, "DIR", USAGE_DIRECTORY, "the job's directory"),
    USAGE_STRING("cut", 0, lab_plan, cut, "COMMAND", USAGE_TEXT, "a shell command that partitions its hosts"),
    USAGE_STRING("heal", 0, lab_plan, heal, "COMMAND", USAGE_TEXT,
                 "a shell command that reconnects them; it is also run after SIGINT and SIGTERM"),
    USAGE_OPTION("via", 0, 'v', "COMMAND", USAGE_TEXT,
                 "run a side's clients through COMMAND, such as \"ssh node1\"; give it once for each side, in order"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "every replication mode has met its guarantee"},
    {CAIRN_EXIT_FAILURE, "a guarantee was violated, or the experiment failed"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_CANNOT_WRITE, "hosts cannot be simulated here: that needs root and network namespaces"},
    {CAIRN_EXIT_AGAIN, "the majority did not get to write: the partition was too short, or the hosts too busy"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn lab partition '3|2' --for 10", "Simulate five hosts, and separate three from two for 10 seconds:"},
    {"cairn lab partition '1|2' --dir DIR --cut ./isolate --heal ./reconnect",
     "Do the same to a running job of three ranks, with scripts of your own:"},
    {NULL, NULL},
};

const cairn_usage cairn_lab_usage = {
    .name = "lab",
    .summary = "partition a job's network, and see what still works",
    .synopsis = "cairn lab partition SIDES [OPTIONS]",
    .about = "Partition the network while clients on each side write and read the job's store and a table of each "
             "replication mode. Then heal it, and compare all replicas. Without --dir the hosts are network "
             "namespaces on this machine, with a job of their own, and are removed afterwards.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_NOTHING,
    .examples = examples,
    .see = "cairn-kv cairn-run",
};

static volatile sig_atomic_t interrupted;

static void interrupt(int number)
{
    interrupted = number;
}

/* Only simulated hosts stay partitioned for longer than was requested. */
static void wait_out_partition(const lab_plan *plan, lab_result *result)
{
    while (cairn_monotonic() < result->cut_at + plan->seconds && interrupted == 0) {
        cairn_sleep(0.02);
    }
    result->seconds = plan->seconds;
    if (plan->cut != NULL || lab_stalled(plan, result) == LAB_TABLES) {
        return;
    }
    fprintf(stderr, "cairn: lab: the partition continues until the majority has written, for at most %d s more\n",
            LONGER);
    while (lab_stalled(plan, result) != LAB_TABLES && result->seconds < plan->seconds + LONGER && interrupted == 0) {
        cairn_sleep(0.02);
        result->seconds = cairn_monotonic() - result->cut_at;
    }
}

/* Partitions, runs the clients, heals, and evaluates. */
static int drill(lab_plan *plan)
{
    lab_result *result = mmap(NULL, sizeof *result, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    if (result == MAP_FAILED || !lab_prepare(plan)) {
        return CAIRN_EXIT_FAILURE;
    }
    fprintf(stderr, "cairn: lab: partitioned for %g s\n", plan->seconds);
    bool ran = lab_cut(plan);

    result->cut_at = cairn_monotonic();
    if (!ran) {
        fprintf(stderr, "cairn: lab: cannot partition the network\n");
    } else if ((ran = lab_start_clients(plan, result))) {
        wait_out_partition(plan, result);
    }
    atomic_store(&result->stop, true);
    const bool healed = lab_heal(plan);

    if (!healed) {
        fprintf(stderr, "cairn: lab: cannot heal the network\n");
    } else if (ran && interrupted == 0) { /* at once, while clients may still wait for responses */
        fprintf(stderr, "cairn: lab: healed\n");
        lab_await_convergence(plan, cairn_monotonic(), result->equal_after);
    }
    lab_wait_for_clients();
    const int code = healed && ran && interrupted == 0 ? lab_evaluate(plan, result) : CAIRN_EXIT_FAILURE;

    return healed && interrupted != 0 ? 128 + (int)interrupted : code;
}

/* On a job of the user. The tables and keys of the drill are deleted afterwards. */
static int drill_on_running_job(lab_plan *plan)
{
    struct sigaction action = {.sa_handler = interrupt};
    int status;

    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    if (!lab_link_sides(plan)) {
        fprintf(stderr, "cairn: lab: %s: %s\n", plan->scratch, strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    status = drill(plan);
    lab_clean(plan);
    return status;
}

/* "3|2" */
static bool read_sides(const char *at, lab_plan *plan)
{
    for (uint32_t count; plan->sides < LAB_SIDES && cairn_take_spaces(&at) && cairn_take_u32(&at, &count); at++) {
        if (count == 0 || count > LAB_RANKS - plan->ranks) {
            return false;
        }
        while (count-- > 0) {
            plan->side_of[plan->ranks++] = plan->sides;
        }
        plan->sides++;
        plan->one_way = plan->one_way || *at == '>';
        if (*at != '|' && *at != '>') {
            return *at == '\0' && plan->sides > 1 && (!plan->one_way || plan->sides == 2);
        }
    }
    return false;
}

static int start(lab_plan *plan)
{
    const char *named = getenv("TMPDIR");
    /* Each host has a /dev/shm of its own. */
    const char *temporary = named == NULL || strncmp(named, "/dev/shm", 8) == 0 ? "/tmp" : named;
    int status;

    (void)cairn_path_join(plan->scratch, temporary, "cairn-lab-XXXXXX");
    if (!cairn_proc_program(0, plan->self) || mkdtemp(plan->scratch) == NULL) {
        fprintf(stderr, "cairn: lab: %s: %s\n", plan->scratch, strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    if (!lab_leave_sweeper(plan->scratch)) {
        perror("cairn: lab");
        return CAIRN_EXIT_FAILURE;
    }
    status = plan->dir == NULL ? lab_on_hosts(plan, drill) : drill_on_running_job(plan);
    lab_sweep(plan->scratch);
    return status;
}

int cairn_cli_lab(int argc, char **argv)
{
    lab_plan plan = {.seconds = SECONDS};
    char dir[CAIRN_PATH_BYTES];
    cli_options o = cairn_cli_options(&cairn_lab_usage, argc, argv);

    o.settings = &plan;
    while (cairn_cli_next(&o)) {
        if (o.id == 'f' && !(cairn_parse_duration(o.value, 0.0, 600.0, &plan.seconds) && plan.seconds > 0.0)) {
            o.code = cairn_cli_usage_error("lab", "--for %s: must be a positive number of seconds up to 600", o.value);
        } else if (o.id == 'v' && plan.via_count == LAB_SIDES) {
            o.code = cairn_cli_usage_error("lab", "--via: there are at most %d sides", LAB_SIDES);
        } else if (o.id == 'v') {
            plan.via[plan.via_count++] = o.value;
        }
    }
    if (o.code >= 0) {
        return o.code;
    }
    if (argc - optind != 2 || strcmp(argv[optind], "partition") != 0) {
        return cairn_cli_usage_error("lab", "expected partition and its sides, such as: partition '3|2'");
    }
    if (!read_sides(argv[optind + 1], &plan)) {
        return cairn_cli_usage_error("lab", "%s: must be 2 to %d sides with at most %d ranks in all, such as 3|2",
                                     argv[optind + 1], LAB_SIDES, LAB_RANKS);
    }
    if ((plan.dir == NULL) != (plan.cut == NULL) || (plan.dir == NULL) != (plan.heal == NULL) ||
        (plan.via_count > 0 && (plan.dir == NULL || plan.via_count != plan.sides))) {
        return cairn_cli_usage_error("lab", "--dir, --cut and --heal go together, and --via is given for each side");
    }
    if (plan.keys > 0 && plan.via_count > 0) {
        return cairn_cli_usage_error("lab", "--keys cannot be combined with --via");
    }
    if (plan.dir != NULL) {
        if (realpath(plan.dir, dir) == NULL) {
            fprintf(stderr, "cairn: lab: %s: %s\n", plan.dir, strerror(errno));
            return CAIRN_EXIT_CANNOT_WRITE;
        }
        plan.dir = dir;
    }
    return start(&plan);
}
