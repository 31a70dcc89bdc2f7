#include "command/cli/snapshots/steps.h"

#include "foundation/base/array.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <unistd.h>

uint64_t *cairn_cli_unfinished_steps(const char *dir, size_t *count)
{
    char step[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t capacity = 0;

    *count = 0;
    for (uint64_t number = 1;
         cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL) == CAIRN_OK && access(step, F_OK) == 0; number++) {
        if (cairn_step_result_read(step, &(int){0}, NULL) != CAIRN_OK && cairn_rundir_has(step, RUNDIR_RECORD) &&
            CAIRN_RESERVE(numbers, capacity, *count + 1)) {
            numbers[(*count)++] = number;
        }
    }
    return numbers;
}
