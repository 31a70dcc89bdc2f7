#include "command/cli/common.h"
#include "command/cli/options.h"
#include "command/cli/run/task.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/suggest.h"
#include "command/client/run_status.h"
#include "foundation/base/parse.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int cairn_cli_fail(const char *command, const cairn_error *error)
{
    cairn_cli_begin_message(command);
    fprintf(stderr, "%s\n", error->text);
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

static bool is_default_dir(const char *name)
{
    return cairn_starts_with(name, "cairn-") && (is_dir(name) || cairn_rundir_is_held(name, false, NULL)) &&
           !run_is_of_other_task(name);
}

/* The default DIRs of `cairn sbatch`. Links are left out: they are the later jobs of a run, or lead
 * to a DIR that the user has chosen. */
static cairn_names list_submitted(void)
{
    char place[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    const char *const parent = cairn_path_base(index_parent(place, ".", false));
    cairn_names ids = {0};
    cairn_strings dirs = {0};
    struct stat file;

    (void)cairn_dir_list(parent, slurm_is_id, &ids, NULL);
    for (size_t i = 0; i < ids.count; i++) {
        if (lstat(cairn_path_join(path, parent, ids.names[i]), &file) == 0 && S_ISDIR(file.st_mode) &&
            cairn_rundir_has(path, RUNDIR_SBATCH) && !chain_list_tasks(path, &dirs)) {
            cairn_strings_add(&dirs, "%s", path);
        }
    }
    cairn_names_free(&ids);
    return (cairn_names){.names = dirs.items, .count = dirs.count};
}

cairn_names cairn_cli_default_dirs(void)
{
    const char *const variable = cairn_config_text(CONFIG_DIR);
    cairn_names dirs = {0};

    if (variable == NULL || variable[0] == '\0') {
        (void)cairn_dir_list(".", is_default_dir, &dirs, NULL);
        if (dirs.count == 0) {
            cairn_names_free(&dirs);
            dirs = list_submitted();
        }
    } else if ((dirs.names = (char **)calloc(1, sizeof *dirs.names)) != NULL) {
        dirs.names[0] = strdup(variable);
        dirs.count = dirs.names[0] != NULL;
    }
    return dirs;
}

/* Keeps only the DIRs that are wanted, if there are any. Returns whether there are. */
static bool prefer(cairn_names *dirs, bool (*is_wanted)(const char *dir))
{
    size_t wanted = 0;

    for (size_t i = 0; i < dirs->count; i++) {
        char *const name = dirs->names[i];

        if (is_wanted(name)) {
            dirs->names[i] = dirs->names[wanted];
            dirs->names[wanted++] = name;
        }
    }
    while (wanted > 0 && dirs->count > wanted) {
        free(dirs->names[--dirs->count]);
    }
    return wanted > 0;
}

static bool is_own(const char *dir)
{
    return cairn_rundir_check_owner(dir, NULL) == CAIRN_OK;
}

static bool is_running(const char *dir)
{
    cairn_run_status status;

    if (!cairn_rundir_is_held(dir, false, NULL)) {
        return false;
    }
    /* The lease may be that of a host which has crashed. */
    if (cairn_run_status_read(dir, RUN_STATUS_WAITS, &status, NULL) != CAIRN_OK) {
        return true;
    }
    const bool is = status.state == RUN_RUNNING;

    cairn_run_status_free(&status);
    return is;
}

static bool is_resumable(const char *dir)
{
    return cairn_rundir_has(dir, RUNDIR_RECORD) && !contents_is_finished(dir) && !is_running(dir);
}

/* The runs of colleagues count only if the user has none. */
static cairn_names list_candidates(void)
{
    cairn_names dirs = cairn_cli_default_dirs();

    if (dirs.count > 1) {
        (void)prefer(&dirs, is_own);
    }
    return dirs;
}

/* Frees the list. */
static bool take_only(const char *command, cairn_names dirs, char dir[CAIRN_PATH_BYTES])
{
    const size_t count = dirs.count;
    cairn_pack names = {0};

    for (size_t i = 0; i < count; i++) {
        cairn_pack_printf(&names, "%s%s", i > 0 ? ", " : "", dirs.names[i]);
    }
    if (count == 1) {
        (void)cairn_path_format(dir, NULL, "%s", dirs.names[0]);
    } else if (count == 0) {
        (void)cairn_cli_usage_error(
            command, "no DIR was given, CAIRN_DIR is not set, and there is no run in ./cairn-* or ./.cairn");
    } else {
        (void)cairn_cli_usage_error(command, "no DIR was given, and there are several runs here: %s",
                                    cairn_pack_string(&names) != NULL ? (const char *)names.data : "...");
    }
    free(names.data);
    cairn_names_free(&dirs);
    return count == 1;
}

bool cairn_cli_default_dir(const char *command, char dir[CAIRN_PATH_BYTES])
{
    return take_only(command, list_candidates(), dir);
}

bool cairn_cli_running_dir(const char *command, char dir[CAIRN_PATH_BYTES])
{
    cairn_names dirs = list_candidates();

    if (cairn_config_is_set(CONFIG_DIR) || prefer(&dirs, is_running)) {
        return take_only(command, dirs, dir);
    }
    /* What a trial has left in ./cairn-* must not hide a batch job. */
    cairn_names submitted = list_submitted();
    const bool has_job = prefer(&submitted, is_own) && prefer(&submitted, is_running);

    cairn_names_free(has_job ? &dirs : &submitted);
    return take_only(command, has_job ? submitted : dirs, dir);
}

/* A mistyped command leaves an unfinished run too, but no snapshot. */
bool cairn_cli_resumable_dir(const char *command, char dir[CAIRN_PATH_BYTES])
{
    cairn_names dirs = list_candidates();

    if (dirs.count > 1 && prefer(&dirs, is_resumable)) {
        (void)prefer(&dirs, cairn_store_has_committed);
    }
    return take_only(command, dirs, dir);
}

char *cairn_cli_job_dir(const char *argument)
{
    static cairn_strings found;
    char dir[CAIRN_PATH_BYTES];
    struct stat file;

    if (argument == NULL || (stat(argument, &file) == 0 && S_ISDIR(file.st_mode)) || !index_find(argument, dir)) {
        return (char *)argument;
    }
    cairn_strings_add(&found, "%s", dir);
    return found.has_failed ? (char *)argument : found.items[found.count - 1];
}

bool cairn_cli_is_queued(const char *dir, cairn_error *why)
{
    char id[CAIRN_JOB_ID_BYTES];
    cairn_scheduler_job job;

    if (is_dir(dir) || !cairn_rundir_has(dir, RUNDIR_SBATCH) || chain_is_array(dir)) {
        return false;
    }
    const char *const system = chain_current_job(dir, id) ? submitter_read_job(dir, id, &job) : NULL;

    if (system != NULL) {
        (void)cairn_fail(why, CAIRN_E_NOT_FOUND, "%s: the run has not begun; %s job %s is %s", dir, system, id,
                         job.state[0] != '\0' ? job.state : "over");
    } else {
        (void)cairn_fail(why, CAIRN_E_NOT_FOUND, "%s: the run has not begun", dir);
    }
    return true;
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

void cairn_cli_explain_private(const char *command, const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_error note;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK &&
        cairn_rundir_of_run(path, dir, record->run, RUNDIR_OUTPUT, NULL) == CAIRN_OK && access(path, F_OK) != 0 &&
        errno == EACCES) {
        (void)cairn_fail(&note, CAIRN_E_ACCESS,
                         "only the run's owner can read all its files, so this may be incomplete");
        (void)cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL);
        (void)cairn_rundir_name_owner(path, &note);
        (void)cairn_cli_fail(command, &note);
    }
    cairn_run_record_free(record);
}

bool cairn_cli_locate(const char *command, const char *argument, char dir[CAIRN_PATH_BYTES], uint64_t *number)
{
    char record[CAIRN_PATH_BYTES];
    char name[CAIRN_RUNDIR_NAME_BYTES];
    uint64_t found = 0;
    cairn_error error;

    argument = cairn_cli_job_dir(argument);
    if (cairn_rundir_check_reader(argument, &error) != CAIRN_OK) {
        (void)cairn_cli_fail(command, &error);
        return false;
    }
    const bool is_located = locate(argument, dir, &found);

    if (found == 0 && !is_dir(argument) &&
        access(cairn_path_join(record, argument, cairn_rundir_name(name, RUNDIR_COMMIT, 0)), F_OK) == 0) {
        fprintf(stderr, "cairn: %s: %s is a copy of a snapshot: move it into a directory named snapshots\n", command,
                argument);
        return false;
    }
    if (is_located && (number != NULL || found == 0)) {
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

int cairn_cli_dir_operand(const char *command, const char *argument, char dir[CAIRN_PATH_BYTES])
{
    char default_dir[CAIRN_PATH_BYTES];

    if (argument == NULL && !cairn_cli_default_dir(command, default_dir)) {
        return CAIRN_EXIT_USAGE;
    }
    return cairn_cli_locate(command, argument != NULL ? argument : default_dir, dir, NULL) ? -1 : CAIRN_EXIT_FAILURE;
}

cairn_status cairn_cli_run_record(const char *dir, cairn_run_record **record, cairn_error *error)
{
    cairn_status status = cairn_run_record_read(dir, record, error);

    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

int cairn_cli_which(const cairn_usage *usage, int argc, char **argv, cli_snapshot *which)
{
    char default_dir[CAIRN_PATH_BYTES];
    uint64_t number = 0;

    *which = (cli_snapshot){.json = false};
    int code = cairn_cli_parse(usage, argc, argv, which);

    if (code >= 0) {
        return code;
    }
    if (argc - optind > 2) {
        return cairn_cli_usage_error(usage->name, "expected a DIR, a snapshot's directory, or a DIR and a number");
    }
    /* A number alone is a snapshot of the default DIR. If there is none, or that is a Slurm job's, it
     * may be a job's id. */
    cairn_names defaults = cairn_cli_default_dirs();
    if (argc - optind == 1 && (defaults.count != 1 || cairn_starts_with(defaults.names[0], ".cairn"))) {
        argv[optind] = cairn_cli_job_dir(argv[optind]);
    }
    cairn_names_free(&defaults);
    const bool has_dir = argc - optind == 2 ||
                         (argc - optind == 1 &&
                          (access(argv[optind], F_OK) == 0 || !cairn_cli_number(argv[optind], UINT64_MAX, &number)));
    if (!has_dir && !cairn_cli_default_dir(usage->name, default_dir)) {
        return argc == optind ? CAIRN_EXIT_USAGE : CAIRN_EXIT_FAILURE;
    }
    if (!cairn_cli_locate(usage->name, has_dir ? argv[optind++] : default_dir, which->dir, &which->number)) {
        return CAIRN_EXIT_FAILURE;
    }
    cairn_cli_explain_private(usage->name, which->dir);
    if (optind < argc && (which->number != 0 || !cairn_cli_number(argv[optind], UINT64_MAX, &which->number))) {
        return cairn_cli_usage_error(usage->name, "%s: not a snapshot number", argv[optind]);
    }
    return -1;
}
