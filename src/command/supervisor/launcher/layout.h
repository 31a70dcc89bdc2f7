/* The hosts of a step's ranks. The script's launcher has chosen them (translation/), and each
 * launch repeats that choice as far as those hosts are left (cores/placement.h). The companions
 * bind themselves. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_LAYOUT_H
#define CAIRN_SUPERVISOR_LAUNCHER_LAYOUT_H

#include "command/supervisor/launcher/job_kind.h"
#include "command/supervisor/launcher/launcher.h"

typedef struct cairn_layout {
    cairn_job_kind job;
    cairn_allocation pool; /* the hosts that the step may use, and their slots */
    uint32_t *host_of;     /* for each rank, an index into the pool, or CAIRN_NO_HOST */
    bool is_refitted;      /* those are not the hosts that the user has asked for */
    cairn_strings silent;  /* the hosts of the pool that were down at the survey */
    bool is_in_order;      /* mpirun numbers its daemons as the pool's hosts */
    cairn_strings notes;   /* for the log: how it differs from what the script has asked for */
    /* The survey's launcher, if it has proved to be an mpirun of this release of Open MPI; or NULL. */
    const char *mpirun;
    uint32_t mpirun_major;
    /* If the ranks are to run inside a job step: cairn-task, which takes them there, and a function
     * that is called before each launch for which no host is lost. Otherwise NULL. */
    const char *entry_tool;
    void (*renew_job_step)(void *context);
    /* Before a relaunch: reads the user's hostfile again, and changes the pool, also if `hosts`
     * has lost all of it. May be NULL. */
    void (*renew_hosts)(void *context, const cairn_hosts *hosts);
    /* Waits for the survey's launcher to exit, and passes on what it has printed. May be NULL. */
    void (*await_survey)(void *context);
    /* Changes the options after the ranks have rolled back in order to run natively. */
    cairn_status (*fall_back)(void *context, cairn_run_options *options, cairn_error *error);
    void *context;
} cairn_layout;

/* The supervisor sets itself up while the survey's launcher exits. This must follow before anything
 * else writes to the step's streams, or is launched. `layout` may be NULL. */
void cairn_layout_await_survey(const cairn_layout *layout);
/* Before a launch of a step: writes RUNDIR_HOSTS_BY_RANK. */
cairn_status cairn_layout_prepare(const cairn_launch_plan *plan, cairn_console *console, cairn_error *error);
/* Before a launch of a script: records the allocation (rundir/steps/allocations.h). */
cairn_status cairn_layout_record_allocation(const cairn_run_options *options, cairn_error *error);

#endif
