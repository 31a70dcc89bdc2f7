#include "command/supervisor/monitor/input.h"

#include "command/supervisor/stdin/further.h"

cairn_verdict cairn_verdict_on_input(const cairn_error *error)
{
    cairn_verdict verdict = cairn_verdict_failed(
        error->status == CAIRN_E_STATE ? CAIRN_EXIT_USAGE : cairn_exit_code(error->status), "%s", error->text);

    verdict.is_of_output = true;
    return verdict;
}

void cairn_verdict_end_input(const cairn_job_input *input, cairn_verdict *verdict)
{
    cairn_error error;

    if (verdict->outcome == CAIRN_OUTCOME_DONE) {
        cairn_input_stream_finish(input->stream);
    }
    if (verdict->outcome == CAIRN_OUTCOME_RESTART) {
        return;
    }
    if (verdict->outcome != CAIRN_OUTCOME_DONE && !verdict->is_own) {
        cairn_further_put_back(input);
    } else if (cairn_further_flush(input, &error) != CAIRN_OK) {
        *verdict = cairn_verdict_on_input(&error);
    }
}
