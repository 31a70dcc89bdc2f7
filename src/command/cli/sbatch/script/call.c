/* Carries out a command with which a job script addresses the batch system (call.h). A script that
 * was restored still has the SLURM_JOB_ID of the job in which it began, so in `scancel` and
 * `scontrol` an earlier id of the run is replaced by the present one. */
#include "command/cli/sbatch/script/call.h"

#include "command/cli/sbatch/script/parts.h"
#include "foundation/rundir/originals.h"

#include <strings.h>

/* The script knows the id of the job in which it began, which may be an earlier one of the run. The
 * id is a whole argument, or the value of a JobId=. */
static void renew_ids(const script_call *call, cairn_strings *arguments)
{
    for (char *const *word = call->request->arguments.items; *word != NULL; word++) {
        const char *const equals = strncasecmp(*word, "job", 3) == 0 ? strchr(*word, '=') : NULL;
        const char *const id = equals != NULL ? equals + 1 : *word;
        const char *const before = word > call->request->arguments.items ? word[-1] : "";
        const bool is_value = strcmp(before, "-s") == 0 || strcmp(before, "--signal") == 0;
        const bool is_earlier = chain_has_link(&call->state, id) && !fields_equal(call->state.own_id, id);

        cairn_strings_add(arguments, "%.*s%s", (int)(id - *word), *word, is_earlier && !is_value ? call->start.id : id);
    }
}

static cairn_status control(script_call call, bool is_scontrol, int *result, cairn_error *error)
{
    cairn_step_request request = *call.request;
    cairn_status status;

    request.arguments = (cairn_strings){0};
    renew_ids(&call, &request.arguments);
    call.request = &request;
    if (request.arguments.has_failed) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for the arguments of %s", request.launcher);
    } else {
        status = is_scontrol ? script_scontrol(&call, result, error)
                             : cairn_step_execute(call.step, &request, NULL, result, error);
    }
    cairn_strings_free(&request.arguments);
    return status;
}

cairn_status script_call_execute(const char *step, const cairn_step_request *request, int *result, cairn_error *error)
{
    const char *const name = cairn_path_base(request->launcher);
    script_call call = {.step = step, .request = request, .start = cairn_scheduler_this_start()};
    cairn_status status;

    if (cairn_is_rehearsed(step)) {
        return cairn_fail(error, CAIRN_E_ACCESS, "the script calls %s, which a rehearsal could not take back", name);
    }
    (void)cairn_step_locate(step, call.dir, &(uint64_t){0});
    (void)FIELDS_READ(call.dir, &call.state, NULL);
    if (fields_equal(call.state.job, call.start.id)) {
        call.has_submission = FIELDS_READ(call.dir, &call.submission, NULL) == CAIRN_OK;
    } else {
        FIELDS_FREE(&call.state);
    }
    if (strcmp(name, "scontrol") == 0 || strcmp(name, "scancel") == 0) {
        status = control(call, strcmp(name, "scontrol") == 0, result, error);
    } else if (strcmp(name, "sbatch") == 0) {
        status = script_sbatch(&call, result, error);
    } else {
        status = cairn_step_execute(step, request, NULL, result, error);
    }
    FIELDS_FREE(&call.state);
    FIELDS_FREE(&call.submission);
    return status;
}
