/* A start that continues a run in DIR keeps that run's kind, since its snapshots fit no other. */
#include "command/cli/run/script.h"

#include "command/cli/run/detect.h"
#include "command/start/facts.h"
#include "command/supervisor/record.h"
#include "command/supervisor/translation/typed.h"

bool run_implies_script(const cairn_run_options *options)
{
    cairn_run_record *record = NULL;
    const bool continues = !options->start_over && cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK &&
                           record->script && (!record->finished || options->back_to > 0) &&
                           cairn_identity_same_arguments(&(cairn_identity){.job = options->job}, record);

    cairn_run_record_free(record);
    return continues || run_is_launcher(options->job);
}

bool run_takes_launcher(const cairn_run_options *options, uint32_t *ranks)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    *ranks = 1;
    if (cairn_typed_launcher(options->job) == NULL) {
        return false;
    }
    const bool is_open = !options->start_over && cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK &&
                         (!record->finished || options->back_to > 0);
    const bool is_script = is_open && record->script && run_is_launcher((const char *const *)record->arguments);
    const bool is_launcher = is_open && cairn_is_launcher_record(record);
    const bool is_saved = is_launcher && cairn_run_has_snapshots(cairn_run_facts_of(options->dir, record));

    if (is_launcher) {
        *ranks = record->transparent;
    }
    cairn_run_record_free(record);
    return is_saved || (!is_script && cairn_typed_find(options->job, path));
}
