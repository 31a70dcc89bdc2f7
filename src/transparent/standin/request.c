#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"
#include "transparent/image/standin.h"

#include <errno.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define PRELOAD    "LD_PRELOAD="
#define SEPARATORS ": "

static bool is_of_cairn(const char *variable)
{
    return cairn_starts_with(variable, PRELOAD) || cairn_starts_with(variable, CAIRN_STANDIN_LAUNCHER "=");
}

static void add_own_preloads(cairn_strings *environment, const char *list)
{
    cairn_pack text = {0};

    for (list += strspn(list, SEPARATORS); *list != '\0'; list += strspn(list, SEPARATORS)) {
        const size_t length = strcspn(list, SEPARATORS);
        const char *const slash = memrchr(list, '/', length);

        if (slash == NULL || !cairn_starts_with(slash, "/libcairn-")) {
            cairn_pack_printf(&text, "%s%.*s", text.bytes == 0 ? PRELOAD : ":", (int)length, list);
        }
        list += length;
    }
    if (text.bytes > 0 || !cairn_pack_ok(&text)) {
        cairn_strings_take(environment, &text);
    }
}

static void add_environment(cairn_strings *environment)
{
    for (char **entry = environ; *entry != NULL; entry++) {
        const char *variable = *entry;
        const bool was_hidden = cairn_take_text(&variable, CAIRN_STANDIN_HIDDEN);

        if (was_hidden && cairn_take_text(&variable, PRELOAD)) {
            add_own_preloads(environment, variable);
        } else if (!is_of_cairn(variable)) {
            cairn_strings_add(environment, "%s", variable);
        }
    }
}

static bool merges_errors(void)
{
    struct stat out;
    struct stat errors;

    return fstat(STDOUT_FILENO, &out) == 0 && fstat(STDERR_FILENO, &errors) == 0 && out.st_dev == errors.st_dev &&
           out.st_ino == errors.st_ino;
}

cairn_status request_describe(cairn_step_request *request, char **argv, cairn_error *error)
{
    const char *const launcher = getenv(CAIRN_STANDIN_LAUNCHER);
    struct rlimit limit;

    *request = (cairn_step_request){.workdir = getcwd(NULL, 0)};
    if (request->workdir == NULL) {
        return cairn_fail_errno(error, errno, "the working directory", "find its path");
    }
    request->launcher = launcher != NULL ? strdup(launcher) : NULL;
    request->merges_errors = merges_errors();
    request->terminals = (isatty(STDOUT_FILENO) ? 1U : 0) | (isatty(STDERR_FILENO) ? 2U : 0);
    request->files =
        (output_may_be_corrected(STDOUT_FILENO) ? 1U : 0) | (output_may_be_corrected(STDERR_FILENO) ? 2U : 0);
    request->time = cairn_wall_ms() / 1000;
    request->umask = umask(0);
    (void)umask((mode_t)request->umask & (S_IRWXG | S_IRWXO)); /* for the files of the step */
    for (; *argv != NULL; argv++) {
        cairn_strings_add(&request->arguments, "%s", *argv);
    }
    add_environment(&request->environment);
    for (unsigned resource = 0; resource < RLIM_NLIMITS && getrlimit(resource, &limit) == 0; resource++) {
        cairn_strings_add(&request->limits, "%u=%llu", resource, (unsigned long long)limit.rlim_cur);
    }
    return request->launcher != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
}
