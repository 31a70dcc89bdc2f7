/* cairn lab partition: cuts a job apart, lets clients write and read on each side, heals it, and says what
 * was possible, what was lost, and whether all copies are equal again. */
#include "cli/lab/lab.h"
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/options.h"
#include "rundir/environment.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define SECONDS   10
#define LONGER    60 /* seconds that a cut may last longer, until the majority has written */
#define KEYS_MOST 1000000

static const cairn_usage_row rows[] = {
    USAGE_HEADING("Commands"),
    USAGE_COMMAND("partition", "SIDES",
                  "cut the job into SIDES: 3|2 are processes 0 to 2 and 3 to 4; 2|2|1 are three sides; with 3>2 the "
                  "second side hears the first one, which hears nothing"),
    USAGE_HEADING("Options"),
    USAGE_OPTION("for", 0, 'f', "SECONDS", USAGE_TEXT, "how long (default " USAGE_NUMBER(SECONDS) ")"),
    USAGE_OPTION("keys", 0, 'k', "COUNT", USAGE_TEXT,
                 "write so many keys more on each side, to the lazy table of any copy"),
    USAGE_FLAG("json", 'j', 'j', "as JSON"),
    USAGE_HELP('h'),
    USAGE_HEADING("Options for a job that runs already"),
    USAGE_OPTION("dir", 0, 'd', "DIR", USAGE_FOLDER, "of the job"),
    USAGE_OPTION("cut", 0, 'c', "COMMAND", USAGE_TEXT, "cuts its hosts apart"),
    USAGE_OPTION("heal", 0, 'e', "COMMAND", USAGE_TEXT, "connects them again; also after SIGINT and SIGTERM"),
    USAGE_OPTION("via", 0, 'v', "COMMAND", USAGE_TEXT,
                 "runs the clients of a side on a host of it, such as \"ssh node1\"; once for each side, in order"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "each mode kept its word"},
    {CAIRN_EXIT_FAILURE, "one did not, or the drill could not be done"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_CANNOT_WRITE, "hosts cannot be made here: only root can, where namespaces are allowed"},
    {CAIRN_EXIT_AGAIN, "the majority did not get to write: the cut was too short, or the hosts too busy"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn lab partition '3|2' --for 10", "Make five hosts here, and cut them apart:"},
    {NULL, NULL},
};

const cairn_usage cairn_lab_takes = {
    .name = "lab",
    .summary = "cut a job's hosts apart, and see what still works",
    .synopsis = "cairn lab partition SIDES [OPTIONS]",
    .about = "Cut hosts apart while clients write and read on each side, in a table of each mode and in the store of "
             "the job. Then heal the network, and compare all copies. Without --dir the hosts are network namespaces "
             "of this machine, with a job of their own. Nothing is left of them.",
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

static void wait_until(double end)
{
    while (lab_now() < end && interrupted == 0) {
        (void)usleep(20000);
    }
}

/* Only hosts of the drill stay cut for longer than was asked. */
static void wait_for_majority(const lab_plan *plan, lab_result *result)
{
    result->seconds = plan->seconds;
    if (plan->cut != NULL || lab_stalled(plan, result) == LAB_TABLES) {
        return;
    }
    fprintf(stderr, "cairn: lab: the cut lasts until the majority has written, at most %d s longer\n", LONGER);
    while (lab_stalled(plan, result) != LAB_TABLES && result->seconds < plan->seconds + LONGER && interrupted == 0) {
        (void)usleep(20000);
        result->seconds = lab_now() - result->cut_at;
    }
}

static int judge(const lab_plan *plan, const lab_result *result)
{
    unsigned stalled = lab_stalled(plan, result);

    if (stalled != LAB_TABLES) {
        fprintf(stderr,
                "cairn: lab: %s: the majority did not get to write within %.1f s. Try a longer cut, or a "
                "larger " CAIRN_ENV_ELECTION " for the job if its hosts are busy\n",
                lab_titles[stalled], result->seconds);
    }
    if (!lab_kept_its_word(result)) {
        return CAIRN_EXIT_FAILURE;
    }
    return stalled == LAB_TABLES ? CAIRN_EXIT_OK : CAIRN_EXIT_AGAIN;
}

/* Cut, ask, heal, compare. */
static int drill(lab_plan *plan)
{
    lab_result *result = mmap(NULL, sizeof *result, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int status = CAIRN_EXIT_FAILURE;
    bool healed;

    if (result == MAP_FAILED || !lab_prepare(plan)) {
        return CAIRN_EXIT_FAILURE;
    }
    fprintf(stderr, "cairn: lab: cut for %g s\n", plan->seconds);
    if (lab_cut(plan)) {
        result->cut_at = lab_now();
        if (lab_ask_all(plan, result)) {
            wait_until(result->cut_at + plan->seconds);
            wait_for_majority(plan, result);
            status = CAIRN_EXIT_OK;
        }
    } else {
        fprintf(stderr, "cairn: lab: the cut failed\n");
    }
    atomic_store(&result->stop, true);
    healed = lab_heal(plan);
    if (healed && status == CAIRN_EXIT_OK && interrupted == 0) {
        fprintf(stderr, "cairn: lab: healed\n");
        lab_time_healing(plan, result);
    }
    lab_wait_all();
    if (!healed) {
        fprintf(stderr, "cairn: lab: the healing failed\n");
        return CAIRN_EXIT_FAILURE;
    }
    if (status == CAIRN_EXIT_OK && interrupted == 0) {
        lab_look_after(plan, result);
        status = lab_print(plan, result);
        status = status == CAIRN_EXIT_OK ? judge(plan, result) : status;
    }
    return interrupted != 0 ? 128 + (int)interrupted : status;
}

/* A job of the user: what was made in it is deleted. */
static int drill_on_theirs(lab_plan *plan)
{
    struct sigaction action = {.sa_handler = interrupt};
    int status;

    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    if (!lab_link_sides(plan)) {
        fprintf(stderr, "cairn: lab: %s: %s\n", plan->room, strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    status = drill(plan);
    lab_clean(plan);
    return status;
}

/* "3|2" */
static bool read_sides(const char *text, lab_plan *plan)
{
    char *end;

    for (plan->sides = 0; plan->sides < LAB_SIDES; text = end + 1) {
        unsigned long count = strtoul(text, &end, 10);

        if (end == text || count == 0 || count > LAB_PROCESSES - plan->processes) {
            return false;
        }
        while (count-- > 0) {
            plan->side_of[plan->processes++] = plan->sides;
        }
        plan->sides++;
        if (*end == '\0') {
            return plan->sides > 1 && (!plan->one_way || plan->sides == 2);
        }
        plan->one_way = plan->one_way || *end == '>';
        if (*end != '|' && *end != '>') {
            return false;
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
    ssize_t bytes = readlink("/proc/self/exe", plan->self, sizeof plan->self - 1);

    (void)snprintf(plan->room, sizeof plan->room, "%s/cairn-lab-XXXXXX", temporary);
    if (bytes < 0 || mkdtemp(plan->room) == NULL) {
        fprintf(stderr, "cairn: lab: %s: %s\n", plan->room, strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    if (!lab_leave_sweeper(plan->room)) {
        perror("cairn: lab");
        return CAIRN_EXIT_FAILURE;
    }
    status = plan->dir == NULL ? lab_on_hosts(plan, drill) : drill_on_theirs(plan);
    lab_sweep(plan->room);
    return status;
}

int cairn_cli_lab(int argc, char **argv)
{
    lab_plan plan = {.seconds = SECONDS};
    char dir[PATH_MAX];
    cli_options o = cairn_cli_options(&cairn_lab_takes, argc, argv);
    char *end = NULL;

    while (cairn_cli_next(&o)) {
        switch (o.id) {
        case 'f':
            plan.seconds = strtod(o.value, &end);
            if (end == o.value || *end != '\0' || !(plan.seconds > 0.0 && plan.seconds <= 600.0)) {
                return cairn_cli_usage_error("lab", "--for %s: not a number of seconds up to 600", o.value);
            }
            break;
        case 'k':
            plan.keys = strtoul(o.value, &end, 10);
            if (end == o.value || *end != '\0' || o.value[0] == '-' || plan.keys == 0 || plan.keys > KEYS_MOST) {
                return cairn_cli_usage_error("lab", "--keys %s: not a whole number from 1 to %d", o.value, KEYS_MOST);
            }
            break;
        case 'd':
            plan.dir = o.value;
            break;
        case 'c':
            plan.cut = o.value;
            break;
        case 'e':
            plan.heal = o.value;
            break;
        case 'v':
            if (plan.via_count == LAB_SIDES) {
                return cairn_cli_usage_error("lab", "--via: at most %d sides", LAB_SIDES);
            }
            plan.via[plan.via_count++] = o.value;
            break;
        case 'j':
            plan.json = true;
            break;
        }
    }
    if (o.code >= 0) {
        return o.code;
    }
    if (argc - optind != 2 || strcmp(argv[optind], "partition") != 0) {
        return cairn_cli_usage_error("lab", "partition and its sides are needed, such as '3|2'");
    }
    if (!read_sides(argv[optind + 1], &plan)) {
        return cairn_cli_usage_error("lab", "%s: not two to %d sides of %d processes at most, such as 3|2",
                                     argv[optind + 1], LAB_SIDES, LAB_PROCESSES);
    }
    if ((plan.dir == NULL) != (plan.cut == NULL) || (plan.dir == NULL) != (plan.heal == NULL) ||
        (plan.via_count > 0 && (plan.dir == NULL || plan.via_count != plan.sides))) {
        return cairn_cli_usage_error("lab", "--dir, --cut and --heal go together, and --via is given for each side");
    }
    if (plan.keys > 0 && plan.via_count > 0) {
        return cairn_cli_usage_error("lab", "--keys are written from here, which --via does not allow");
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
