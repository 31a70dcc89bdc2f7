/* What the files behind call.h share. */
#ifndef CAIRN_CLI_SBATCH_SCRIPT_PARTS_H
#define CAIRN_CLI_SBATCH_SCRIPT_PARTS_H

#include "command/cli/sbatch/chain.h"
#include "command/supervisor/steps/command.h"

typedef struct script_call {
    const char *step;
    const cairn_step_request *request;
    char dir[CAIRN_PATH_BYTES]; /* of the script */
    cairn_scheduler_start start;
    bool has_submission; /* the job is one of `cairn sbatch`; otherwise these two are empty */
    batch_state state;
    batch_submission submission;
} script_call;

cairn_status script_scontrol(const script_call *call, int *result, cairn_error *error);
cairn_status script_sbatch(const script_call *call, int *result, cairn_error *error);

#endif
