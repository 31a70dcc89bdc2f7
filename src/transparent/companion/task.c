#include "transparent/companion/task.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/home.h"
#include "foundation/rundir/steps/outside.h"
#include "foundation/rundir/steps/task.h"
#include "foundation/rundir/sums.h"
#include "rank/runtime/proxy.h"
#include "transparent/companion/cores.h"

#include <signal.h>
#include <unistd.h>

/* A companion serves one rank, and these last as long as it does. */
static cairn_step_task task;
static cairn_strings command, environment;

/* A rank that was moved from a lost host has no cores of its own. */
static void bind_to_cores(void)
{
    cairn_task_cores cores;

    if (cairn_task_find_cores(&task, &cores)) {
        cores_bind(cores.sets, sizeof cores.sets);
    }
}

static void build_command(void)
{
    char self[CAIRN_PATH_BYTES];
    char tools[CAIRN_PATH_BYTES];

    command.has_failed = !cairn_proc_program(0, self);
    cairn_task_command(&task, command.has_failed ? "" : cairn_path_parent(tools, self), &command, &environment);
}

cairn_status task_adopt(companion *c, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char home[CAIRN_PATH_BYTES];

    if (!c->has_task) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_path(path, cairn_call_own_home(home, c->process->dir), RUNDIR_TASK_TABLE, NULL);
    const cairn_status status = cairn_task_read(path, c->rank, &task, NULL, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (c->is_replacement && cairn_task_get(&task, TASK_HOLDER) != NULL) {
        cairn_outside_warn(c->process->dir, &task, false);
    }
    cairn_enter(c->process);
    cairn_proxy.is_never_saved = cairn_task_get(&task, TASK_NATIVE) != NULL;
    cairn_exit_call(c->process);
    bind_to_cores();
    build_command();
    if (command.has_failed || environment.has_failed || environment.count == 0) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's arguments and environment");
    }
    c->argv = (const char *const *)command.items;
    c->environment = (const char *const *)environment.items;
    return CAIRN_OK;
}

const cairn_step_task *task_of_rank(void)
{
    return &task;
}

const char *task_field(cairn_task_field field)
{
    return cairn_task_get(&task, field);
}

cairn_status task_add_exports(companion *c, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_task exports = {0};

    if (!cairn_config_is_set(CONFIG_ENVIRONMENT) || environment.count > 0) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_numbered(path, c->process->dir, RUNDIR_ENVIRONMENT,
                                (uint64_t)cairn_config_number(CONFIG_ENVIRONMENT, 0), NULL);
    if (cairn_task_read(path, 0, &exports, NULL, error) != CAIRN_OK) {
        cairn_strings_free(&exports);
        return error->status;
    }
    for (const char *const *at = c->environment; *at != NULL; at++) {
        cairn_strings_add(&environment, "%s", *at);
    }
    for (size_t i = 0; i < exports.count; i++) {
        const char *const variable = exports.items[i] + 1;

        if (exports.items[i][0] == TASK_VARIABLE || cairn_strings_find(&environment, variable) == NULL) {
            cairn_strings_remove(&environment, variable);
            cairn_strings_add(&environment, "%s", variable);
        }
    }
    cairn_strings_free(&exports);
    if (environment.has_failed) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's environment");
    }
    c->environment = (const char *const *)environment.items;
    return CAIRN_OK;
}

/* Without a task, the companion's own launcher is the only one. */
bool task_has_terminal(void)
{
    const char *const reported = cairn_task_get(&task, TASK_TERMINAL);

    return reported != NULL ? reported[0] == '1' : isatty(STDOUT_FILENO) == 1;
}

const char *task_node(const char *host)
{
    const char *const home = cairn_task_get(&task, TASK_HOST);
    const char *const node = cairn_task_get(&task, TASK_NODE);

    return home != NULL && node != NULL && node[0] != '\0' && strcmp(home, host) == 0 ? node : host;
}

bool task_is_overdue(const companion *c, cairn_ending *ending)
{
    const char *at = cairn_task_get(&task, TASK_TIME_LIMIT);
    uint32_t seconds;
    uint32_t status;

    if (!cairn_take_u32(&at, &seconds) || !cairn_take_spaces(&at) || !cairn_take_u32(&at, &status) ||
        cairn_monotonic() - c->program.born_at < seconds) {
        return false;
    }
    *ending = (cairn_ending){.status = (int)status, .is_own = true};
    (void)snprintf(ending->text, sizeof ending->text, "the %s has reached its time limit of %u s%s",
                   c->is_step ? "step" : "job", seconds, c->is_step ? "" : CAIRN_ENDING_OVERDUE);
    return true;
}

int task_status_on_signal(int signal)
{
    return cairn_task_status_on_signal(&task, signal);
}

int task_status_without_memory(void)
{
    return (int)cairn_leading_u64(cairn_task_get(&task, TASK_MEMORY_STATUS), (uint64_t)task_status_on_signal(SIGKILL));
}

/* A task that failed before a rollback may succeed now. */
bool task_ends_alone(const companion *c, int exit_status)
{
    char path[CAIRN_PATH_BYTES];
    char home[CAIRN_PATH_BYTES];
    char text[16];

    if (cairn_task_get(&task, TASK_ENDS_ALONE) == NULL) {
        return false;
    }
    (void)cairn_detour_check(NULL);
    (void)cairn_rundir_numbered(path, cairn_call_own_home(home, c->process->dir), RUNDIR_TASK_STATUS, c->rank, NULL);
    if (exit_status == 0 && access(path, F_OK) != 0) {
        return true;
    }
    const int length = snprintf(text, sizeof text, "%d\n", exit_status);

    if (cairn_sums_replace(path, text, (size_t)length, NULL) != CAIRN_OK) {
        return false;
    }
    cairn_detour_hold(path); /* or a loss of DIR would turn the failure into a success */
    return true;
}
