#include "command/cli/run/default_dir.h"

#include "command/cli/run/detect.h"
#include "command/cli/run/task.h"
#include "command/start/facts.h"
#include "command/supervisor/identity.h"
#include "command/supervisor/record.h"
#include "command/supervisor/transparent.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"

/* Returns the number of ranks of the job's unfinished transparent run in DIR, or 0. */
static uint32_t ranks_of_unfinished(const char *dir, const char *const *job, bool *is_script)
{
    cairn_run_record *record = NULL;
    uint32_t ranks = 0;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished &&
        cairn_identity_same_arguments(&(cairn_identity){.job = job}, record)) {
        ranks = record->transparent;
        *is_script = record->script;
    }
    cairn_run_record_free(record);
    return ranks;
}

static bool has_unfinished(const char *usual, const char *const *job)
{
    char dir[CAIRN_PATH_BYTES];

    return run_find_task_dir(dir, usual) && ranks_of_unfinished(dir, job, &(bool){false}) > 0;
}

void run_default_dir(char dir[CAIRN_PATH_BYTES], const run_settings *settings)
{
    const char *const *const job = settings->run.job;
    char other[CAIRN_PATH_BYTES];

    if (!settings->transparent && !settings->script && !settings->is_in_front) {
        (void)cairn_path_format(dir, NULL, "cairn-%s", cairn_path_base(job[0]));
        return;
    }
    (void)cairn_path_format(settings->is_in_front ? other : dir, NULL, "cairn-%s", run_name_of(job));
    (void)cairn_path_format(settings->is_in_front ? dir : other, NULL, "cairn-%s", run_script_name_of(job));
    if (!has_unfinished(dir, job) && has_unfinished(other, job)) {
        (void)cairn_path_format(dir, NULL, "%s", other);
    }
}

static bool is_enclosed(const char *dir)
{
    cairn_invocation invocation = {0};
    const bool is = cairn_invocation_read(dir, &invocation, NULL) == CAIRN_OK &&
                    cairn_strings_find(&invocation.options, "enclosed") != NULL;

    cairn_invocation_free(&invocation);
    return is;
}

run_form run_continued_form(const cairn_run_options *options)
{
    bool is_script = false;

    if (options->start_over || ranks_of_unfinished(options->dir, options->job, &is_script) != 1) {
        return RUN_FORM_NONE;
    }
    if (!is_script) {
        return RUN_FORM_RANK;
    }
    if (!cairn_transparent_resumes(options)) { /* it begins again, in a container or not */
        return RUN_FORM_NONE;
    }
    return is_enclosed(options->dir) ? RUN_FORM_ENCLOSED : RUN_FORM_SCRIPT;
}

static bool has_named_snapshots(const char *dir, const char *const *job)
{
    cairn_run_record *record = NULL;
    const bool has = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->transparent == 0 &&
                     cairn_identity_same_arguments(&(cairn_identity){.job = job}, record) &&
                     cairn_run_has_snapshots(cairn_run_facts_of(dir, record));

    cairn_run_record_free(record);
    return has;
}

bool run_has_named_snapshots(const run_settings *settings)
{
    char usual[CAIRN_PATH_BYTES];

    if (settings->run.dir != NULL) {
        return has_named_snapshots(settings->run.dir, settings->run.job);
    }
    run_default_dir(usual, settings);
    CAIRN_DIR_EACH(entry, ".") { /* the name may end with a task's number or a hash */
        if (cairn_starts_with(entry.name, usual) && has_named_snapshots(entry.name, settings->run.job)) {
            return true;
        }
    }
    return false;
}
