#include "foundation/scheduler/scheduler.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <stdlib.h>

static const char *value_of(const char *name)
{
    return name != NULL ? getenv(name) : NULL;
}

static const char *value_in(const cairn_scheduler *system, cairn_scheduler_variable variable)
{
    return value_of(system->variables[variable]);
}

static bool read_task(const cairn_scheduler *system, uint64_t *task)
{
    return cairn_parse_u64(value_in(system, SCHEDULER_ARRAY_TASK), system->first_task, UINT64_MAX, task);
}

static bool has_sign(const cairn_scheduler *system)
{
    const char *const *sign = system->signs;

    while (*sign != NULL && getenv(*sign) == NULL) {
        sign++;
    }
    return *sign != NULL && value_of(system->rival_sign) == NULL;
}

static bool has_prefix_in(const char *text, const char *const *prefixes)
{
    while (*prefixes != NULL && !cairn_starts_with(text, *prefixes)) {
        prefixes++;
    }
    return *prefixes != NULL;
}

const cairn_scheduler *cairn_scheduler_current(void)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        if (value_in(*system, SCHEDULER_JOB_ID) != NULL && has_sign(*system)) {
            return *system;
        }
    }
    return cairn_schedulers[0];
}

const char *cairn_scheduler_variable_name(cairn_scheduler_variable variable)
{
    const char *const name = cairn_scheduler_current()->variables[variable];

    return name != NULL ? name : "";
}

const char *cairn_scheduler_getenv(cairn_scheduler_variable variable)
{
    const cairn_scheduler *const system = cairn_scheduler_current();
    const bool is_of_array = variable == SCHEDULER_ARRAY_ID || variable == SCHEDULER_ARRAY_TASK;

    return is_of_array && !read_task(system, &(uint64_t){0}) ? NULL : value_in(system, variable);
}

uint64_t cairn_scheduler_number(cairn_scheduler_variable variable)
{
    return cairn_leading_u64(cairn_scheduler_getenv(variable), 0);
}

bool cairn_scheduler_has_job(void)
{
    return cairn_scheduler_getenv(SCHEDULER_JOB_ID) != NULL;
}

bool cairn_scheduler_was_requeued(void)
{
    return cairn_scheduler_has_job() && cairn_scheduler_number(SCHEDULER_RESTARTS) > 0;
}

uint64_t cairn_scheduler_host_memory(void)
{
    const uint64_t of_cpus =
        cairn_scheduler_number(SCHEDULER_MIB_PER_CPU) * cairn_scheduler_number(SCHEDULER_CPUS_ON_HOST);

    return cairn_leading_u64(cairn_scheduler_getenv(SCHEDULER_MIB_PER_HOST), of_cpus) << 20;
}

const char *cairn_scheduler_allocation_name(void)
{
    const bool lists_hosts = cairn_scheduler_current()->variables[SCHEDULER_HOSTS] != NULL;

    return cairn_scheduler_getenv(lists_hosts ? SCHEDULER_HOSTS : SCHEDULER_JOB_ID);
}

/* Callers ask this of every variable, and finding the present system searches them all. */
bool cairn_scheduler_is_of_job(const char *variable)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        if (has_prefix_in(variable, (*system)->of_job) && *system == cairn_scheduler_current()) {
            return true;
        }
    }
    return false;
}

bool cairn_scheduler_lists(const char *const *names, const char *variable)
{
    while (*names != NULL && !(cairn_starts_with(variable, *names) && variable[strlen(*names)] == '=')) {
        names++;
    }
    return *names != NULL;
}

bool cairn_in_batch_job(void)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        if (has_sign(*system)) {
            return true;
        }
    }
    return false;
}

bool cairn_scheduler_array_task(uint64_t *task)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        if (read_task(*system, task)) {
            return true;
        }
    }
    return false;
}

bool cairn_scheduler_is_seen_by_mpi(const char *variable)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        if (has_prefix_in(variable, (*system)->seen_by_mpi)) {
            return true;
        }
    }
    return false;
}

bool cairn_scheduler_is_client(const char *name)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        for (const char *const *client = (*system)->clients; *client != NULL; client++) {
            if (strcmp(*client, name) == 0) {
                return true;
            }
        }
    }
    return cairn_scheduler_find_command(name) != NULL;
}

/* Reads the arguments as getopt does. The operand "-" stands for standard input. */
static bool has_operand(const char *const *argv, const char *flags)
{
    for (argv++; *argv != NULL && (*argv)[0] == '-' && (*argv)[1] != '\0'; argv++) {
        const char *const valued = *argv + 1 + strspn(*argv + 1, flags);

        if (cairn_starts_with(*argv, "--")) { /* a command follows, or it is no submission */
            return true;
        }
        argv += strlen(valued) == 1 && argv[1] != NULL;
    }
    return *argv != NULL && strcmp(*argv, "-") != 0;
}

static bool needs_input(const cairn_scheduler_command *command, const char *const *argv, const char *errors)
{
    if (errors == NULL) {
        return command->flags != NULL && !has_operand(argv, command->flags);
    }
    return command->without_input != NULL && strstr(errors, command->without_input) != NULL;
}

bool cairn_scheduler_needs_input(const char *name, const char *const *argv, const char *errors)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        for (const cairn_scheduler_command *command = (*system)->run_once; command->name != NULL; command++) {
            if (strcmp(command->name, name) == 0 && needs_input(command, argv, errors)) {
                return true;
            }
        }
    }
    return false;
}
