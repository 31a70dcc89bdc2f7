#include "command/cli/check/check.h"

#include "command/supervisor/launcher/launcher.h"
#include "foundation/base/array.h"
#include "foundation/os/time.h"

#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

/* Shares of --timeout. */
#define FIRST_TOUCH 0.15 /* of a file system, which an automounter may have to mount */
#define CLEANING    0.1
/* The share of the remaining time that a stage may take if others follow it. */
#define STAGE 0.7

static double stage_deadline(const check *c, bool is_last)
{
    const double now = cairn_monotonic();

    return now + (c->deadline - now) * (is_last ? 1 : STAGE);
}

static double touch_deadline(const check *c)
{
    return fmin(cairn_monotonic() + FIRST_TOUCH * c->settings->timeout, c->deadline);
}

static bool places_ranks(const char *arguments)
{
    static const char *const options[] = {"map-by", "mapping_policy", "pernode", "persocket", "rankfile",
                                          "-N ",    "-byslot",        "-bynode", "-bycore",   "-ppn"};

    for (size_t i = 0; arguments != NULL && i < CAIRN_COUNT_OF(options); i++) {
        if (strstr(arguments, options[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void list_expected(check *c, const cairn_nodelist *names)
{
    json_t *const seen = json_object();

    for (uint32_t i = 0; i < names->count; i++) {
        if (names->names[i][0] != '^' && json_object_get(seen, names->names[i]) == NULL) {
            (void)json_object_set_new_nocheck(seen, names->names[i], json_true());
            (void)cairn_nodelist_add(&c->expected, names->names[i]);
        }
    }
    json_decref(seen);
}

/* One rank for each host. Where the user places the ranks, only as many as a run has are sure to
 * reach its hosts. Where only mpirun knows the hosts, `cairn run` chooses the number (0). */
static int place_probes(check *c)
{
    const cairn_run_options *const options = &c->settings->run.run;
    const char *const arguments = options->launcher_arguments;
    cairn_placement placement = {0};
    cairn_error error;

    if (options->hostfile != NULL) {
        if (!check_file_responds(options->hostfile, touch_deadline(c))) {
            SITE_ADD_IMPOSSIBLE(c->results, "launcher", "put the hostfile on a file system that works",
                                "reading %s does not end", options->hostfile);
            return CHECK_EXIT_IMPOSSIBLE;
        }
        if (cairn_hostfile_check(options->hostfile, &error) != CAIRN_OK) {
            return cairn_cli_usage_error("check", "--hostfile %s", error.text);
        }
        cairn_hosts_place(&(cairn_hosts){.hostfile = options->hostfile}, "", 0, &placement);
    }
    list_expected(c, options->hostfile != NULL ? &placement.hosts : &options->allocation.nodes);
    cairn_nodelist_free(&placement.hosts);

    const bool is_mpirun = options->launcher->one_per_host != NULL;
    const bool is_placed = is_mpirun && places_ranks(arguments);
    const bool has_other_hosts = is_mpirun && arguments != NULL &&
                                 (strstr(arguments, "-host") != NULL || strstr(arguments, "-H ") != NULL ||
                                  strstr(arguments, "-machinefile") != NULL || strstr(arguments, "-f ") != NULL);

    if (has_other_hosts) {
        c->expected.count = 0;
    }
    const bool is_unknown = c->expected.count == 0 && (has_other_hosts || cairn_in_batch_job());

    c->maps_by_node = is_mpirun && !is_placed && (is_unknown || c->expected.count > 1);
    c->ranks = options->ranks > 0          ? options->ranks
               : is_unknown                ? 0
               : c->expected.count <= 1    ? 1
               : !is_placed                ? c->expected.count
               : options->hostfile != NULL ? placement.slots
                                           : options->allocation.ranks;
    return RUN_CONTINUE;
}

static bool find_programs(check *c)
{
    if (cairn_find_check_programs(c->programs)) {
        return true;
    }
    SITE_ADD_IMPOSSIBLE(c->results, "launcher", "install all of Cairn, built with MPI",
                        "this installation of Cairn has no cairn-probe");
    return false;
}

/* The probes are supervised in TMPDIR, so that they also run if DIR is useless. */
static bool create_on_host(check *c)
{
    const char *const variable = getenv("TMPDIR");
    char parent[CAIRN_PATH_BYTES];
    cairn_error error;

    if (cairn_path_absolute(parent, variable != NULL && variable[0] != '\0' ? variable : "/tmp", &error) == CAIRN_OK &&
        check_scratch_create(&c->on_host, parent, touch_deadline(c), &error) == CAIRN_OK) {
        return true;
    }
    SITE_ADD_IMPOSSIBLE(c->results, "launcher", "set TMPDIR to a local directory that you can write",
                        "the launcher has no temporary directory: %s", error.text);
    return false;
}

static bool create_in_dir(check *c)
{
    cairn_error error;
    const cairn_status status = check_scratch_create(&c->in_dir, c->settings->dir, touch_deadline(c), &error);

    if (status != CAIRN_OK) {
        SITE_ADD_IMPOSSIBLE(c->results, "directory",
                            status == CAIRN_E_TIMEOUT ? "have the file system repaired, or choose another DIR"
                                                      : "choose a DIR that you can write",
                            "%s", error.text);
    }
    return status == CAIRN_OK;
}

static void run_stages(check *c)
{
    const unsigned modes = c->settings->modes;

    if (!find_programs(c) || !create_on_host(c)) {
        return;
    }
    const bool has_dir = create_in_dir(c);
    bool can_run = check_probe(c, has_dir, stage_deadline(c, !has_dir)) && has_dir;

    check_advise(c);
    can_run = can_run && (c->advice != NULL || !check_is_impossible(c, NULL)); /* nothing could be written */
    for (cairn_probe_mode mode = 0; can_run && mode < SITE_MODE_COUNT && check_caught_signal() == 0; mode++) {
        if ((modes & SITE_BIT(mode)) != 0) {
            /* The other modes need all that named state does. */
            can_run = check_trial(c, mode, stage_deadline(c, modes < SITE_BIT(mode + 1))) || mode != SITE_NAMED;
        }
    }
}

static void remove_scratch(check_scratch *scratch, double deadline)
{
    if (!check_scratch_remove(scratch, deadline)) {
        fprintf(stderr, "cairn: check: %s could not be removed yet; delete it if it stays\n", scratch->path);
    }
}

int check_site(const check_settings *settings)
{
    const double end = cairn_monotonic() + settings->timeout;
    check c = {.settings = settings,
               .deadline = end - CLEANING * settings->timeout,
               .results = json_array(),
               .groups = json_object(),
               .hosts = json_object()};

    check_catch_signals();
    if (isatty(STDERR_FILENO)) {
        fprintf(stderr, "cairn: check: trying the hosts and %s, for at most %.0f s\n", settings->dir,
                settings->timeout);
    }
    int status = place_probes(&c);

    if (status == RUN_CONTINUE) {
        run_stages(&c);
    }
    /* Printing the report needs a moment too. */
    const double cleaned = fmin(end, cairn_monotonic() + FIRST_TOUCH * settings->timeout) - 0.01 * settings->timeout;

    remove_scratch(&c.on_host, cleaned);
    remove_scratch(&c.in_dir, cleaned);
    if (check_caught_signal() != 0) {
        (void)signal(check_caught_signal(), SIG_DFL);
        (void)raise(check_caught_signal());
    }
    status = status == CAIRN_EXIT_USAGE ? status : check_report(&c);
    cairn_nodelist_free(&c.expected);
    json_decref(c.results);
    json_decref(c.groups);
    json_decref(c.hosts);
    json_decref(c.advice);
    return status;
}
