#include "foundation/rundir/lost.h"

#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/step.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

void cairn_lost_prepare(const char *order, const char *dir, cairn_lost_role role)
{
    const bool is_step = role == CAIRN_LOST_IN_STEP;
    const char *const colon = order != NULL ? strchr(order, ':') : NULL;
    char whole[CAIRN_PATH_BYTES];
    char sign[CAIRN_PATH_BYTES];
    char run[CAIRN_RUN_BYTES];

    cairn_detour_prepare(NULL);
    if (colon == NULL || (is_step && !cairn_step_split(dir, whole, &(uint64_t){0}))) {
        return;
    }
    const char *const directory = is_step ? whole : dir;

    (void)snprintf(run, sizeof run, "%.*s", (int)(colon - order), order);
    (void)cairn_rundir_of_run(sign, directory, run, RUNDIR_UNRECORDED, NULL);
    cairn_detour_prepare(&(cairn_detour_plan){
        .directory = directory, .sign = sign, .base = colon + 1, .holds_nothing = role == CAIRN_LOST_IN_STANDIN});
}

bool cairn_lost_is_marked(const char *dir, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    struct stat sign;

    return cairn_rundir_of_run(path, dir, run, RUNDIR_UNRECORDED, NULL) == CAIRN_OK && stat(path, &sign) == 0 &&
           sign.st_size > 0;
}
