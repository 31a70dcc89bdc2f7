/* Finds new steps without a listing, so that a look costs the same after any number of them. */
#include "command/supervisor/steps/parts.h"

#include "foundation/base/array.h"

#include <unistd.h>

const char *cairn_steps_path(char path[CAIRN_PATH_BYTES], const cairn_steps *steps, uint64_t number)
{
    (void)cairn_rundir_numbered(path, steps->options->dir, RUNDIR_STEP, number, NULL);
    return path;
}

bool cairn_steps_has_file(const cairn_steps *steps, uint64_t number, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, cairn_steps_path(path, steps, number), entry, 0, NULL);
    return access(path, F_OK) == 0;
}

void cairn_steps_find_directories(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    for (; access(cairn_steps_path(path, steps, steps->next), F_OK) == 0; steps->next++) {
        const bool has_ended = cairn_steps_has_file(steps, steps->next, RUNDIR_STEP_RESULT);

        if (has_ended && !cairn_steps_has_file(steps, steps->next, RUNDIR_STEP_OUTPUT)) {
            continue;
        }
        if (!CAIRN_RESERVE(steps->of, steps->capacity, steps->count + 1)) {
            return;
        }
        steps->of[steps->count++] = (step){.life.number = steps->next};
        cairn_steps_tell(steps, steps->count - 1,
                         (cairn_step_event){.kind = CAIRN_STEP_ON_FOUND, .has_result = has_ended});
    }
}

void cairn_steps_find_requests(cairn_steps *steps)
{
    cairn_steps_find_directories(steps);
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_NEWS);
}
