/* What a run has cost, for --costs: its response time, its throughput, and the number and size of
 * its messages. The processes say what they have sent with their signs of life (rundir/heartbeat.h), so
 * what one has sent before it was killed counts as well. */
#include "cli/common.h"
#include "supervisor/run.h"

#include <math.h>
#include <string.h>

#define MICROSECONDS 1e6

void cairn_run_costs_add(cairn_run *run, const cairn_heartbeat *last)
{
    run->costs.messages += last->messages;
    run->costs.bytes += last->bytes;
}

void cairn_run_costs_launch(cairn_run *run)
{
    const cairn_run_launch *launch = &run->launch;
    bool all = launch->seen_count == launch->count;

    run->costs.took = 0;
    run->costs.work = 0;
    run->costs.counted = run->costs.counted || launch->seen_count > 0;
    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];

        if (launch->seen[i]) {
            cairn_run_costs_add(run, beat);
            all = all && beat->took > 0;
            run->costs.took = fmax(run->costs.took, (double)beat->took / MICROSECONDS);
            run->costs.work = beat->done > run->costs.work ? beat->done : run->costs.work;
        }
    }
    run->costs.took = all ? run->costs.took : 0;
}

static json_t *real_or_null(bool known, double value)
{
    return known ? json_real(value) : json_null();
}

/* What nobody knows is null: of a program that runs without Cairn only the response time is known. */
static json_t *describe(const cairn_run *run, double response)
{
    const cairn_run_costs *c = &run->costs;
    bool counted = c->counted;
    double seconds = c->took > 0 ? c->took : response;

    return json_pack("{s:i, s:i, s:i, s:f, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "processes", (int)run->options.count,
                     "cores", (int)c->cores, "restarts", (int)run->failure_count, "response", response, "took",
                     real_or_null(c->took > 0, c->took), "messages",
                     counted ? json_integer((json_int_t)c->messages) : json_null(), "bytes",
                     counted ? json_integer((json_int_t)c->bytes) : json_null(), "work",
                     c->work > 0 ? json_integer((json_int_t)c->work) : json_null(), "messages_per_second",
                     real_or_null(counted, (double)c->messages / seconds), "bytes_per_second",
                     real_or_null(counted, (double)c->bytes / seconds), "work_per_second",
                     real_or_null(c->work > 0, (double)c->work / seconds));
}

static void say(cairn_run *run, double response)
{
    const cairn_run_costs *c = &run->costs;
    double seconds = c->took > 0 ? c->took : response;
    char text[200];
    char all[16];
    char each[16];
    char rate[16];
    size_t used = (size_t)snprintf(text, sizeof text, "response time %.3f s", response);

    if (c->took > 0) {
        (void)snprintf(text + used, sizeof text - used, ", of which the job took %.3f s", c->took);
    }
    cairn_run_say(run, "%s", text);
    if (!c->counted) {
        cairn_run_say(run, "messages: not known, since the program runs without Cairn");
        return;
    }
    cairn_cli_human(all, c->bytes);
    cairn_cli_human(each, c->messages > 0 ? c->bytes / c->messages : 0);
    cairn_cli_human(rate, (uint64_t)((double)c->bytes / seconds));
    used = c->work == 0 ? 0 : (size_t)snprintf(text, sizeof text, "%.4g units of work/s, ", (double)c->work / seconds);
    (void)snprintf(text + used, sizeof text - used, "%.4g messages/s, %s/s", (double)c->messages / seconds, rate);
    cairn_run_say(run, "throughput %s", text);
    cairn_run_say(run, "%llu messages of %s on average, %s in all", (unsigned long long)c->messages, each, all);
}

void cairn_run_costs_say(cairn_run *run)
{
    double response = cairn_run_now() - run->started;
    json_t *costs = run->options.costs ? describe(run, response) : NULL;
    char *text = costs == NULL ? NULL : json_dumps(costs, JSON_COMPACT | JSON_REAL_PRECISION(6));
    char path[PATH_MAX];
    cairn_error error;

    json_decref(costs);
    if (!run->options.costs) {
        return;
    }
    if (text == NULL) {
        cairn_run_say(run, "out of memory: what the run has cost is not said");
        return;
    }
    if (cairn_run_path(run, path, sizeof path, "costs.json") &&
        cairn_replace_file(path, text, strlen(text), &error) != CAIRN_OK) {
        cairn_run_say(run, "%s", error.text);
    }
    if (run->options.json) {
        fprintf(stderr, "%s\n", text);
    } else {
        say(run, response);
    }
    free(text);
}
