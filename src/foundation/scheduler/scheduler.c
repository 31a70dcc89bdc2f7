#include "foundation/scheduler/scheduler.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <stdlib.h>

static const char *value_in(const cairn_scheduler *system, cairn_scheduler_variable variable)
{
    return system->variables[variable] != NULL ? getenv(system->variables[variable]) : NULL;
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
        if (value_in(*system, SCHEDULER_JOB_ID) != NULL) {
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
    return value_in(cairn_scheduler_current(), variable);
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

bool cairn_scheduler_is_of_job(const char *variable)
{
    return has_prefix_in(variable, cairn_scheduler_current()->of_job);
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
        for (const char *const *sign = (*system)->signs; *sign != NULL; sign++) {
            if (getenv(*sign) != NULL) {
                return true;
            }
        }
    }
    return false;
}

bool cairn_scheduler_array_task(uint64_t *task)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        const char *const value = value_in(*system, SCHEDULER_ARRAY_TASK);

        if (value != NULL && cairn_parse_u64(value, (*system)->first_task, UINT64_MAX, task)) {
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

bool cairn_scheduler_has_directive(const char *script)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        const char *const directive = (*system)->directive;

        for (const char *at = script; directive != NULL && (at = strstr(at, directive)) != NULL; at++) {
            if (at == script || at[-1] == '\n') {
                return true;
            }
        }
    }
    return false;
}
