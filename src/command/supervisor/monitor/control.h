/* Requests that reach the supervisor from outside, during launches and between them: signals, and
 * the file DIR/stop (rundir/requests/stop_request.h). The end of the allocation acts like one.
 *
 * The supervisor of a script passes all other signals on to the script. Only in a job of `cairn
 * sbatch` is a queued SIGRTMIN for the steps' ranks, which get its value as a signal. */
#ifndef CAIRN_SUPERVISOR_MONITOR_CONTROL_H
#define CAIRN_SUPERVISOR_MONITOR_CONTROL_H

#include "command/supervisor/cores/idle.h"
#include "command/supervisor/monitor/suspension.h"
#include "command/supervisor/monitor/time_limit.h"
#include "command/supervisor/options.h"
#include "command/supervisor/steps/set.h"
#include "foundation/os/lock.h"
#include "foundation/rundir/requests/news.h"
#include "protocols/heartbeat/launch_history.h"

/* Between two ticks of the supervisor, unless its bell rings (lookout.h). */
#define CAIRN_TICK_SECONDS 0.2

typedef enum cairn_shutdown_phase {
    CAIRN_SHUTDOWN_NONE,
    CAIRN_SHUTDOWN_REQUESTED, /* the ranks are told as soon as all of them can listen */
    CAIRN_SHUTDOWN_SENT,
    CAIRN_SHUTDOWN_FORCED /* the launch is killed */
} cairn_shutdown_phase;

/* What follows if the last snapshot fails. */
typedef enum cairn_on_failure {
    CAIRN_ON_FAILURE_RETRY, /* until the grace period is over */
    CAIRN_ON_FAILURE_ASK,   /* after a typed Ctrl-C, or `cairn stop`: the stop is withdrawn */
    CAIRN_ON_FAILURE_KILL   /* the user has been told what would be lost, and has insisted */
} cairn_on_failure;

/* The progress of a request to stop the run. */
typedef struct cairn_shutdown {
    cairn_shutdown_phase phase;
    double requested_at;
    double grace;         /* seconds from then until it is forced */
    char requester[200];  /* for messages; "" for a signal */
    bool by_signal;       /* which the ranks may have received too */
    bool by_command;      /* `cairn stop`: a batch script does not requeue the job */
    bool by_time_limit;   /* the end of the allocation is near */
    const char *idleness; /* why the allocation is given up (cores/idle.h), or NULL */
    bool by_step;         /* a step of the script has stopped, or cannot continue */
    uint64_t received;    /* a bit for each signal that has asked for it */
    bool nothing_to_save; /* the ranks were ended by SIGTERM, without a snapshot */
    bool is_unrestored;   /* that is because their resume had not ended, so no work is lost */
    bool is_saved;        /* the ranks have reported a last snapshot, perhaps before the request */
    cairn_on_failure on_failure;
    uint64_t earlier_misses; /* snapshots that had failed in a row when the ranks were told */
} cairn_shutdown;

/* Why the run stops, for its record: "requested by `cairn stop`". */
const char *cairn_shutdown_cause(const cairn_shutdown *shutdown);

typedef struct cairn_monitor_control {
    const cairn_run_options *options;
    cairn_console *console;
    cairn_lock *lease;  /* on DIR */
    cairn_steps *steps; /* of a script; otherwise NULL */
    int signals;        /* readable when a signal is pending, SIGCHLD included */
    bool snapshot_requested;
    cairn_shutdown shutdown;
    double asked_at; /* when Ctrl-C was last answered with what a stop would lose; 0: never */
    cairn_time_limit time_limit;
    bool has_warned_of_end;
    cairn_idle idle;
    cairn_look for_queued;
    double ask_at;          /* when to ask again whether an interactive job still has its allocation */
    beat_schedule schedule; /* as the ranks have last published it */
    cairn_suspension suspension;
    int doubtful_signal;   /* of the terminal, which the script's processes may ignore; 0: none */
    uint32_t kept_streams; /* are closed by the program, but stay until the command returns (background.h) */
} cairn_monitor_control;

/* Call first of all. A batch script may send SIGUSR2 before there is a run to stop. */
void cairn_monitor_control_prepare(void);
/* With the lock on DIR, before the first launch: returns whether an existing DIR/stop forbids this
 * start. Otherwise removes that file. */
bool cairn_monitor_control_forbids_start(const cairn_run_options *options, cairn_console *console);
/* Takes over the signals. Set the first four fields before. */
cairn_status cairn_monitor_control_open(cairn_monitor_control *control, cairn_error *error);
/* Removes the directory for `cairn snapshot`, unless the lock is lost or was never taken. */
void cairn_monitor_control_close(const char *dir, cairn_lock *lease);

/* These five return true if a shutdown has just been requested. The caller then announces it. The
 * first one also suspends the job on SIGTSTP, and then returns only when that continues. */
bool cairn_monitor_control_read_signals(cairn_monitor_control *control, double now);
/* Obeys `doubtful_signal`. */
bool cairn_monitor_control_obey(cairn_monitor_control *control, double now);
/* Checks the steps, and with `reads_file` DIR/stop. */
bool cairn_monitor_control_poll(cairn_monitor_control *control, bool reads_file, double now);
/* Call it while the ranks compute. It may also print a warning, or request a snapshot. */
bool cairn_monitor_control_check_time(cairn_monitor_control *control, const launch_history *history, double now);
/* Call it at each tick. It may also have a step ask anew for its resources. */
bool cairn_monitor_control_check_idleness(cairn_monitor_control *control, double now);
/* After a failed launch: returns whether the allocation is gone. The run is then stopping. */
bool cairn_monitor_control_has_lost_allocation(cairn_monitor_control *control);
/* `plan` says how the job will stop, as in "stopping after a last snapshot". */
void cairn_monitor_control_announce(const cairn_monitor_control *control, const char *plan);
/* Tells the user what a stop would lose for this `cause`, and withdraws the stop, of which the ranks
 * must then be told. Returns false, and does neither, if the user of Ctrl-C has left the terminal. */
bool cairn_monitor_control_withdraw(cairn_monitor_control *control, const char *cause, double now);

/* Reaps a child that has ended, and returns it, or 0 if there is none. */
pid_t cairn_monitor_control_reap(cairn_monitor_control *control, int *wait_status);
/* Waits until no step of a script runs. Unless the run is finished, they are stopped. */
void cairn_monitor_control_await_steps(cairn_monitor_control *control, bool is_finished);

/* Waits between two launches. Returns early if a shutdown is requested. */
void cairn_monitor_control_pause(cairn_monitor_control *control, double seconds);

#endif
