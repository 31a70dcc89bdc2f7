#include "foundation/rundir/steps/step.h"

#include "foundation/base/array.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/checked_text.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/command_file.h"
#include "foundation/rundir/sums.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define RESULT_PREFIX "cairn-result "
#define RESULT_FORMAT 1
#define LINES_BYTES   64

#define MEMBER(type, field) CAIRN_MEMBER(cairn_step_request, type, field)

static const cairn_member members[] = {
    MEMBER(TEXT, launcher), MEMBER(LIST, arguments), MEMBER(LIST, environment),     MEMBER(LIST, limits),
    MEMBER(TEXT, workdir),  MEMBER(NUMBER, umask),   MEMBER(NUMBER, merges_errors), MEMBER(NUMBER, terminals),
    MEMBER(NUMBER, time),   MEMBER(NUMBER, files),   MEMBER(NUMBER, joins),
};
static const cairn_command_layout layout = {.format = 1, .members = members, .count = CAIRN_COUNT_OF(members)};

/* ---------------------------------------------------------------- directories */

static bool exists(const char *dir, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_numbered(path, dir, RUNDIR_STEP, number, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

/* The numbers have no gaps, so a binary search finds their end without a listing. */
static uint64_t first_unused(const char *dir)
{
    uint64_t used = 0;
    uint64_t unused = 1;

    while (unused < UINT32_MAX && exists(dir, unused)) {
        used = unused;
        unused *= 2;
    }
    while (unused - used > 1) {
        const uint64_t middle = used + ((unused - used) / 2);

        *(exists(dir, middle) ? &used : &unused) = middle;
    }
    return unused;
}

uint64_t cairn_step_count(const char *dir)
{
    return first_unused(dir) - 1;
}

cairn_status cairn_step_create(const char *dir, uint64_t *number, cairn_error *error)
{
    char steps[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t next = first_unused(dir);

    (void)cairn_rundir_path(steps, dir, RUNDIR_STEPS, NULL);
    if (next == 1) {
        if (mkdir(steps, CAIRN_DIRECTORY_MODE) != 0 && errno != EEXIST) {
            return cairn_fail_errno(error, errno, steps, "create the directory");
        }
        const cairn_status status = cairn_sync_directory(dir, error);
        if (status != CAIRN_OK) {
            return status;
        }
    }
    for (;; next++) {
        (void)cairn_rundir_numbered(path, dir, RUNDIR_STEP, next, NULL);
        if (mkdir(path, CAIRN_DIRECTORY_MODE) == 0) {
            break;
        }
        if (errno != EEXIST) {
            return cairn_fail_errno(error, errno, path, "create the directory");
        }
    }
    *number = next;
    return cairn_sync_directory(steps, error);
}

bool cairn_step_split(const char *step, char dir[CAIRN_PATH_BYTES], uint64_t *number)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t found = 0;

    if (!cairn_rundir_match(cairn_path_base(step), RUNDIR_STEP, &found) ||
        !cairn_rundir_match(cairn_path_base(cairn_path_parent(path, step)), RUNDIR_STEPS, NULL)) {
        return false;
    }
    (void)cairn_path_parent(dir, path);
    *number = found;
    return true;
}

bool cairn_step_locate(const char *step, char dir[CAIRN_PATH_BYTES], uint64_t *number)
{
    char real[CAIRN_PATH_BYTES];

    return realpath(step, real) != NULL && cairn_step_split(real, dir, number);
}

/* ---------------------------------------------------------------- the request */

cairn_status cairn_step_request_write(const char *step, const cairn_step_request *request, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, step, RUNDIR_STEP_REQUEST, 0, NULL);
    const cairn_status status = cairn_command_file_write(path, &layout, request, error);
    return status == CAIRN_OK ? cairn_sync_directory(step, error) : status;
}

cairn_status cairn_step_request_read(const char *step, cairn_step_request *request, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    *request = (cairn_step_request){0};
    (void)cairn_rundir_child(path, step, RUNDIR_STEP_REQUEST, 0, NULL);
    const cairn_status status = cairn_command_file_read(path, &layout, request, error);
    if (status == CAIRN_OK && (request->launcher == NULL || request->arguments.count == 0 || request->workdir == NULL ||
                               request->workdir[0] != '/')) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: launcher, arguments or workdir is missing or wrong", path);
    }
    return status;
}

void cairn_step_request_free(cairn_step_request *request)
{
    cairn_command_file_free(&layout, request);
    *request = (cairn_step_request){0};
}

bool cairn_step_request_is_command(const cairn_step_request *request)
{
    return cairn_scheduler_find_command(cairn_path_base(request->launcher)) != NULL;
}

/* Intel's Hydra starts its proxies through a program of its own, which lies beside it. */
cairn_launcher_family cairn_step_request_family(const cairn_step_request *request)
{
    const char *const name = cairn_path_base(request->launcher);
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%.*shydra_bstrap_proxy", (int)(name - request->launcher), request->launcher);
    if (cairn_starts_with(name, "mpi") && access(path, F_OK) == 0) {
        return LAUNCHER_INTEL;
    }
    if (strcmp(name, "mpiexec.hydra") == 0) {
        return LAUNCHER_HYDRA;
    }
    return strcmp(name, "srun") == 0 || strcmp(cairn_path_base(request->arguments.items[0]), "srun") == 0
               ? LAUNCHER_SLURM
               : LAUNCHER_OPEN_MPI;
}

cairn_status cairn_step_request_adopt(const cairn_step_request *request, cairn_error *error)
{
    for (size_t i = 0; i < request->limits.count; i++) {
        const char *at = request->limits.items[i];
        uint32_t resource = 0;
        uint64_t soft = 0;
        struct rlimit limit;

        if (cairn_take_u32(&at, &resource) && cairn_take_text(&at, "=") && cairn_take_u64(&at, &soft) &&
            resource < RLIM_NLIMITS && getrlimit(resource, &limit) == 0) {
            limit.rlim_cur = soft < limit.rlim_max ? soft : limit.rlim_max; /* the host may be another */
            (void)setrlimit(resource, &limit);
        }
    }
    (void)umask((mode_t)request->umask);
    return chdir(request->workdir) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, request->workdir, "enter");
}

/* ---------------------------------------------------------------- while it runs */

static cairn_status write_checked(const char *path, char text[static LINES_BYTES], cairn_error *error)
{
    const size_t bytes = strlen(text);

    return cairn_replace_file(path, text, bytes + cairn_checksum_line(text, bytes, text + bytes), error);
}

cairn_status cairn_step_signal_write(const char *step, uint64_t index, int signal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINES_BYTES];

    (void)snprintf(line, sizeof line, "%d\n", signal);
    (void)cairn_rundir_child(path, step, RUNDIR_STEP_SIGNAL, index, NULL);
    return write_checked(path, line, error);
}

cairn_status cairn_step_signal_read(const char *step, uint64_t index, int *signal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINES_BYTES];
    const char *at = line;
    uint32_t value = 0;

    (void)cairn_rundir_child(path, step, RUNDIR_STEP_SIGNAL, index, NULL);
    if (cairn_file_read_start(path, line, sizeof line) < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (!cairn_take_u32(&at, &value) || value == 0 || value >= NSIG || !cairn_take_text(&at, "\n") ||
        !cairn_checksum_line_holds(line, at)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not the number of a signal", path);
    }
    *signal = (int)value;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the result */

cairn_status cairn_step_result_write(const char *step, int status, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINES_BYTES];

    cairn_sums_complete(cairn_step_path(path, step, RUNDIR_STEP_OUTPUT));
    cairn_sums_complete(cairn_step_path(path, step, RUNDIR_STEP_ERRORS));
    (void)snprintf(line, sizeof line, RESULT_PREFIX "%d status %d\n", RESULT_FORMAT, status & UINT8_MAX);
    (void)cairn_rundir_child(path, step, RUNDIR_STEP_RESULT, 0, NULL);
    return write_checked(path, line, error);
}

cairn_status cairn_step_result_read(const char *step, int *status, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINES_BYTES];
    const char *at = line;
    uint32_t format = 0;
    uint32_t value = 0;

    (void)cairn_rundir_child(path, step, RUNDIR_STEP_RESULT, 0, NULL);
    if (cairn_file_read_start(path, line, sizeof line) < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (cairn_format_check(path, cairn_format_after(line, RESULT_PREFIX), RESULT_FORMAT, error) != CAIRN_OK) {
        return CAIRN_E_VERSION;
    }
    if (!cairn_take_text(&at, RESULT_PREFIX) || !cairn_take_u32(&at, &format) || !cairn_take_text(&at, " status ") ||
        !cairn_take_u32(&at, &value) || value > UINT8_MAX || !cairn_take_text(&at, "\n") ||
        !cairn_checksum_line_holds(line, at)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not the result of a step", path);
    }
    *status = (int)value;
    return CAIRN_OK;
}

const char *cairn_step_path(char path[CAIRN_PATH_BYTES], const char *step, cairn_rundir_entry entry)
{
    (void)cairn_rundir_child(path, step, entry, 0, NULL);
    return path;
}

bool cairn_step_has(const char *step, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return access(cairn_step_path(path, step, entry), F_OK) == 0;
}

/* ---------------------------------------------------------------- a launcher's exit status */

bool cairn_launcher_ends_on(int signal)
{
    return signal == SIGTERM || signal == SIGINT || signal == SIGHUP || signal == SIGQUIT || signal == SIGKILL;
}

/* A launcher dies of the signals that it does not catch. */
int cairn_launcher_status_on_signal(cairn_launcher_family family, int signal)
{
    const int of_death = 128 + signal;

    if (signal != SIGTERM && signal != SIGINT && (signal != SIGHUP || family != LAUNCHER_OPEN_MPI)) {
        return of_death;
    }
    const int statuses[] = {[LAUNCHER_OPEN_MPI] = CAIRN_EXIT_FAILURE,
                            [LAUNCHER_SLURM] = of_death,
                            [LAUNCHER_HYDRA] = signal,
                            [LAUNCHER_INTEL] = UINT8_MAX};

    return statuses[family];
}

/* srun exits with the highest status. Hydra combines the bits of all. */
int cairn_launcher_add_status(cairn_launcher_family family, int so_far, int status)
{
    if (family != LAUNCHER_SLURM) {
        return so_far | status;
    }
    return status > so_far ? status : so_far;
}
