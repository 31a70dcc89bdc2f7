/* `cairn status --stacks`: what each rank of a running job is doing. */
#include "command/cli/common.h"
#include "command/cli/status.h"
#include "command/client/run_steps.h"
#include "command/client/stacks.h"
#include "command/diagnosis/diagnosis.h"

#include <stdio.h>

static void print_line(void *unused, const char *line)
{
    (void)unused;
    printf("  %s\n", line);
}

static size_t count_activity(const json_t *ranks, const char *activity)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(ranks); i++) {
        const char *const own = json_string_value(json_object_get(json_array_get(ranks, i), "activity"));

        count += own != NULL && strcmp(own, activity) == 0;
    }
    return count;
}

static int show_stacks(const char *dir, double timeout, bool is_json, bool is_full)
{
    json_t *picture = NULL;
    cairn_error error;
    const cairn_status status = cairn_stacks_take(dir, timeout, &picture, &error);

    if (status != CAIRN_OK) {
        const int exit_status = cairn_cli_fail("status", &error);

        return status == CAIRN_E_NOT_FOUND || status == CAIRN_E_STATE || status == CAIRN_E_TIMEOUT ? CAIRN_EXIT_FAILURE
                                                                                                   : exit_status;
    }
    if (is_json) {
        return cairn_cli_print_json("status", picture);
    }
    const json_t *const ranks = json_object_get(picture, "processes");
    const char *const headline = json_string_value(json_object_get(picture, "deadlock"));
    const size_t silent = count_activity(ranks, "silent");

    if (silent == json_array_size(ranks)) {
        printf("no rank answers: the job is starting or stopped, or its MPI calls bypass Cairn\n");
        json_decref(picture);
        return CAIRN_EXIT_OK;
    }
    if (json_array_size(json_object_get(picture, "cycle")) > 0) {
        printf("%s\n", headline != NULL ? headline : "deadlock");
    } else {
        printf("no deadlock%s; waiting ranks: %zu of %zu\n", silent > 0 ? " among the ranks that answer" : "",
               count_activity(ranks, "waits"), json_array_size(ranks));
    }
    cairn_diagnosis_print(picture, is_full ? SIZE_MAX : DIAGNOSIS_LINES_MAX, print_line, NULL);
    if (silent > 0) {
        printf("A rank does not answer while it is starting, stopped or lost, or in MPI calls that bypass Cairn.\n");
    }
    json_decref(picture);
    return CAIRN_EXIT_OK;
}

/* The ranks of a job script are those of its running step. */
int cairn_cli_status_stacks(const char *dir, double timeout, bool is_json, bool is_full)
{
    cairn_run_status run;

    if (cairn_run_status_read(dir, 0, &run, NULL) != CAIRN_OK) {
        return show_stacks(dir, timeout, is_json, is_full);
    }
    const bool has_steps = run.state == RUN_RUNNING && cairn_run_steps_read(&run, 0, 0, NULL) == CAIRN_OK;
    const size_t count = has_steps ? run.script.count : 0;
    const int exit_status =
        count > 1 ? cairn_cli_usage_error("status", "%zu steps are running: give the directory of one, such as %s",
                                          count, run.script.of[0].dir)
                  : show_stacks(count == 1 ? run.script.of[0].dir : dir, timeout, is_json, is_full);

    cairn_run_status_free(&run);
    return exit_status;
}
