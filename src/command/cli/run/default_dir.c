#include "command/cli/run/default_dir.h"

#include "command/cli/run/detect.h"
#include "command/cli/run/task.h"
#include "command/start/facts.h"
#include "command/supervisor/identity.h"
#include "command/supervisor/record.h"
#include "command/supervisor/transparent.h"
#include "foundation/base/parse.h"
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

static run_stored stored_in(const char *dir, const run_settings *settings)
{
    cairn_run_record *record = NULL;
    run_stored stored = RUN_STORED_NOTHING;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK &&
        cairn_identity_same_arguments(&(cairn_identity){.job = settings->run.job}, record)) {
        if (record->transparent == 0 && cairn_run_has_snapshots(cairn_run_facts_of(dir, record))) {
            stored = RUN_STORED_NAMED_STATE;
        } else if (record->transparent > 0 && !record->finished && !settings->run.start_over) {
            stored = record->script ? RUN_STORED_SCRIPT : RUN_STORED_RANKS;
        }
    }
    cairn_run_record_free(record);
    return stored;
}

/* The name may end with a task's number or a hash. */
static bool may_be_default_dir(const char *name, const char *const names[static 3])
{
    return cairn_take_text(&name, "cairn-") && (cairn_starts_with(name, names[0]) ||
                                                cairn_starts_with(name, names[1]) || cairn_starts_with(name, names[2]));
}

run_stored run_find_stored(const run_settings *settings)
{
    const char *const *const job = settings->run.job;

    if (settings->run.dir != NULL) {
        return stored_in(settings->run.dir, settings);
    }
    const char *const names[] = {cairn_path_base(job[0]), run_name_of(job), run_script_name_of(job)};

    CAIRN_DIR_EACH(entry, ".") {
        const run_stored stored =
            may_be_default_dir(entry.name, names) ? stored_in(entry.name, settings) : RUN_STORED_NOTHING;

        if (stored != RUN_STORED_NOTHING) {
            return stored;
        }
    }
    return RUN_STORED_NOTHING;
}
