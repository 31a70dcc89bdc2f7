#include "command/cli/runs/entry.h"

#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/index.h"
#include "command/client/run_status.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/config.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_BYTES 512 /* the unit of st_blocks */

bool runs_is_dir(const char *dir)
{
    batch_queued queued = {0};
    batch_state state = {0};
    const bool is = cairn_rundir_was_used(dir) ||
                    (FIELDS_READ(dir, &queued, NULL) == CAIRN_OK && queued.token != NULL) ||
                    (FIELDS_READ(dir, &state, NULL) == CAIRN_OK && state.token != NULL);

    FIELDS_FREE(&queued);
    FIELDS_FREE(&state);
    return is;
}

/* ---------------------------------------------------------------- one run */

static void take_status(runs_entry *entry, const cairn_run_status *status)
{
    entry->state = cairn_run_state_names[status->state];
    entry->is_active = status->state == RUN_RUNNING;
    entry->is_finished = status->state == RUN_FINISHED;
    entry->snapshot = status->snapshot.number;
    entry->started = status->started > 0 ? status->started : entry->started;
    if (status->slurm_job != 0) {
        (void)snprintf(entry->job, sizeof entry->job, "%" PRIu64, status->slurm_job);
    }
    for (uint32_t i = 0; status->record != NULL && i < status->record->argument_count; i++) {
        cairn_strings_add(&entry->command, "%s", status->record->arguments[i]);
    }
}

/* The record has only the path of the script's copy. A task's submission is that of its array. */
static void take_submitted_command(runs_entry *entry)
{
    char parent[CAIRN_PATH_BYTES];
    batch_queued queued = {0};
    const bool is_task = !cairn_rundir_has(entry->dir, RUNDIR_SBATCH_QUEUED);

    (void)FIELDS_READ(is_task ? cairn_path_join(parent, entry->dir, "..") : entry->dir, &queued, NULL);
    if (queued.words.count > 0) {
        cairn_strings_free(&entry->command);
    }
    fields_add_all(&entry->command, &queued.words);
    FIELDS_FREE(&queued);
}

/* Whether the job has recorded its end, so that the batch system need not be asked. */
static bool has_job_ended(const runs_entry *entry)
{
    batch_state state = {0};
    const bool has =
        FIELDS_READ(entry->dir, &state, NULL) == CAIRN_OK && fields_equal(state.job, entry->job) && state.status.is_set;

    FIELDS_FREE(&state);
    return has;
}

static void take_job(runs_entry *entry)
{
    cairn_scheduler_job job;

    take_submitted_command(entry);
    if (entry->is_active || has_job_ended(entry)) {
        return;
    }
    entry->is_job_unknown = submitter_read_job(entry->dir, entry->job, &job) == NULL;
    if (job.is_active) {
        entry->state = job.has_processes ? cairn_run_state_names[RUN_RUNNING] : "queued";
        entry->is_active = true;
        entry->is_finished = false;
    }
}

runs_entry runs_entry_read(const char *dir)
{
    runs_entry entry = {.dir = dir, .state = "unstarted"};
    char job[CAIRN_JOB_ID_BYTES];
    cairn_run_status status;
    cairn_error error;
    struct stat about;

    entry.started = stat(dir, &about) == 0 ? (double)about.st_mtime : 0;
    if (cairn_run_status_read(dir, RUN_STATUS_WAITS, &status, &error) == CAIRN_OK) {
        take_status(&entry, &status);
        cairn_run_status_free(&status);
    } else if (error.status != CAIRN_E_NOT_FOUND) {
        entry.state = "unknown";
        entry.error = error;
    }
    if (chain_current_job(dir, job)) {
        memcpy(entry.job, job, sizeof job);
        take_job(&entry);
    }
    return entry;
}

// NOLINTNEXTLINE(misc-no-recursion): the length of a path limits the depth
static uint64_t bytes_below(const char *dir, const char *path)
{
    char below[CAIRN_PATH_BYTES];
    struct stat file;
    uint64_t bytes = 0;

    CAIRN_DIR_EACH(child, path) {
        /* An entry of DIR itself may be a link to another disk. */
        if (!cairn_rundir_owns(dir, cairn_path_join(below, path, child.name)) ||
            (path == dir ? stat(below, &file) : lstat(below, &file)) != 0) {
            continue;
        }
        const uint64_t own = (uint64_t)file.st_blocks * BLOCK_BYTES;

        bytes += S_ISDIR(file.st_mode) ? own + bytes_below(dir, below) : own / (file.st_nlink > 0 ? file.st_nlink : 1);
    }
    return bytes;
}

uint64_t runs_disk_bytes(const char *dir)
{
    return bytes_below(dir, dir);
}

/* ---------------------------------------------------------------- finding them */

static void add_children(cairn_strings *paths, const char *parent)
{
    CAIRN_DIR_EACH(child, parent) {
        cairn_strings_add(paths, "%s/%s", parent, child.name);
    }
}

void runs_find_tasks(cairn_strings *dirs, const char *array)
{
    char path[CAIRN_PATH_BYTES];

    if (!chain_is_array(array)) {
        return;
    }
    CAIRN_DIR_EACH(child, array) {
        if (slurm_is_id(child.name) && runs_is_dir(cairn_path_join(path, array, child.name))) {
            cairn_strings_add(dirs, "%s", path);
        }
    }
}

static int by_path(const void *a, const void *b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

void runs_find(cairn_strings *dirs, bool is_all)
{
    const char *const variable = cairn_config_text(CONFIG_DIR);
    char path[CAIRN_PATH_BYTES];
    cairn_strings paths = {0};
    cairn_strings found = {0};
    struct stat file;

    cairn_strings_add(&paths, ".");
    cairn_strings_add(&paths, "%s", variable != NULL ? variable : ".");
    add_children(&paths, ".");
    add_children(&paths, index_parent(path, ".", false));
    if (is_all) {
        index_list(&paths);
    }
    for (size_t i = 0; i < paths.count; i++) {
        if (stat(paths.items[i], &file) == 0 && S_ISDIR(file.st_mode) && runs_is_dir(paths.items[i]) &&
            realpath(paths.items[i], path) != NULL) {
            cairn_strings_add(&found, "%s", path);
            runs_find_tasks(&found, path);
        }
    }
    if (found.count > 1) {
        qsort((void *)found.items, found.count, sizeof *found.items, by_path);
    }
    const size_t length = getcwd(path, sizeof path) != NULL ? strlen(path) : 0;

    for (size_t i = 0; i < found.count; i++) {
        const char *const dir = found.items[i];
        const bool is_below = length > 0 && cairn_starts_with(dir, path) && dir[length] == '/';

        if (i == 0 || strcmp(dir, found.items[i - 1]) != 0) {
            cairn_strings_add(dirs, "%s", is_below ? dir + length + 1 : dir);
        }
    }
    dirs->has_failed = dirs->has_failed || paths.has_failed || found.has_failed;
    cairn_strings_free(&paths);
    cairn_strings_free(&found);
}
