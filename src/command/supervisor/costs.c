#include "command/supervisor/costs.h"

#include "command/supervisor/record.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"

#include <jansson.h>
#include <math.h>

void cairn_costs_add_launch(cairn_costs *costs, const cairn_ranks *ranks, uint32_t cores)
{
    uint64_t messages = ranks->replaced_messages;
    uint64_t bytes = ranks->replaced_bytes;
    bool all_finished = true;

    costs->has_counts = costs->has_counts || ranks->joined > 0;
    costs->cores = cores;
    costs->work = 0;
    costs->seconds = 0;
    for (uint32_t i = 0; i < ranks->count; i++) {
        const cairn_heartbeat *const rank = &ranks->of[i];

        messages += rank->messages;
        bytes += rank->bytes;
        costs->work = rank->done > costs->work ? rank->done : costs->work;
        costs->seconds = fmax(costs->seconds, (double)rank->took / 1e6);
        all_finished = all_finished && rank->took > 0;
    }
    costs->seconds = all_finished ? costs->seconds : 0;
    /* The last heartbeat of a rank that was killed may be older than the summary. */
    const beat_summary *const summary = &ranks->published.report.all;
    costs->messages += summary->messages > messages ? summary->messages : messages;
    costs->bytes += summary->bytes > bytes ? summary->bytes : bytes;
}

static json_t *real_or_null(bool is_known, double value)
{
    return is_known ? json_real(value) : json_null();
}

static json_t *integer_or_null(bool is_known, uint64_t value)
{
    return is_known ? json_integer((json_int_t)value) : json_null();
}

/* Returns a string to be freed, or NULL. */
static char *format_json(const cairn_costs *costs, double response, uint32_t ranks, uint32_t restarts)
{
    const double seconds = costs->seconds > 0 ? costs->seconds : response;
    json_t *const object = json_pack("{s:i, s:i, s:i, s:f}", "processes", (int)ranks, "cores", (int)costs->cores,
                                     "restarts", (int)restarts, "response", response);

    (void)json_object_set_new(object, "took", real_or_null(costs->seconds > 0, costs->seconds));
    (void)json_object_set_new(object, "messages", integer_or_null(costs->has_counts, costs->messages));
    (void)json_object_set_new(object, "bytes", integer_or_null(costs->has_counts, costs->bytes));
    (void)json_object_set_new(object, "work", integer_or_null(costs->work > 0, costs->work));
    (void)json_object_set_new(object, "messages_per_second",
                              real_or_null(costs->has_counts, (double)costs->messages / seconds));
    (void)json_object_set_new(object, "bytes_per_second",
                              real_or_null(costs->has_counts, (double)costs->bytes / seconds));
    (void)json_object_set_new(object, "work_per_second", real_or_null(costs->work > 0, (double)costs->work / seconds));
    char *const text = json_dumps(object, JSON_COMPACT | JSON_REAL_PRECISION(6));
    json_decref(object);
    return text;
}

static void print_costs(const cairn_costs *costs, double response, cairn_console *console)
{
    const double seconds = costs->seconds > 0 ? costs->seconds : response;
    char sizes[2][CAIRN_SIZE_TEXT_BYTES];
    char work[48] = "";

    if (costs->seconds > 0) {
        cairn_console_print(console, CAIRN_NOTE, "response time %.3f s, of which the job took %.3f s", response,
                            costs->seconds);
    } else {
        cairn_console_print(console, CAIRN_NOTE, "response time %.3f s", response);
    }
    if (!costs->has_counts) {
        cairn_console_print(console, CAIRN_NOTE, "messages: unknown, since the program runs without Cairn");
        return;
    }
    if (costs->work > 0) {
        (void)snprintf(work, sizeof work, "%.4g units of work/s, ", (double)costs->work / seconds);
    }
    cairn_console_print(console, CAIRN_NOTE, "throughput %s%.4g messages/s, %s/s", work,
                        (double)costs->messages / seconds,
                        cairn_format_bytes(sizes[0], (uint64_t)((double)costs->bytes / seconds)));
    cairn_console_print(console, CAIRN_NOTE, "%llu message%s of %s on average, %s in all",
                        (unsigned long long)costs->messages, cairn_plural(costs->messages),
                        cairn_format_bytes(sizes[0], costs->messages > 0 ? costs->bytes / costs->messages : 0),
                        cairn_format_bytes(sizes[1], costs->bytes));
}

/* The messages of a script are those of its steps. */
static void add_steps(cairn_costs *costs, const char *dir)
{
    char step[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, numbers[i], NULL);
        (void)cairn_rundir_path(path, step, RUNDIR_COSTS, NULL);
        json_t *const own = json_load_file(path, 0, NULL);

        costs->messages += (uint64_t)json_integer_value(json_object_get(own, "messages"));
        costs->bytes += (uint64_t)json_integer_value(json_object_get(own, "bytes"));
        json_decref(own);
    }
    free(numbers);
}

void cairn_costs_report(const cairn_costs *costs, double response, uint32_t restarts, const cairn_run_options *options,
                        cairn_console *console)
{
    cairn_costs total = *costs;

    if (options->kind.is_script) {
        add_steps(&total, options->dir);
    }
    char *const json = format_json(&total, response, options->ranks, restarts);
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (json == NULL) {
        cairn_console_print(console, CAIRN_NOTE, "cannot report the costs: out of memory");
        return;
    }
    cairn_run_keep_other(options->dir, RUNDIR_COSTS, console);
    if (cairn_rundir_path(path, options->dir, RUNDIR_COSTS, &error) != CAIRN_OK ||
        cairn_replace_file(path, json, strlen(json), &error) != CAIRN_OK) {
        cairn_console_print(console, CAIRN_NOTE, "%s", error.text);
    }
    if (options->kind.is_step) { /* its script reports the sum */
        free(json);
        return;
    }
    if (options->json) {
        cairn_console_write_err(console, json, strlen(json));
        cairn_console_write_err(console, "\n", 1);
    } else {
        cairn_console_forget(console);
        print_costs(&total, response, console);
        cairn_console_release(console);
    }
    free(json);
}
