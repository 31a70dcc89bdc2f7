#include "command/cli/sbatch/script/call.h"

#include "command/cli/sbatch/script/parts.h"

cairn_status script_call_execute(const char *step, const cairn_step_request *request, int *result, cairn_error *error)
{
    const char *const name = cairn_path_base(request->launcher);
    script_call call = {.step = step, .request = request, .start = cairn_scheduler_this_start()};
    cairn_status status;

    (void)cairn_step_locate(step, call.dir, &(uint64_t){0});
    (void)fields_read(call.dir, RUNDIR_SBATCH_STATE, &call.state, NULL);
    if (fields_equal(&call.state, "job", call.start.id)) {
        (void)fields_read(call.dir, RUNDIR_SBATCH_SUBMISSION, &call.submission, NULL);
    } else {
        cairn_strings_free(&call.state);
    }
    if (strcmp(name, "scontrol") == 0) {
        status = script_scontrol(&call, result, error);
    } else if (strcmp(name, "sbatch") == 0) {
        status = script_sbatch(&call, result, error);
    } else {
        status = cairn_step_execute(step, request, NULL, result, error);
    }
    cairn_strings_free(&call.state);
    cairn_strings_free(&call.submission);
    return status;
}
