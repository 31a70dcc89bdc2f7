#include "command/cli/run/recall.h"

#include "command/cli/run/remember.h"
#include "command/start/facts.h"
#include "command/supervisor/identity.h"
#include "foundation/base/parse.h"
#include "foundation/os/path.h"
#include "foundation/rundir/claim/privacy.h"

#include <string.h>
#include <unistd.h>

void run_move_hook(cairn_invocation *stored, const char *workdir)
{
    const char *rest = cairn_strings_find(&stored->options, "hook");
    char path[CAIRN_PATH_BYTES];

    if (rest != NULL && stored->workdir != NULL && cairn_take_text(&rest, "hook=") &&
        cairn_take_text(&rest, stored->workdir) && cairn_take_text(&rest, "/") &&
        access(cairn_path_join(path, workdir, rest), X_OK) == 0) {
        cairn_strings_remove(&stored->options, "hook");
        cairn_strings_add(&stored->options, "hook=%s", path);
    }
}

/* A run without saved work may have failed for the very option that the user has now left out. */
static bool continues_work(const run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;
    cairn_run_record *record = NULL;

    if (options->is_resume || options->start_over || cairn_run_record_read(options->dir, &record, NULL) != CAIRN_OK) {
        return false;
    }
    const bool continues = cairn_identity_same_arguments(&(cairn_identity){.job = options->job}, record) &&
                           cairn_run_has_work(cairn_run_facts_of(options->dir, record));

    cairn_run_record_free(record);
    return continues;
}

int run_recall_options(run_settings *settings, cairn_invocation *stored)
{
    const size_t count = settings->given.count;
    int status = RUN_CONTINUE;

    if (!continues_work(settings) || cairn_invocation_read(settings->run.dir, stored, NULL) != CAIRN_OK) {
        return RUN_CONTINUE;
    }
    run_move_hook(stored, ".");
    for (size_t i = 0; i < stored->options.count && status == RUN_CONTINUE; i++) {
        const cairn_strings typed = {.items = settings->given.items, .count = count};
        const char *const option = stored->options.items[i];
        const char *const equals = strchr(option, '=');
        const cairn_usage_row *const row = run_find_option(option);

        if (run_keeps_option(&typed, option) && (equals != NULL) == (row->value != NULL)) {
            status = run_take_option(settings, row, equals != NULL ? equals + 1 : NULL);
        }
    }
    cairn_privacy_choose(settings->run.share);
    return status;
}
