#include "command/supervisor/translation/parts.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/scheduler/scheduler.h"

#include <strings.h>

/* The exit statuses after a time limit. */
#define TIMEOUT_OF_ORTE  110
#define TIMEOUT_OF_PRRTE 241
#define TIMEOUT_OF_SLURM (128 + SIGTERM)
#define TIMEOUT_OF_HYDRA 255

#define OUT_OF_MEMORY_OF_SLURM 1

/* ---------------------------------------------------------------- hosts */

static bool has_host(const cairn_strings *hosts, const char *name)
{
    return name != NULL && cairn_host_index(hosts, name) < hosts->count;
}

/* The launcher's name for a host may be an alias or an address. Those are given out in their
 * order. */
static const char *choose_node(const cairn_step_task *task, const cairn_strings *named, const cairn_strings *reported,
                               const cairn_strings *taken)
{
    const char *const host = cairn_task_get(task, TASK_HOST);
    const char *const of_system = cairn_task_getenv(task, cairn_scheduler_variable_name(SCHEDULER_THIS_HOST));

    if (has_host(named, host)) {
        return named->items[cairn_host_index(named, host)];
    }
    if (has_host(named, of_system) && !has_host(taken, of_system) && !has_host(reported, of_system)) {
        return of_system;
    }
    for (size_t i = 0; !cairn_is_this_host(host) && i < named->count; i++) {
        const char *const name = named->items[i];

        if (!has_host(reported, name) && !has_host(taken, name) && !cairn_is_this_host(name)) {
            return name;
        }
    }
    return host;
}

static void list_left(const cairn_translation *t, cairn_strings *named)
{
    for (uint32_t i = 0; !t->present.is_allocated && i < t->named.nodes.count; i++) {
        if (!translation_avoids(t, t->named.nodes.names[i])) {
            cairn_strings_add(named, "%s", cairn_present_host(&t->present, t->named.nodes.names[i]));
        }
    }
    for (size_t i = 0; i < t->present.hosts.count; i++) {
        cairn_strings_add(named, "%s", t->present.hosts.items[i]);
    }
}

static void add_nodes(cairn_translation *t)
{
    cairn_strings named = {0};
    cairn_strings reported = {0};
    cairn_strings nodes = {0}; /* one for each of the reported hosts so far */

    list_left(t, &named);
    for (uint32_t i = 0; i < t->survey.count; i++) {
        const char *const host = cairn_task_get(&t->survey.tasks[i], TASK_HOST);

        if (!has_host(&reported, host)) {
            cairn_strings_add(&reported, "%s", host);
        }
    }
    for (uint32_t i = 0; i < t->survey.count; i++) {
        cairn_step_task *const task = &t->survey.tasks[i];
        const size_t index = cairn_host_index(&reported, cairn_task_get(task, TASK_HOST));

        if (index == nodes.count) {
            cairn_strings_add(&nodes, "%s", choose_node(task, &named, &reported, &nodes));
        }
        task->has_failed |= index >= nodes.count || reported.has_failed || named.has_failed;
        cairn_task_add(task, TASK_NODE, "%s", index < nodes.count ? nodes.items[index] : "");
    }
    cairn_strings_free(&named);
    cairn_strings_free(&reported);
    cairn_strings_free(&nodes);
}

/* ---------------------------------------------------------------- one task */

static bool is_listed(const char *const *list, const char *variable)
{
    while (*list != NULL && strcmp(*list, variable) != 0) {
        list++;
    }
    return *list != NULL;
}

/* Paths are made from the job's id, so the program sees the one that the script knows. */
static void restore_variables(const cairn_translation *t, cairn_step_task *task)
{
    const cairn_strings *const of_script = &t->request->environment;
    const char *const *const defaults = translation_defaults(t);
    cairn_step_task kept = {.has_failed = task->has_failed};

    for (size_t i = 0; i < task->count; i++) {
        const char field = task->items[i][0];
        const char *const variable = task->items[i] + 1;
        const bool is_restored = field == TASK_VARIABLE && translation_restores(t, variable);
        const char *const own = is_restored ? cairn_strings_find(of_script, variable) : NULL;
        const bool is_scripts_only =
            cairn_scheduler_lists(CAIRN_ARGV(cairn_scheduler_variable_name(SCHEDULER_OVERLAP),
                                             cairn_scheduler_variable_name(SCHEDULER_RESTARTS)),
                                  variable);
        /* --overcommit gives all tasks of a host one core. */
        const bool is_confining = (field == TASK_CPUS || field == TASK_HOLDER) && t->is_relaxed;
        const char *const of_survey = t->call.dialect->survey_variable;
        const bool is_dropped =
            is_restored ? is_scripts_only || (of_survey != NULL && strcmp(variable, of_survey) == 0) : is_confining;

        if (own != NULL) {
            cairn_task_add(&kept, TASK_VARIABLE, "%s", own);
        } else if (!is_dropped && (field != TASK_VARIABLE || !is_listed(defaults, variable))) {
            cairn_strings_add(&kept, "%s", task->items[i]);
        }
    }
    for (const cairn_option_variable *at = t->call.dialect->variables; at->name != NULL; at++) {
        if (cairn_value_in(of_script, at->name) != NULL && cairn_task_getenv(&kept, at->name) == NULL) {
            cairn_task_add(&kept, TASK_VARIABLE, "%s", cairn_strings_find(of_script, at->name));
        }
    }
    cairn_strings_free(task);
    *task = kept;
}

/* A launcher falls back on another directory if the job has removed the rank's own. The rollback
 * brings that back before the program starts again. */
static void keep_workdir(const cairn_translation *t, uint32_t rank)
{
    const char *const first = rank < t->stored_count ? cairn_task_get(&t->stored[rank], TASK_WORKDIR) : NULL;
    cairn_step_task *const task = &t->survey.tasks[rank];
    cairn_step_task kept = {.has_failed = task->has_failed};
    char inside[CAIRN_PATH_BYTES];

    if (first == NULL) {
        return;
    }
    cairn_task_add(&kept, TASK_WORKDIR, "%s", cairn_workdir_inside(&t->workdir, first, inside));
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] != TASK_WORKDIR) {
            cairn_strings_add(&kept, "%s", task->items[i]);
        }
    }
    cairn_strings_free(task);
    *task = kept;
}

/* The survey has had no plugin of Slurm's, and wrappers read the rank from these. */
static void add_pmi_variables(const cairn_translation *t, uint32_t rank)
{
    const char *const plugin = cairn_call_value(&t->call, OPTION_MPI, CAIRN_ANY_PROGRAM);
    cairn_step_task *const task = &t->survey.tasks[rank];

    if (plugin != NULL && (strcmp(plugin, "pmi2") == 0 || strcmp(plugin, "cray_shasta") == 0) &&
        cairn_task_getenv(task, "PMI_RANK") == NULL) {
        cairn_task_add(task, TASK_VARIABLE, "PMI_RANK=%u", rank);
        cairn_task_add(task, TASK_VARIABLE, "PMI_SIZE=%u", t->survey.count);
    }
}

/* A relaxed srun has had one program for all. */
static uint32_t program_of(const cairn_translation *t, uint32_t rank)
{
    uint32_t program = 0;

    if (!t->is_relaxed) {
        (void)cairn_parse_u32(cairn_task_get(&t->survey.tasks[rank], TASK_PROGRAM), 0, t->call.program_count - 1,
                              &program);
        return program;
    }
    while (program + 1 < t->call.program_count && rank >= t->counts[program]) {
        rank -= t->counts[program++];
    }
    return program;
}

static cairn_status add_program(cairn_translation *t, uint32_t rank, cairn_error *error)
{
    const cairn_call *const call = &t->call;
    const uint32_t program = program_of(t, rank);
    const cairn_strings *const words = &call->programs[program];
    const char *const search = cairn_call_value(call, OPTION_PATH, program);
    cairn_step_task *const task = &t->survey.tasks[rank];
    cairn_strings configured = {0};

    if (call->configuration != NULL) {
        (void)translation_configured(call->configuration, rank, &configured);
        if (configured.count == 0) {
            return cairn_fail(error, CAIRN_E_INVALID, "--multi-prog %s: task %u has no program", words->items[0], rank);
        }
    }
    for (size_t i = 0; i < configured.count; i++) {
        cairn_task_add(task, TASK_ARGUMENT, "%s", configured.items[i]);
    }
    for (size_t i = call->configuration != NULL; i < words->count; i++) {
        cairn_task_add(task, TASK_ARGUMENT, "%s", words->items[i]);
    }
    if (search != NULL) {
        cairn_task_add(task, TASK_SEARCH, "%s", search);
    }
    if (program > 0 && !call->dialect->is_srun) { /* for mpi/front/comm/attributes.c */
        cairn_task_add(task, TASK_VARIABLE, "OMPI_COMM_WORLD_APPNUM=%u", program);
    }
    cairn_task_add(task, TASK_PART, "%u", program);
    task->has_failed |= configured.has_failed;
    cairn_strings_free(&configured);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- all tasks */

/* [DAYS-]HOURS[:MINUTES[:SECONDS]] with days; otherwise MINUTES[:SECONDS], or hours before those.
 * Slurm rounds up to minutes. */
static bool parse_slurm_time(const char *at, uint64_t *seconds)
{
    uint32_t parts[3] = {0};
    uint32_t days = 0;
    size_t count = 0;
    const bool has_days = strchr(at, '-') != NULL;

    if (strcasecmp(at, "infinite") == 0 || strcasecmp(at, "unlimited") == 0 || strcmp(at, "-1") == 0) {
        *seconds = 0;
        return true;
    }
    if (has_days && !(cairn_take_u32(&at, &days) && cairn_take_text(&at, "-"))) {
        return false;
    }
    while (count < 3 && (count == 0 || cairn_take_text(&at, ":")) && cairn_take_u32(&at, &parts[count])) {
        count++;
    }
    const uint64_t exact = has_days || count == 3
                               ? ((((((uint64_t)days * 24) + parts[0]) * 60) + parts[1]) * 60) + parts[2]
                               : ((uint64_t)parts[0] * 60) + parts[1];

    *seconds = (exact + 59) / 60 * 60;
    return count > 0 && *at == '\0';
}

static cairn_status add_endings(cairn_translation *t, cairn_error *error)
{
    const bool is_srun = t->call.dialect->is_srun;
    const cairn_call_option *const limit = cairn_call_find(&t->call, OPTION_TIME, CAIRN_ANY_PROGRAM);
    const cairn_call_option *const kills = cairn_call_find(&t->call, OPTION_KILL, CAIRN_ANY_PROGRAM);
    const bool is_hydra = t->call.dialect->is_hydra;
    const bool ends_alone = is_hydra || (is_srun && (kills == NULL || cairn_leading_u64(kills->values[0], 1) == 0));
    const int status = is_srun                                ? TIMEOUT_OF_SLURM
                       : is_hydra                             ? TIMEOUT_OF_HYDRA
                       : translation_is_orte(t->survey.tasks) ? TIMEOUT_OF_ORTE
                                                              : TIMEOUT_OF_PRRTE;
    uint64_t seconds = 0;

    if (limit != NULL && !(is_srun ? parse_slurm_time(limit->values[0], &seconds)
                                   : cairn_parse_u64(limit->values[0], 0, INT32_MAX, &seconds))) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s %s: is not a time", limit->name, limit->values[0]);
    }
    for (uint32_t i = 0; i < t->survey.count; i++) {
        if (seconds > 0 && seconds <= UINT32_MAX) {
            cairn_task_add(&t->survey.tasks[i], TASK_TIME_LIMIT, "%u %d", (uint32_t)seconds, status);
        }
        if (ends_alone && t->survey.count > 1) {
            cairn_task_add(&t->survey.tasks[i], TASK_ENDS_ALONE, "1");
        }
        if (is_srun) {
            cairn_task_add(&t->survey.tasks[i], TASK_MEMORY_STATUS, "%d", OUT_OF_MEMORY_OF_SLURM);
        }
        if (is_hydra) {
            cairn_task_add(&t->survey.tasks[i], TASK_SIGNAL_STATUS, "%s",
                           t->call.dialect == &cairn_dialect_intel ? "255" : "");
        }
    }
    return CAIRN_OK;
}

cairn_status translation_complete(cairn_translation *t, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    add_nodes(t);
    for (uint32_t i = 0; i < t->survey.count && status == CAIRN_OK; i++) {
        restore_variables(t, &t->survey.tasks[i]);
        keep_workdir(t, i);
        add_pmi_variables(t, i);
        status = add_program(t, i, error);
    }
    status = status == CAIRN_OK ? add_endings(t, error) : status;
    return status == CAIRN_OK ? translation_add_streams(t, error) : status;
}
