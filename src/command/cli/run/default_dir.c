#include "command/cli/run/default_dir.h"

#include "command/cli/run/detect.h"
#include "command/cli/run/task.h"
#include "command/supervisor/identity.h"

static bool has_unfinished(const char *usual, const char *const *job)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    const bool has = run_find_task_dir(dir, usual) && cairn_run_record_read(dir, &record, NULL) == CAIRN_OK &&
                     !record->finished && record->transparent > 0 &&
                     cairn_identity_same_arguments(&(cairn_identity){.job = job}, record);

    cairn_run_record_free(record);
    return has;
}

void run_default_dir(char dir[CAIRN_PATH_BYTES], const run_settings *settings)
{
    const char *const *const job = settings->run.job;
    char other[CAIRN_PATH_BYTES];

    if (!settings->run.transparent) {
        (void)cairn_path_format(dir, NULL, "cairn-%s", cairn_path_base(job[0]));
        return;
    }
    (void)cairn_path_format(settings->is_in_front ? other : dir, NULL, "cairn-%s", run_name_of(job));
    (void)cairn_path_format(settings->is_in_front ? dir : other, NULL, "cairn-%s", run_script_name_of(job));
    if (!has_unfinished(dir, job) && has_unfinished(other, job)) {
        (void)cairn_path_format(dir, NULL, "%s", other);
    }
}
