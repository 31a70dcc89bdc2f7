#include "command/supervisor/translation/typed.h"

#include "command/supervisor/launcher/program.h"
#include "command/supervisor/translation/call.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/elf.h"
#include "foundation/os/limits.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

const char *const *cairn_typed_launcher(const char *const *job)
{
    if (strcmp(*job, "env") == 0) {
        do {
            job++;
        } while (*job != NULL && **job != '-' && strchr(*job, '=') != NULL);
    }
    return *job != NULL && cairn_is_launcher_name(cairn_path_base(*job)) ? job : NULL;
}

/* The words of one dialect are seldom valid in another, and then mean the same. */
void cairn_typed_host_files(const char *const *job, cairn_strings *paths)
{
    const cairn_dialect *const dialects[] = {&cairn_dialect_mpirun, &cairn_dialect_intel, &cairn_dialect_srun};

    while (*job != NULL && !cairn_is_launcher_name(cairn_path_base(*job))) {
        job++;
    }
    for (size_t i = 0; *job != NULL && i < CAIRN_COUNT_OF(dialects); i++) {
        cairn_call call = {0};
        const bool is_parsed =
            dialects[i]->is_srun == (strcmp(cairn_path_base(*job), "srun") == 0) &&
            cairn_call_preview(&call, dialects[i], (char *const *)job + 1, &(cairn_error){0}) == CAIRN_OK;

        for (size_t k = 0; is_parsed && k < call.option_count; k++) {
            if (call.options[k].path != NULL && call.options[k].row->role != OPTION_APP) {
                cairn_strings_add(paths, "%s", call.options[k].path);
            }
        }
        cairn_call_free(&call);
    }
}

bool cairn_is_launcher_record(const cairn_run_record *record)
{
    return record->transparent > 0 && !record->script && record->argument_count > 0 &&
           cairn_typed_launcher((const char *const *)record->arguments) != NULL;
}

/* These are the launchers that the agent replaces in a script (image/agent/launchers.c). */
static bool is_launcher_itself(const char *path)
{
    const char *const name = cairn_path_base(path);
    cairn_elf file = {0};
    const char *library = NULL;

    if (!cairn_elf_open(&file, path)) {
        return false;
    }
    bool is_one = false;

    for (const char *const *known = CAIRN_ARGV("mpiexec.hydra", "orterun", "prterun", "prte", "srun"); *known != NULL;
         known++) {
        is_one = is_one || strcmp(name, *known) == 0;
    }
    for (size_t at = 0; !is_one && (library = cairn_elf_needed(&file, &at)) != NULL;) {
        is_one = cairn_starts_with(library, "libopen-") || cairn_starts_with(library, "libpmix");
    }
    cairn_elf_close(&file);
    return is_one && strstr(path, "/pals/") == NULL;
}

static bool is_executable(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && access(path, X_OK) == 0;
}

/* The job may set a PATH of its own. */
static bool find_executable(const char *const *job, char path[CAIRN_PATH_BYTES])
{
    const char *const *const launcher = cairn_typed_launcher(job);
    const char *search = NULL;

    for (; job < launcher; job++) {
        search = cairn_starts_with(*job, "PATH=") ? *job + strlen("PATH=") : search;
    }
    if (search == NULL || strchr(*launcher, '/') != NULL) {
        return cairn_find_in_path(*launcher, path);
    }
    do {
        const int length = (int)strcspn(search, ":");

        if (cairn_path_format(path, NULL, "%.*s%s%s", length, search, length > 0 ? "/" : "", *launcher) == CAIRN_OK &&
            is_executable(path)) {
            return true;
        }
        search += length;
    } while (*search++ != '\0');
    return false;
}

/* Intel's mpirun is a script, which passes its arguments to the Hydra beside it. Under Grid Engine it
 * adds a host file, which the translation has to see. */
bool cairn_typed_find(const char *const *job, char path[CAIRN_PATH_BYTES])
{
    char found[CAIRN_PATH_BYTES];
    const cairn_step_request call = {.launcher = path, .arguments = {.items = (char *[]){found, NULL}, .count = 1}};
    const bool adds_hosts = strcmp(cairn_scheduler_current()->name, "Grid Engine") == 0;

    return find_executable(job, found) && realpath(found, path) != NULL &&
           (is_launcher_itself(path) || (!adds_hosts && cairn_step_request_family(&call) == LAUNCHER_INTEL));
}

cairn_status cairn_typed_request(const char *const *job, cairn_step_request *request, cairn_error *error)
{
    const char *const *const launcher = cairn_typed_launcher(job);
    char path[CAIRN_PATH_BYTES];
    struct rlimit limit;

    *request = (cairn_step_request){.workdir = getcwd(NULL, 0), .umask = umask(0)};
    (void)umask((mode_t)request->umask);
    if (request->workdir == NULL) {
        return cairn_fail_errno(error, errno, "the working directory", "find its path");
    }
    if (!cairn_typed_find(job, path)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: no such launcher in PATH", *launcher);
    }
    request->launcher = strdup(path);
    for (char **variable = environ; *variable != NULL; variable++) {
        cairn_strings_add(&request->environment, "%s", *variable);
    }
    for (const char *const *variable = job + 1; variable < launcher; variable++) {
        cairn_strings_remove(&request->environment, *variable);
        cairn_strings_add(&request->environment, "%s", *variable);
    }
    for (const char *const *word = launcher; *word != NULL; word++) {
        cairn_strings_add(&request->arguments, "%s", *word);
    }
    cairn_limits_lower();
    for (unsigned resource = 0; resource < RLIM_NLIMITS && getrlimit(resource, &limit) == 0; resource++) {
        cairn_strings_add(&request->limits, "%u=%llu", resource, (unsigned long long)limit.rlim_cur);
    }
    cairn_limits_lift();
    if (request->launcher == NULL || request->environment.has_failed || request->arguments.has_failed ||
        request->limits.has_failed) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the command");
    }
    return CAIRN_OK;
}
