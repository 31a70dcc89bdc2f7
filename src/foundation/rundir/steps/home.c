#include "foundation/rundir/steps/home.h"

#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

const char *cairn_call_home(char path[CAIRN_PATH_BYTES], const char *dir, const char *run, bool is_step)
{
    if (is_step) {
        return dir;
    }
    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_CALL, NULL);
    return path;
}

const char *cairn_call_own_home(char path[CAIRN_PATH_BYTES], const char *dir)
{
    const char *const run = cairn_config_text(CONFIG_RUN);

    return run != NULL ? cairn_call_home(path, dir, run, cairn_config_is_set(CONFIG_STEP)) : dir;
}
