#include "foundation/rundir/steps/renewal.h"

#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/scheduler/scheduler.h"

#include <sys/stat.h>
#include <unistd.h>

#define DEVICES_SUFFIX "_VISIBLE_DEVICES="

static bool has_name(const char *variable, const char *name)
{
    return cairn_scheduler_lists((const char *const[]){name, NULL}, variable);
}

bool cairn_selects_devices(const char *variable)
{
    static const char *const names[] = {"GPU_DEVICE_ORDINAL", "ZE_AFFINITY_MASK", "OFFLOAD_DEVICES",
                                        "CUDA_MPS_ACTIVE_THREAD_PERCENTAGE", NULL};
    const char *const suffix = strstr(variable, DEVICES_SUFFIX);

    return cairn_scheduler_lists(names, variable) ||
           (suffix != NULL && suffix + strlen(DEVICES_SUFFIX) - 1 == strchr(variable, '='));
}

/* A program that watches this time would stop at once if it got that of an earlier job. */
static bool is_end_time(const char *variable)
{
    return has_name(variable, cairn_scheduler_variable_name(SCHEDULER_END_TIME));
}

static bool is_cairns(const char *variable)
{
    for (cairn_config i = 0; i < CONFIG_COUNT; i++) {
        if (has_name(variable, cairn_config_name(i))) {
            return true;
        }
    }
    return false;
}

void cairn_renewal_record(cairn_step_task *allocation)
{
    const char *const submission = cairn_config_text(CONFIG_SUBMISSION);
    const bool is_in_job = cairn_in_batch_job();

    for (char **at = environ; *at != NULL; at++) {
        const bool is_of_job = cairn_scheduler_is_of_job(*at);

        if (is_of_job) {
            cairn_task_add(allocation, TASK_VARIABLE, "%s", *at);
        }
        if (is_in_job && (!is_of_job || is_end_time(*at)) && !is_cairns(*at) && strchr(*at, '=') != NULL) {
            cairn_task_add(allocation, TASK_OTHER_VARIABLE, "%s", *at);
        }
    }
    if (submission != NULL) {
        cairn_task_add(allocation, TASK_SUBMISSION, "%s", submission);
    }
}

/* ---------------------------------------------------------------- comparing allocations */

typedef struct start {
    cairn_strings variables;
    char submission[64]; /* "": it is not known */
} start;

static cairn_status read_start(const char *dir, uint32_t number, start *out, cairn_error *error)
{
    cairn_step_task allocation = {0};
    const cairn_status status = cairn_allocations_read(dir, number, &allocation, error);
    const char *const submission = cairn_task_get(&allocation, TASK_SUBMISSION);

    cairn_task_list(&allocation, TASK_OTHER_VARIABLE, &out->variables);
    (void)cairn_text_append(out->submission, sizeof out->submission, "%s", submission != NULL ? submission : "");
    cairn_strings_free(&allocation);
    return status;
}

static bool has_item(const cairn_strings *variables, const char *variable)
{
    const char *const found = cairn_strings_find(variables, variable);

    return found != NULL && strcmp(found, variable) == 0;
}

static void add_name(cairn_strings *names, const char *variable)
{
    if (cairn_strings_find(names, variable) == NULL) {
        cairn_strings_add(names, "%.*s", (int)strcspn(variable, "="), variable);
    }
}

/* Adds the names of the variables of `one` that belong to its allocation. */
static void find_names(const start *one, const start *neighbour, cairn_strings *names)
{
    const bool is_comparable = one->submission[0] != '\0' && strcmp(one->submission, neighbour->submission) == 0;

    for (size_t i = 0; i < one->variables.count; i++) {
        const char *const variable = one->variables.items[i];

        if (cairn_selects_devices(variable) || is_end_time(variable) ||
            (is_comparable && !has_item(&neighbour->variables, variable))) {
            add_name(names, variable);
        }
    }
}

/* The script may have put files into a directory, and may have yet to make it. So a path is renewed
 * only if the new one is a file, such as a list of hosts. */
static bool keeps_path(const char *earlier, const char *present)
{
    const char *const value = strchr(earlier, '=');
    const char *const path = strchr(present, '=');
    struct stat file;

    if (value == NULL || value[1] != '/') {
        return false;
    }
    return path == NULL || stat(path + 1, &file) != 0 || S_ISDIR(file.st_mode);
}

static const char *find_pair(const cairn_strings *pairs, const char *earlier)
{
    for (size_t i = 0; i + 1 < pairs->count; i += 2) {
        if (strcmp(pairs->items[i], earlier) == 0) {
            return pairs->items[i + 1];
        }
    }
    return NULL;
}

static const char *item_of(const start *allocation, const char *name)
{
    const char *const found = cairn_strings_find(&allocation->variables, name);

    return found != NULL ? found : name;
}

static void add_pairs(const start *starts, uint32_t count, const char *name, cairn_strings *pairs)
{
    const char *const present = item_of(&starts[count - 1], name);

    for (uint32_t i = 0; i + 1 < count; i++) {
        const char *const earlier = item_of(&starts[i], name);

        if (strcmp(earlier, present) != 0 && find_pair(pairs, earlier) == NULL && !keeps_path(earlier, present)) {
            cairn_strings_add(pairs, "%s", earlier);
            cairn_strings_add(pairs, "%s", present);
        }
    }
}

cairn_status cairn_renewal_read(const char *dir, cairn_strings *pairs, cairn_error *error)
{
    const uint32_t count = cairn_allocations_count(dir);
    cairn_strings names = {0};
    cairn_status status = CAIRN_OK;

    if (count < 2) {
        return CAIRN_OK;
    }
    start *const starts = calloc(count, sizeof *starts);

    if (starts == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the allocations");
    }
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = read_start(dir, i, &starts[i], error);
        names.has_failed |= starts[i].variables.has_failed;
    }
    for (uint32_t i = 1; i < count; i++) {
        find_names(&starts[i - 1], &starts[i], &names);
        find_names(&starts[i], &starts[i - 1], &names);
    }
    for (size_t i = 0; i < names.count; i++) {
        add_pairs(starts, count, names.items[i], pairs);
    }
    if (status == CAIRN_OK && (names.has_failed || pairs->has_failed)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for the variables of the allocations");
    }
    for (uint32_t i = 0; i < count; i++) {
        cairn_strings_free(&starts[i].variables);
    }
    free(starts);
    cairn_strings_free(&names);
    return status;
}

void cairn_renewal_apply(const cairn_strings *pairs, cairn_strings *environment)
{
    cairn_strings added = {0};

    for (size_t i = 0; i + 1 < pairs->count; i += 2) {
        const char *const earlier = pairs->items[i];
        const char *const present = pairs->items[i + 1];
        const char *const own = cairn_strings_find(environment, earlier);
        const bool is_unchanged = own != NULL ? strcmp(own, earlier) == 0 : strchr(earlier, '=') == NULL;

        if (is_unchanged && cairn_strings_find(&added, present) == NULL) {
            cairn_strings_remove(environment, earlier);
            cairn_strings_add(&added, "%s", present);
        }
    }
    for (size_t i = 0; i < added.count; i++) {
        if (strchr(added.items[i], '=') != NULL) {
            cairn_strings_add(environment, "%s", added.items[i]);
        }
    }
    environment->has_failed |= added.has_failed;
    cairn_strings_free(&added);
}
