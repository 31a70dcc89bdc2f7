#include "command/cli/snapshots/steps.h"

#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

uint64_t *cairn_cli_unfinished_steps(const char *dir, size_t *count)
{
    char step[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t listed = 0;

    *count = 0;
    (void)cairn_rundir_path(step, dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(step, RUNDIR_STEP, &numbers, &listed, NULL);
    for (size_t i = 0; i < listed / 2; i++) { /* the list has the highest first */
        const uint64_t higher = numbers[i];

        numbers[i] = numbers[listed - 1 - i];
        numbers[listed - 1 - i] = higher;
    }
    for (size_t i = 0; i < listed; i++) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, numbers[i], NULL);
        if (cairn_step_result_read(step, &(int){0}, NULL) == CAIRN_E_NOT_FOUND &&
            cairn_rundir_has(step, RUNDIR_RECORD)) {
            numbers[(*count)++] = numbers[i];
        }
    }
    return numbers;
}
