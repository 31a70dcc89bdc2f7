/* Decides whether a command without --script runs once, as a job script, or as the ranks of a job.
 *
 * A start that continues a run in DIR keeps that run's mode, since its snapshots fit no other. For
 * a new run, detect.c examines the command. If that shows neither a launcher nor a sign of ranks,
 * the command runs as a script on a *guess* (rundir/steps/guess.h). When the mode proves wrong, the
 * ranks roll the files back and refuse, and the command starts again in the other mode. */
#include "command/cli/run/script.h"

#include "command/cli/run/detect.h"
#include "command/start/facts.h"
#include "command/supervisor/record.h"
#include "command/supervisor/steps/end.h"
#include "command/supervisor/translation/typed.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/guess.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

bool run_has_guessed(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    return access(cairn_path_join(path, dir, CAIRN_GUESS_FILE), F_OK) == 0;
}

/* Whether this start continues a transparent run in DIR, and then whether that is a script. */
static bool continues(const cairn_run_options *options, bool *is_script)
{
    cairn_run_record *record = NULL;
    const bool does = !options->start_over && cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK &&
                      record->transparent > 0 && (!record->finished || options->back_to > 0) &&
                      cairn_identity_same_arguments(&(cairn_identity){.job = options->job}, record) &&
                      (record->script || cairn_run_has_snapshots(cairn_run_facts_of(options->dir, record)));

    *is_script = does && record->script;
    cairn_run_record_free(record);
    return does;
}

bool run_may_guess(const cairn_run_options *options)
{
    return !continues(options, &(bool){false}) || run_has_guessed(options->dir);
}

run_mode run_choose_mode(const cairn_run_options *options)
{
    /* A script would run outside the container. */
    const bool may_guess = options->ranks == 0 && options->container == NULL;
    bool is_script = false;

    if (!continues(options, &is_script)) {
        return run_detect_mode(options->job, may_guess);
    }
    if (!is_script) {
        return RUN_AS_RANKS;
    }
    return may_guess && run_has_guessed(options->dir) ? RUN_AS_GUESSED_SCRIPT : RUN_AS_SCRIPT;
}

bool run_takes_launcher(const cairn_run_options *options, bool may_begin, uint32_t *ranks)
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
    return is_saved || (!is_script && (may_begin || is_launcher) && cairn_typed_find(options->job, path));
}

bool run_may_change_mode(const cairn_run_options *options)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    struct stat input;

    if (cairn_rundir_path(path, options->dir, RUNDIR_IS_SCRIPT, NULL) != CAIRN_OK || unlink(path) != 0 ||
        cairn_run_record_read(options->dir, &record, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_rundir_of_run(path, options->dir, record->run, RUNDIR_KEPT_INPUT, NULL);
    /* The files are rolled back. If a snapshot stays, the next start refuses. */
    (void)cairn_step_discard_snapshots(options->dir, record, NULL);
    cairn_run_record_free(record);
    int kept = fstat(STDIN_FILENO, &input) == 0 && S_ISREG(input.st_mode) ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    const bool has_input = kept < 0 || dup2(kept, STDIN_FILENO) == STDIN_FILENO;

    cairn_close(&kept);
    return has_input;
}
