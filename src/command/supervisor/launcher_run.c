/* Runs `cairn mpirun ...` without a script, as launcher_run.h describes. These are its rules:
 *
 * - The record has the command as it was typed, so that the same line finds its run again.
 * - The request is stored under the run's id, so a new run never finds that of an earlier one.
 * - A new run is recorded before its survey, since srun may wait for long, and `cairn stop` must
 *   reach it meanwhile.
 * - A resume surveys the stored request again. The hosts may be others, but not the environment.
 * - A run with neither a snapshot nor a journal begins anew, since a corrected hostfile may give it
 *   other ranks. */
#include "command/supervisor/launcher_run.h"

#include "command/supervisor/companion.h"
#include "command/supervisor/translation/typed.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/preloads.h"
#include "protocols/snapshot/store/store.h"

static cairn_status store_request(cairn_launcher_call *call, const char *const *job, cairn_error *error)
{
    if (cairn_typed_request(job, &call->request, error) != CAIRN_OK ||
        cairn_make_directories(call->home, error) != CAIRN_OK) {
        return error->status;
    }
    return cairn_step_request_write(call->home, &call->request, error);
}

cairn_status cairn_launcher_call_open(cairn_launcher_call *call, const cairn_run *run, cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    /* Programs that begin again get the present environment, unless the command is `cairn resume`. */
    const bool is_stored = run->record->launches > 0 && (run->has_state || options->is_resume);

    (void)cairn_rundir_of_run(call->home, options->dir, run->record->run, RUNDIR_CALL, NULL);
    const cairn_status status = is_stored ? cairn_step_request_read(call->home, &call->request, error)
                                          : store_request(call, options->job, error);

    if (status != CAIRN_OK || cairn_translate_paths(options->dir, &call->request, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_preloads_withhold(); /* all that starts from here is Cairn's, or has the request's environment */
    return CAIRN_OK;
}

int cairn_launcher_call_place(cairn_launcher_call *call, cairn_run *run, cairn_run_options *options,
                              cairn_program *program)
{
    const char *const *const typed = options->job;
    const uint32_t kills = options->kill_count;
    const int status = cairn_translate(&call->request, call->home, CAIRN_JOB_OTHER, options, &call->translation);

    if (status == CAIRN_TRANSLATED) {
        run->record->transparent = options->ranks;
        program->name = options->job[0];
        (void)cairn_path_format(program->path, NULL, "%s", program->name);
        if (run->has_state) {
            cairn_companion_recall(program, options);
        }
    } else if ((status & CAIRN_OF_LAUNCHER) != 0) { /* the user has seen it, and DIR is to have it too */
        const char *const complaint = cairn_translation_complaint(call->translation);

        cairn_console_log(run->console, complaint, strlen(complaint));
        cairn_output_copy_add(&run->console->copy, complaint, strlen(complaint));
    }
    options->job = typed;
    if (options->kill_count < kills) {
        cairn_console_print(run->console, CAIRN_WARNING,
                            "--kill names a rank that does not exist; the ranks are 0 to %u", options->ranks - 1);
    }
    return status;
}

/* The user's environment may hold secrets, so it stays only as long as the run may need it. */
void cairn_launcher_call_close(cairn_launcher_call *call, const cairn_run *run, int exit_status)
{
    cairn_translation_free(call->translation, exit_status);
    cairn_step_request_free(&call->request);
    if (call->home[0] != '\0' &&
        (run->record->launches == 0 ||
         (run->record->finished && !cairn_store_has_kept(run->options->dir, run->record->run) &&
          !cairn_inexact_exists(run->options->dir)))) {
        (void)cairn_remove_tree(call->home, NULL);
    }
}
