#include "command/supervisor/translation/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <unistd.h>

#define VARIABLE_BYTES 256

/* ---------------------------------------------------------------- the environment */

static bool has_name(const char *variable, const char *name)
{
    return cairn_starts_with(variable, name) && variable[strlen(name)] == '=';
}

/* The script's TMPDIR may have been an earlier job's, and the launcher needs one. */
static bool has_lost_temporary(const cairn_translation *t)
{
    const char *const temporary = cairn_value_in(&t->request->environment, "TMPDIR");

    return temporary != NULL && access(temporary, W_OK) != 0;
}

/* srun would name its job step after the reporter. */
static bool gives_name(const cairn_translation *t)
{
    return t->call.dialect->is_srun && cairn_call_find(&t->call, OPTION_NAME, CAIRN_ANY_PROGRAM) == NULL;
}

bool translation_restores(const cairn_translation *t, const char *variable)
{
    bool is_found = (has_name(variable, "TMPDIR") && has_lost_temporary(t)) ||
                    (gives_name(t) && has_name(variable, t->call.dialect->name_variable)) ||
                    cairn_scheduler_lists(cairn_scheduler_current()->ids, variable) ||
                    has_name(variable, cairn_scheduler_variable_name(SCHEDULER_OVERLAP));

    for (const cairn_option_variable *at = t->call.dialect->variables; at->name != NULL; at++) {
        is_found = is_found || has_name(variable, at->name);
    }
    return is_found;
}

const char *const *translation_defaults(const cairn_translation *t)
{
    static const char *const none[] = {NULL};
    const char *const *const defaults = t->call.dialect->survey_defaults;

    for (const char *const *at = defaults; at != NULL && *at != NULL; at++) {
        if (cairn_strings_find(&t->request->environment, *at) != NULL) {
            return none;
        }
    }
    return defaults != NULL ? defaults : none;
}

void translation_environment(const cairn_translation *t, cairn_command *command)
{
    cairn_strings_add(&command->environment, "*");
    cairn_present_environment(&t->present, &t->request->environment, &command->environment);
    if (has_lost_temporary(t)) {
        const char *const own = getenv("TMPDIR"); /* mpirun would create it, in the way of a rollback */

        cairn_command_setenv(command, "TMPDIR", "%s", own != NULL && access(own, W_OK) == 0 ? own : "/tmp");
    }
}

static void set_environment(const cairn_translation *t, cairn_command *command)
{
    const cairn_dialect *const dialect = t->call.dialect;
    const char *const overlap = cairn_scheduler_current()->variables[SCHEDULER_OVERLAP];
    cairn_strings *const environment = &command->environment;

    translation_environment(t, command);
    for (const cairn_option_variable *at = dialect->variables; at->name != NULL; at++) {
        cairn_strings_remove(environment, at->name);
    }
    for (size_t i = environment->count; t->is_relaxed && i-- > 0;) {
        char name[VARIABLE_BYTES];

        if (i < environment->count && cairn_dialect_places(dialect, environment->items[i])) {
            (void)snprintf(name, sizeof name, "%s", environment->items[i]);
            cairn_strings_remove(environment, name);
        }
    }
    if (dialect->survey_variable != NULL && t->present.is_allocated) {
        cairn_strings_add(environment, "%s", dialect->survey_variable);
    }
    for (const char *const *at = translation_defaults(t); *at != NULL; at++) {
        cairn_strings_add(environment, "%s", *at);
    }
    /* mpirun's daemons must not wait for the steps that carry other ranks. */
    if (t->present.is_allocated && overlap != NULL && (!dialect->starts_job_step || t->overlaps)) {
        cairn_command_setenv(command, overlap, "1");
    }
}

/* ---------------------------------------------------------------- options */

static void add_option(const cairn_translation *t, const char *name, const char *value, cairn_command *command)
{
    if (value == NULL) {
        cairn_command_add(command, CAIRN_ARGV(name));
    } else if (t->call.dialect->uses_getopt && (name[1] == '-' || value[0] != '\0')) { /* it may be optional */
        cairn_strings_add(&command->arguments, "%s%s%s", name, name[1] == '-' ? "=" : "", value);
    } else {
        cairn_command_add(command, CAIRN_ARGV(name, value));
    }
}

static void add_number(const cairn_translation *t, const char *name, uint32_t number, cairn_command *command)
{
    char text[16];

    (void)snprintf(text, sizeof text, "%u", number);
    add_option(t, name, text, command);
}

static void add_packed(const cairn_translation *t, const char *name, cairn_pack *value, cairn_command *command)
{
    command->arguments.has_failed |= cairn_pack_string(value) == NULL;
    if (cairn_pack_ok(value) && value->bytes > 0) {
        add_option(t, name, (const char *)value->data, command);
    }
    free(value->data);
}

/* The launcher reads a copy of the file, with the present names. */
static cairn_status add_file(const cairn_translation *t, const cairn_call_option *option, const char *name,
                             cairn_command *command, cairn_error *error)
{
    const char *const given = option->values[0];
    const char *const start = option->row->role == OPTION_MAP ? cairn_map_file(given) : given;
    const uint64_t number = (uint64_t)(option - t->call.options);
    char path[CAIRN_PATH_BYTES];
    cairn_pack text = {0};
    cairn_pack value = {0};

    (void)cairn_rundir_numbered(path, t->caller.home, RUNDIR_TASK_HOSTS, number, NULL);
    cairn_present_rename(&t->present, option->file, &text);
    const cairn_status status = cairn_pack_ok(&text) ? cairn_replace_file(path, text.data, text.bytes, error)
                                                     : cairn_fail(error, CAIRN_E_NOMEM, "no memory for %s", given);

    if (!t->call.dialect->is_srun && t->files >= 0) { /* Open MPI 5 takes no rankfile with "-" in its path */
        (void)cairn_rundir_child(path, cairn_proc_path(path, getpid(), "fd/%d", t->files), RUNDIR_TASK_HOSTS, number,
                                 NULL);
    }
    cairn_pack_printf(&value, "%.*s%s%s", (int)(start - given), given, path,
                      start != given ? start + strcspn(start, ":") : "");
    add_packed(t, name, &value, command);
    free(text.data);
    return status;
}

static bool is_dropped(const cairn_translation *t, const cairn_call_option *option)
{
    const cairn_option_role role = option->row->role;
    char variable[VARIABLE_BYTES] = "";

    if (role == OPTION_PARAMETER || role == OPTION_VARIABLE) {
        (void)snprintf(variable, sizeof variable, "%s%s=", option->row->note, option->values[0]);
    }
    if (role == OPTION_EXCLUDE) { /* see add_excluded */
        return true;
    }
    return role >= OPTION_IMPLIED ||
           (t->is_relaxed && (cairn_option_places(role) || cairn_dialect_places(t->call.dialect, variable)));
}

static bool names_workdir(const char *option)
{
    const char *const word = option + strspn(option, "-");

    return strcmp(word, "wdir") == 0 || strcmp(word, "wd") == 0 || strcmp(word, "gwdir") == 0;
}

static cairn_status add_given(const cairn_translation *t, const cairn_call_option *option, cairn_command *command,
                              cairn_error *error)
{
    /* Of the variables, only one that names hosts comes here. */
    const char *const name = option->name[0] == '-' ? option->name : t->call.dialect->hosts_option;
    char outside[CAIRN_PATH_BYTES];
    cairn_pack hosts = {0};

    if (option->file != NULL) {
        return add_file(t, option, name, command, error);
    }
    if (option->row->role == OPTION_HOSTS) {
        cairn_present_rename(&t->present, option->values[0], &hosts);
        add_packed(t, name, &hosts, command);
    } else if (option->values[1] != NULL) {
        cairn_command_add(command, CAIRN_ARGV(name, option->values[0], option->values[1]));
    } else if (t->supplies && names_workdir(name)) { /* the supplier may have to restore that directory */
        add_option(t, name, "/", command);
    } else if (option->values[0] != NULL && option->row->role == OPTION_SURVEYED) { /* such as -wdir */
        add_option(t, name, cairn_call_outside(&t->call, option->values[0], outside), command);
    } else {
        add_option(t, name, option->values[0], command);
    }
    return CAIRN_OK;
}

/* Slurm keeps a host in the allocation for a while after it has failed. */
static void add_excluded(const cairn_translation *t, uint32_t program, cairn_command *command)
{
    const cairn_call_option *const option = cairn_call_find(&t->call, OPTION_EXCLUDE, program);
    cairn_pack hosts = {0};

    if (option != NULL && !t->is_relaxed) {
        cairn_present_rename(&t->present, option->file != NULL ? option->file : option->values[0], &hosts);
    }
    for (size_t i = 0; i < t->present.lost.count; i++) {
        cairn_pack_printf(&hosts, "%s%s", hosts.bytes > 0 ? "," : "", t->present.lost.items[i]);
    }
    for (size_t i = 0; i < hosts.bytes; i++) {
        hosts.data[i] = hosts.data[i] == '\n' ? ',' : hosts.data[i];
    }
    add_packed(t, "--exclude", &hosts, command);
}

/* "HOST:SLOTS" for each host that is left, unless the options' own hosts count. */
static void list_hosts_left(const cairn_translation *t, uint32_t program, char separator, cairn_pack *hosts)
{
    const cairn_allocation *const list = t->is_relaxed ? &t->given : &t->present.whole;
    cairn_allocation named = {0};

    for (uint32_t i = 0; !t->is_relaxed && named.nodes.count == 0 && i < t->call.program_count; i++) {
        if (i == program || program == CAIRN_ANY_PROGRAM) {
            hosts->failed |= !translation_named_hosts(t, i, &named);
        }
    }
    for (uint32_t i = 0; named.nodes.count == 0 && i < list->nodes.count; i++) {
        if (!translation_avoids(t, list->nodes.names[i])) {
            cairn_pack_bytes(hosts, &separator, hosts->bytes > 0);
            cairn_pack_printf(hosts, "%s:%u", list->nodes.names[i], list->tasks[i]);
        }
    }
    cairn_allocation_free(&named);
}

/* Without an allocation, mpirun knows only the hosts that it is told of. A node file still has
 * those that are lost. */
static bool needs_hosts(const cairn_present *present)
{
    return !present->is_allocated || (present->lost.count > 0 && cairn_scheduler_getenv(SCHEDULER_HOST_FILE) != NULL);
}

static void add_hosts_left(const cairn_translation *t, uint32_t program, cairn_command *command)
{
    cairn_pack hosts = {0};

    list_hosts_left(t, program, ',', &hosts);
    add_packed(t, "--host", &hosts, command);
}

/* The same for Hydra, which takes one list for all programs. Intel's takes slots only from a
 * -machinefile, and then ignores the number of ranks on each host that the script asks for. */
static cairn_status add_machines_left(const cairn_translation *t, cairn_command *command, cairn_error *error)
{
    const bool has_own_slots =
        !t->is_relaxed && (cairn_call_find(&t->call, OPTION_PER_NODE, CAIRN_ANY_PROGRAM) != NULL ||
                           cairn_value_in(&t->request->environment, "I_MPI_PERHOST") != NULL);
    char path[CAIRN_PATH_BYTES];
    cairn_pack hosts = {0};
    cairn_status status = CAIRN_OK;

    list_hosts_left(t, CAIRN_ANY_PROGRAM, '\n', &hosts);
    if (hosts.bytes > 0 || !cairn_pack_ok(&hosts)) {
        cairn_pack_u8(&hosts, '\n');
        (void)cairn_rundir_numbered(path, t->caller.home, RUNDIR_TASK_HOSTS, t->call.option_count, NULL);
        status = cairn_pack_ok(&hosts) ? cairn_replace_file(path, hosts.data, hosts.bytes, error)
                                       : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the hosts");
        add_option(t, has_own_slots ? "-f" : "-machinefile", path, command);
    }
    free(hosts.data);
    return status;
}

/* A relaxed srun has one component, since each would need hosts of its own. */
static void add_counts(const cairn_translation *t, uint32_t program, cairn_command *command)
{
    const cairn_call *const call = &t->call;
    uint32_t count = 0;

    for (uint32_t i = 0; t->is_relaxed && i < call->program_count; i++) {
        count += i == program || call->dialect->starts_job_step ? t->counts[i] : 0;
    }
    if (!t->is_relaxed && call->configuration != NULL && cairn_call_find(call, OPTION_COUNT, program) == NULL &&
        cairn_value_in(&t->request->environment, call->dialect->size_variable) == NULL) {
        count = translation_configured(call->configuration, UINT32_MAX, NULL);
    }
    if (count > 0) {
        add_number(t, call->dialect->count_option, count, command);
    }
    if (t->is_relaxed && call->dialect->starts_job_step) {
        const uint32_t hosts = (uint32_t)t->present.hosts.count;

        add_number(t, "--nodes", count < hosts ? count : hosts, command);
    }
}

/* ---------------------------------------------------------------- programs */

static void add_reporter(const cairn_translation *t, uint32_t program, cairn_command *command)
{
    const cairn_dialect *const dialect = t->call.dialect;
    const char *const search = cairn_call_value(&t->call, OPTION_PATH, program);
    char inside[CAIRN_PATH_BYTES];

    cairn_command_add(command, CAIRN_ARGV(t->view[0] != '\0' ? t->view : NULL, t->dir));
    cairn_command_add(command,
                      CAIRN_ARGV(t->tool, "report", cairn_workdir_into_view(&t->workdir, t->survey.directory, inside),
                                 dialect->rank_variable, dialect->size_variable, dialect->starts_job_step ? "1" : "0"));
    cairn_strings_add(&command->arguments, "%u", program);
    cairn_command_add(command, CAIRN_ARGV(t->call.programs[program].items[0]));
    cairn_command_add(command, CAIRN_ARGV(search != NULL ? search : "/"));
    cairn_command_add_line(command, t->container);
}

static void add_itself(const cairn_translation *t, uint32_t program, cairn_command *command)
{
    const char *const search = cairn_call_value(&t->call, OPTION_PATH, program);
    char outside[CAIRN_PATH_BYTES];

    if (search != NULL) {
        add_option(t, t->call.dialect->path_option, search, command);
    }
    const char *const *const words = (const char *const *)t->call.programs[program].items;

    cairn_command_add(command, CAIRN_ARGV(cairn_call_outside(&t->call, words[0], outside)));
    cairn_command_add(command, words + 1);
}

static cairn_status add_options(const cairn_translation *t, uint32_t program, cairn_command *command,
                                cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < t->call.option_count && status == CAIRN_OK; i++) {
        if (t->call.options[i].program == program && !is_dropped(t, &t->call.options[i])) {
            status = add_given(t, &t->call.options[i], command, error);
        }
    }
    return status;
}

static void add_launcher(const cairn_translation *t, cairn_command *command)
{
    set_environment(t, command);
    cairn_command_add(command,
                      CAIRN_ARGV(t->request->arguments.items[0], geteuid() == 0 ? t->call.dialect->for_root : NULL));
}

/* The call's options may say how hosts are reached. */
cairn_status translation_reach_command(const cairn_translation *t, cairn_command *command)
{
    add_launcher(t, command);
    cairn_command_add(command, t->call.dialect->always);
    const cairn_status status = add_options(t, 0, command, NULL);

    cairn_command_add(command, CAIRN_ARGV(t->call.dialect->is_hydra ? "-hosts" : "--host"));
    return status;
}

cairn_status translation_command(const cairn_translation *t, uint32_t itself, cairn_command *command,
                                 cairn_error *error)
{
    const cairn_call *const call = &t->call;
    const cairn_dialect *const dialect = call->dialect;
    const uint32_t programs = t->is_relaxed && dialect->starts_job_step ? 1 : call->program_count;
    cairn_status status = CAIRN_OK;

    add_launcher(t, command);
    if (dialect->is_hydra && needs_hosts(&t->present)) {
        status = add_machines_left(t, command, error);
    }
    for (uint32_t program = 0; program < programs; program++) {
        cairn_command_add(command, program == 0 ? dialect->always : CAIRN_ARGV(":"));
        cairn_command_add(command, program == 0 && t->is_relaxed ? dialect->relaxed : CAIRN_ARGV(NULL));
        if (gives_name(t)) {
            add_option(t, "--job-name", cairn_path_base(call->programs[program].items[0]), command);
        }
        if (status == CAIRN_OK) {
            status = add_options(t, program, command, error);
        }
        add_counts(t, program, command);
        if (dialect->is_srun) {
            add_excluded(t, program, command);
        } else if (!dialect->is_hydra && needs_hosts(&t->present)) {
            add_hosts_left(t, program, command);
        }
        (program == itself ? add_itself : add_reporter)(t, program, command);
    }
    return status;
}
