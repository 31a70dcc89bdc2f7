#include "command/cli/check/check.h"

#include "command/site/protocol.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/carrier.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <math.h>

#define WAIT_SHARE (1.0 / 15) /* of --timeout: for what should happen at once; 4 s by default */
#define MORE_TIME  "if it is only slow, give a longer --timeout"

typedef struct reader {
    check *check;
    json_t *names; /* the host of each rank that has started, by its number */
    char step[32];
    json_t *silent;
    unsigned garbled;
    bool is_done;
} reader;

static const char *rank_key(char key[24], const json_t *rank)
{
    (void)snprintf(key, 24, "%lld", (long long)json_integer_value(rank));
    return key;
}

static json_t *facts_of(check *c, const char *host)
{
    if (json_object_get(c->hosts, host) == NULL) {
        (void)json_object_set_new(c->hosts, host, json_object());
    }
    return json_object_get(c->hosts, host);
}

static void take_report(check_run *run, reader *r, json_t *report)
{
    const char *const host = cairn_probe_text(report, "host");
    json_t *const started = json_object_get(report, "started");
    char key[24];

    if (json_is_string(started)) {
        (void)json_object_set(r->names, rank_key(key, json_object_get(report, "rank")), started);
        if (json_object_get(r->check->hosts, json_string_value(started)) == NULL) { /* once for each host */
            (void)facts_of(r->check, json_string_value(started));
            check_merge(r->check, json_string_value(started), json_object_get(report, "results"));
        }
    } else if (host[0] != '\0') {
        (void)json_object_update(facts_of(r->check, host), json_object_get(report, "facts"));
        check_merge(r->check, host, json_object_get(report, "results"));
    } else if (json_object_get(report, "step") != NULL) {
        (void)snprintf(r->step, sizeof r->step, "%s", cairn_probe_text(report, "step"));
    } else if (json_object_get(report, "silent") != NULL && r->silent == NULL) {
        r->silent = json_incref(json_object_get(report, "silent"));
        run->is_abandoned = true;
    }
    r->is_done = r->is_done || json_is_true(json_object_get(report, "done"));
}

/* The launcher may put a tag before each line. */
static bool take_line(check_run *run, const char *line)
{
    reader *const r = run->context;
    const char *const start = strstr(line, PROBE_PREFIX "{");
    json_t *const report = start != NULL ? json_loads(start + strlen(PROBE_PREFIX), 0, NULL) : NULL;

    if (report != NULL) {
        take_report(run, r, report);
        json_decref(report);
    }
    r->garbled += start != NULL && report == NULL;
    return start != NULL;
}

static void judge_launcher(check *c, const reader *r, const check_run *run, double seconds)
{
    const char *const launcher = c->settings->run.launcher;
    const size_t hosts = json_object_size(c->hosts);
    const size_t ranks = json_object_size(r->names);
    char cure[200];

    (void)snprintf(cure, sizeof cure, "make `%s hostname` work on all hosts, and install Cairn at one path on all%s",
                   launcher, run->exit_status < 0 ? "; " MORE_TIME : "");
    if (r->garbled > 0) {
        SITE_ADD_IMPOSSIBLE(c->results, "launcher", "remove options that change the ranks' output, and check again",
                            "%u lines of the probes were garbled, so results are missing", r->garbled);
    } else if (ranks > 0 && ranks >= c->ranks && hosts < c->expected.count && c->settings->run.run.ranks == 0) {
        SITE_ADD_WEAKER(c->results, "launcher", "give -n, or name each host once",
                        "%s has started the probes on only %zu of %u hosts", launcher, hosts, c->expected.count);
    } else if (ranks > 0 && ranks >= c->ranks) {
        SITE_ADD_OK(c->results, "launcher", "%s has started a probe on %zu host%s%s", launcher, hosts,
                    cairn_plural(hosts),
                    c->ranks == 0 ? "; only it knows the hosts, so give -n if there are more" : "");
    } else if (run->exit_status < 0) {
        SITE_ADD_IMPOSSIBLE(c->results, "launcher", cure, "%s has started %zu of the probes in %.0f s, and hangs\n%s",
                            launcher, ranks, ceil(seconds), run->messages);
    } else {
        SITE_ADD_IMPOSSIBLE(c->results, "launcher", cure, "%s cannot start the probes\n%s", launcher, run->messages);
    }
}

/* The probes have started, and have not taken all steps. */
static void judge_last_step(check *c, const reader *r, const check_run *run)
{
    const bool is_mpi = strcmp(r->step, "mpi") == 0;
    char cure[300] = "leave out a host that hangs, or have DIR's file system repaired; " MORE_TIME;
    json_t *const silence = json_array();
    char key[24];

    if (is_mpi) {
        (void)snprintf(cure, sizeof cure,
                       "let %s's TCP ports pass between the hosts, or choose the network with %s; " MORE_TIME,
                       cairn_carrier.family, cairn_carrier.network_advice);
    }
    SITE_ADD_IMPOSSIBLE(silence, r->step, cure, "%s", is_mpi ? "no MPI message from here arrives" : "the probe hangs");
    for (size_t i = 0; i < json_array_size(r->silent); i++) {
        check_merge(c, cairn_probe_text(r->names, rank_key(key, json_array_get(r->silent, i))), silence);
    }
    json_decref(silence);
    if (json_array_size(r->silent) > 0) {
        return;
    }
    if (run->exit_status < 0) {
        SITE_ADD_IMPOSSIBLE(c->results, r->step, cure, "%s\n%s",
                            is_mpi ? "MPI_Init or the first message hangs" : "the probes hang, or are out of time",
                            run->messages);
    } else {
        SITE_ADD_IMPOSSIBLE(c->results, r->step, "see the messages; `cairn check --json` makes a report for a bug",
                            "the probes have failed\n%s", run->messages);
    }
}

/* NULL: this installation has no --transparent. */
static const char *find_fabric(char path[CAIRN_PATH_BYTES])
{
    char companion[CAIRN_PATH_BYTES];
    char tools[CAIRN_PATH_BYTES];

    return cairn_companion_find(companion, NULL) == CAIRN_OK
               ? cairn_path_join(path, cairn_path_parent(tools, companion), "cairn-fabric")
               : NULL;
}

bool check_probe(check *c, bool has_dir, double deadline)
{
    const check_settings *const settings = c->settings;
    const double began = cairn_monotonic();
    char program[CAIRN_PATH_BYTES];
    char fabric[CAIRN_PATH_BYTES];
    char numbers[3][32];
    reader r = {.check = c, .names = json_object(), .step = "mpi"};

    (void)snprintf(numbers[0], sizeof numbers[0], "%u", settings->modes);
    (void)snprintf(numbers[1], sizeof numbers[1], "%" PRIu64, settings->memory);
    (void)snprintf(numbers[2], sizeof numbers[2], "%g", WAIT_SHARE * settings->timeout);
    check_run run = {
        .dir = c->on_host.path,
        .ranks = c->ranks,
        .arguments = CAIRN_ARGV(
            "--restarts=0", "--named-state", "--", cairn_path_join(program, c->programs, "cairn-probe"),
            has_dir ? c->in_dir.path : PROBE_NO_DIRECTORY, numbers[0], numbers[1], numbers[2], find_fabric(fabric)),
        .deadline = deadline,
        .take_line = take_line,
        .context = &r,
    };

    check_launch(c, &run);
    judge_launcher(c, &r, &run, deadline - began);
    if (!r.is_done && json_object_size(r.names) > 0 && json_object_size(r.names) >= c->ranks) {
        judge_last_step(c, &r, &run);
    }
    json_decref(r.names);
    json_decref(r.silent);
    /* A trial would only repeat these. */
    return r.is_done && !check_is_impossible(c, "mpi") && !check_is_impossible(c, "directory") &&
           !check_is_impossible(c, "ports") && !check_is_impossible(c, "lock");
}
