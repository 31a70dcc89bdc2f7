/* Decides when the supervisor looks at the files of DIR (docs/internals/polling.md). It holds the
 * bell, and counts its rings (rundir/requests/news.h). */
#ifndef CAIRN_SUPERVISOR_MONITOR_LOOKOUT_H
#define CAIRN_SUPERVISOR_MONITOR_LOOKOUT_H

#include "command/supervisor/options.h"
#include "foundation/rundir/requests/news.h"

typedef struct cairn_lookout {
    int bell;       /* or -1 */
    bool has_rung;  /* since the last tick, so the next one is wanted at once */
    uint64_t input; /* set it to a number that grows with the copy of standard input, for the root */

    /* What the present tick has to do. */
    bool has_news;       /* any file may have changed */
    bool has_far_news;   /* so may those of the steps, since a process on another host has said so */
    bool is_round;       /* the next step is to be rung, in case it has missed a ring */
    bool checks_unasked; /* for what a user or a released version may have written without a ring */

    /* The rest is private. */
    const cairn_run_options *options;
    bool may_cache; /* the file system may show a new time long before the new name */
    uint64_t told_input;
    double round_at, recheck_at;
    uint64_t requests_changed; /* the time of RUNDIR_SNAPSHOT_REQUESTS */
    cairn_look far, unasked;
} cairn_lookout;

cairn_lookout cairn_lookout_open(const cairn_run_options *options);
/* Call it when the bell is readable. */
void cairn_lookout_listen(cairn_lookout *lookout);
/* Call it first in each tick. `is_root_here`: the ranks' changes come with a ring. */
void cairn_lookout_tick(cairn_lookout *lookout, bool is_root_here, double now);

#endif
