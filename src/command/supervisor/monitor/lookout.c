#include "command/supervisor/monitor/lookout.h"

#include "command/supervisor/steps/standin.h"
#include "foundation/os/detour.h"
#include "foundation/os/host/bell.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <math.h>
#include <sys/stat.h>

#define FAR_SECONDS     1.0
#define UNASKED_SECONDS 3.0
#define ROUND_SECONDS   60.0 /* between two looks at everything, in case a ring was lost */
#define RECHECK_SECONDS 1.1  /* a file system may have the same time for all changes within a second */

cairn_lookout cairn_lookout_open(const cairn_run_options *options)
{
    return (cairn_lookout){.bell = cairn_news_bell(options->dir),
                           .options = options,
                           .may_cache = cairn_fs_type_at(options->dir) == CAIRN_FS_FUSE,
                           .has_rung = true};
}

void cairn_lookout_listen(cairn_lookout *lookout)
{
    lookout->has_rung = cairn_bell_clear(lookout->bell) || lookout->has_rung;
}

/* One call shows the requests of other hosts to the whole run (cairn_news_send). */
static bool is_touched(cairn_lookout *lookout, double now)
{
    char path[CAIRN_PATH_BYTES];
    struct statx about;

    (void)cairn_rundir_path(path, lookout->options->dir, RUNDIR_SNAPSHOT_REQUESTS, NULL);
    if (statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_MTIME, &about) != 0) {
        return true;
    }
    const uint64_t changed = ((uint64_t)about.stx_mtime.tv_sec << 32) + about.stx_mtime.tv_nsec;
    const bool has_changed = changed != lookout->requests_changed;
    const bool is_recheck = lookout->recheck_at > 0 && now >= lookout->recheck_at;

    lookout->requests_changed = changed;
    if (has_changed || is_recheck) {
        lookout->recheck_at = has_changed ? now + RECHECK_SECONDS : 0;
    }
    return has_changed || is_recheck;
}

void cairn_lookout_tick(cairn_lookout *lookout, bool is_root_here, double now)
{
    const bool is_step = lookout->options->kind.is_step;
    const bool is_unasked = !is_step && cairn_look_is_due(&lookout->unasked, UNASKED_SECONDS);

    lookout->has_far_news = (!is_step && cairn_look_is_due(&lookout->far, FAR_SECONDS) && is_touched(lookout, now)) ||
                            (is_unasked && lookout->may_cache);
    cairn_lookout_listen(lookout);
    lookout->is_round = !is_step && now - lookout->round_at >= ROUND_SECONDS;
    lookout->round_at = lookout->is_round ? now : lookout->round_at;
    /* A bell is found by its directory, so nobody rings once DIR is lost. */
    lookout->has_news = lookout->has_rung || lookout->has_far_news || lookout->is_round || lookout->bell < 0 ||
                        cairn_detour_is_taken() || (is_step && cairn_standin_is_released(lookout->options->step));
    lookout->checks_unasked = is_unasked || lookout->has_news;
    cairn_news_set(cairn_news_count() + (lookout->has_news || lookout->input != lookout->told_input),
                   is_root_here ? (double)INFINITY : 0);
    lookout->has_rung = false;
    lookout->told_input = lookout->input;
}
