#include "cli/common.h"
#include "base/parse.h"
#include "cli/options.h"
#include "rundir/paths.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int cairn_cli_fail(const char *command, const cairn_error *error)
{
    fprintf(stderr, "cairn: %s: %s\n", command, error->text);
    return cairn_exit_code(error->status);
}

void cairn_cli_step(char text[24], uint64_t step)
{
    (void)snprintf(text, 24, step == UINT64_MAX ? "-" : "%" PRIu64, step);
}

json_t *cairn_cli_json_step(uint64_t step)
{
    return step == UINT64_MAX ? json_null() : json_integer((json_int_t)step);
}

int cairn_cli_print_json(const char *command, json_t *value)
{
    cairn_error error;
    int failed =
        value == NULL || json_dumpf(value, stdout, JSON_INDENT(2)) != 0 || putchar('\n') == EOF || fflush(stdout) != 0;

    json_decref(value);
    if (failed) {
        (void)cairn_fail(&error, CAIRN_E_IO, "cannot write the JSON: %s", strerror(errno));
        return cairn_cli_fail(command, &error);
    }
    return CAIRN_EXIT_OK;
}

bool cairn_cli_number(const char *text, uint64_t max, uint64_t *number)
{
    return cairn_take_u64(&text, number) && *text == '\0' && *number >= 1 && *number <= max;
}

/* A DIR, also if it is called "snapshots" or has a number for a name. */
static bool is_dir(const char *real)
{
    return cairn_rundir_has(real, RUNDIR_RECORD) || cairn_rundir_has(real, RUNDIR_SNAPSHOTS);
}

static bool is_snapshots_folder(const char *real)
{
    return cairn_rundir_match(cairn_path_base(real), RUNDIR_SNAPSHOTS, NULL) && !is_dir(real);
}

static bool locate(const char *argument, char dir[CAIRN_PATH_BYTES], uint64_t *number)
{
    char *real = realpath(argument, NULL);
    struct stat found;
    char *slash;
    bool good = real != NULL && stat(real, &found) == 0 && strlen(real) < CAIRN_PATH_BYTES;

    *number = 0;
    if (good && !S_ISDIR(found.st_mode)) { /* a file of a snapshot */
        *strrchr(real, '/') = '\0';
    }
    if (good) {
        (void)snprintf(dir, CAIRN_PATH_BYTES, "%s", argument);
        slash = strrchr(real, '/');
        if (slash != NULL && !is_dir(real) && cairn_cli_number(slash + 1, UINT64_MAX, number)) {
            *slash = '\0';
            slash = strrchr(real, '/');
            if (slash != NULL && cairn_rundir_match(slash + 1, RUNDIR_SNAPSHOTS, NULL)) {
                *slash = '\0';
                (void)snprintf(dir, CAIRN_PATH_BYTES, "%s", real[0] != '\0' ? real : "/");
            } else {
                *number = 0;
            }
        }
    }
    if (good && *number == 0 && !S_ISDIR(found.st_mode)) {
        good = false;
    }
    if (good && *number == 0 && is_snapshots_folder(real)) {
        *strrchr(real, '/') = '\0';
        (void)snprintf(dir, CAIRN_PATH_BYTES, "%s", real[0] != '\0' ? real : "/");
    }
    free(real);
    return good;
}

bool cairn_cli_locate(const char *command, const char *argument, char dir[CAIRN_PATH_BYTES], uint64_t *number)
{
    uint64_t found = 0;

    if (locate(argument, dir, &found) && (number != NULL || found == 0)) {
        if (number != NULL) {
            *number = found;
        }
        return true;
    }
    fprintf(stderr, "cairn: %s: %s: %s\n", command, argument,
            access(argument, F_OK) != 0 ? strerror(errno)
            : number != NULL            ? "not a run directory or a snapshot"
                                        : "not a run directory");
    return false;
}

cairn_status cairn_cli_run_record(const char *dir, cairn_run_record **record, cairn_error *error)
{
    cairn_status status = cairn_run_record_read(dir, record, error);

    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

int cairn_cli_which(const cairn_usage *usage, int argc, char **argv, cli_snapshot *which)
{
    *which = (cli_snapshot){.json = false};
    int code = cairn_cli_parse(usage, argc, argv, which);

    if (code >= 0) {
        return code;
    }
    if (argc - optind != 1 && argc - optind != 2) {
        return cairn_cli_usage_error(usage->name, "expected a DIR, a snapshot's directory, or a DIR and a number");
    }
    if (!cairn_cli_locate(usage->name, argv[optind], which->dir, &which->number)) {
        return CAIRN_EXIT_FAILURE;
    }
    if (argc - optind == 2 && (which->number != 0 || !cairn_cli_number(argv[optind + 1], UINT64_MAX, &which->number))) {
        return cairn_cli_usage_error(usage->name, "%s: not a snapshot number", argv[optind + 1]);
    }
    return -1;
}
