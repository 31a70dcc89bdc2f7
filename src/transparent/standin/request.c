#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/os/uses/uses.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/stdin/arrival.h"
#include "transparent/image/control.h"
#include "transparent/image/standin.h"

#include <errno.h>
#include <fcntl.h>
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
    request->files = (output_is_file(STDOUT_FILENO) ? 1U : 0) | (output_is_file(STDERR_FILENO) ? 2U : 0);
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

/* Whether a process has this pipe open with that access: S_IRUSR or S_IWUSR. */
static bool has_pipe(pid_t process, int pipe, mode_t access)
{
    char name[CAIRN_PATH_BYTES];
    struct stat about;

    if (fstat(pipe, &about) != 0 || !S_ISFIFO(about.st_mode)) {
        return false;
    }
    (void)cairn_path_format(name, NULL, "pipe:[%llu]", (unsigned long long)about.st_ino);
    CAIRN_USES_EACH(use, process, CAIRN_USES_DESCRIPTORS) {
        if (strcmp(use.path, name) == 0 && cairn_use_is_open_for(&use, access)) {
            return true;
        }
    }
    return false;
}

static bool is_of_script(pid_t process)
{
    return cairn_proc_has_mapped(process, "/" CAIRN_AGENT_NAME);
}

/* A driver keeps the launcher's input open and reads its output, perhaps through a shell. */
static bool has_driver(void)
{
    pid_t process = getppid();

    if (cairn_input_is_empty(STDIN_FILENO)) {
        return false;
    }
    for (; process > 1 && is_of_script(process); process = cairn_proc_parent(process)) {
        if (has_pipe(process, STDIN_FILENO, S_IWUSR) && has_pipe(process, STDOUT_FILENO, S_IRUSR)) {
            return true;
        }
    }
    return false;
}

cairn_step_joins request_choose_joining(void)
{
    const char *const order = getenv(cairn_config_name(CONFIG_JOIN));

    if (order != NULL && order[0] != '\0') {
        return strcmp(order, "0") != 0 ? CAIRN_JOINS_BY_ORDER : CAIRN_JOINS_NEVER;
    }
    return has_driver() ? CAIRN_JOINS_ITS_DRIVER : CAIRN_JOINS_ON_OFFER;
}
