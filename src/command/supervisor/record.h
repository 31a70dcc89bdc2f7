/* The run that the supervisor continues or begins in DIR, and its record, DIR/run.json. A run lasts
 * until the job is done, through any number of launches and of supervisors. Hold DIR's lock. */
#ifndef CAIRN_SUPERVISOR_RECORD_H
#define CAIRN_SUPERVISOR_RECORD_H

#include "command/start/point.h"
#include "command/supervisor/identity.h"
#include "foundation/rundir/paths.h"

/* The run as it was before --from N. */
typedef struct cairn_run_before {
    cairn_run_back back;
    bool finished;
    uint64_t *snapshots; /* newest first; owned */
    size_t count;
} cairn_run_before;

/* Set the first two fields, and leave the others zero. */
typedef struct cairn_run {
    const cairn_run_options *options;
    cairn_console *console;
    cairn_run_record *record;
    uint64_t newest_snapshot; /* committed, as far as is known without listing them; 0: none */
    double saved_at;          /* the time of the newest work that a resume of processes keeps; 0: none */
    bool has_started;         /* an earlier launch got as far as the program */
    bool has_state;           /* this supervisor has found something to resume */
    bool has_gone_back;       /* by --from N */
    cairn_run_before before;
    struct cairn_earlier_run *earlier; /* owned; restart/earlier.h */
} cairn_run;

/* Resumes the unfinished run in DIR, or begins a new one. CAIRN_E_STATE: it belongs to another
 * command. With --unless-done, `previous_holder` of the lock may have finished this very run: then
 * the record says so, and there is nothing to do. */
cairn_status cairn_run_resume_or_begin(cairn_run *run, const cairn_identity *identity, const char *previous_holder,
                                       cairn_error *error);
/* Before a relaunch, checks that the input has not been overwritten meanwhile. */
cairn_status cairn_run_recheck(cairn_run *run, const cairn_identity *identity, cairn_error *error);
/* Counts a launch before it starts. One that was not counted could be mistaken for a later one. */
cairn_status cairn_run_count_launch(cairn_run *run, cairn_error *error);
/* Records that the job is done, and removes what only a resumed run would need. Returns false
 * if that cannot be recorded, which is printed. */
bool cairn_run_finish(cairn_run *run);

/* Whether the next launch of this run gets the arguments of --resume-with. */
static inline bool cairn_run_uses_resume_arguments(const cairn_run *run)
{
    return run->has_started && run->options->resume_arguments != NULL && !run->options->own_restart;
}

/* For the end of a message: what the next launch begins with, or "" if that is a snapshot. */
#define CAIRN_START_TEXT_BYTES 48
const char *cairn_run_describe_start(char text[CAIRN_START_TEXT_BYTES], const cairn_run *run,
                                     cairn_restart_point point);

/* Checks, before anything is written, that DIR holds no run of another user (CAIRN_E_ACCESS), and
 * that it has no other files under Cairn's names if it is new (CAIRN_E_STATE). */
cairn_status cairn_run_check_dir(const cairn_run_options *options, cairn_error *error);
/* Call this before replacing a file of DIR: the job may have put one of its own there. */
void cairn_run_keep_other(const char *dir, cairn_rundir_entry entry, cairn_console *console);
/* Writes the record again if the job has replaced it, since a resume needs it. */
void cairn_run_reclaim_record(const cairn_run *run);

#endif
