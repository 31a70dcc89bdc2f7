/* `cairn run`: the supervisor of a job, between its files. */
#ifndef CAIRN_CLI_RUN_H
#define CAIRN_CLI_RUN_H

#include <stddef.h>

#include "base/checksum.h"
#include "os/lock.h"
#include "rundir/heartbeat.h"
#include "rundir/blocked.h"
#include "rundir/run_request.h"
#include "snapshot/store/store.h"
#include "supervisor/launcher/nodelist.h"

#include <cairn/status.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#define CAIRN_RUN_STAMP_BYTES 24
#define CAIRN_RUN_KILLS_MAX   64
#define CAIRN_RUN_LOST_MAX    1024

typedef struct cairn_run_kill {
    uint32_t process;
    double at; /* seconds since the start of `cairn run`, or percent */
    bool percent;
} cairn_run_kill;

/* What the program's file shows about its use of Cairn. */
typedef enum cairn_run_kind {
    CAIRN_RUN_UNKNOWN,    /* a script, or a program without MPI */
    CAIRN_RUN_UNMODIFIED, /* an MPI program without Cairn; the user has been told at the start */
    CAIRN_RUN_LINKED,     /* linked with libcairnmpi */
    CAIRN_RUN_NATIVE      /* linked with libcairn */
} cairn_run_kind;

/* --mpi */
typedef enum cairn_run_mpi {
    /* Not given: AUTO, and the layer is given up if the program calls what only a plugin showed. */
    CAIRN_RUN_MPI_ASKED,
    CAIRN_RUN_MPI_AUTO,
    CAIRN_RUN_MPI_YES,
    CAIRN_RUN_MPI_NO
} cairn_run_mpi;

typedef struct cairn_run_options {
    uint32_t count;
    uint32_t cores; /* physical ones that we may use */
    char dir[PATH_MAX];
    const char *interval, *mtbf, *keep, *clock, *wait_timeout, *copies,
        *local; /* checked texts for the environment, or NULL */
    const char *hostfile;
    const char *mpirun_args;
    uint32_t restarts;
    double hang_timeout; /* 0: never */
    bool hang_given;
    cairn_run_mpi mpi;
    double grace;
    bool start_over, quiet, survive;
    bool other_input, from_finished;
    bool in_memory;  /* snapshots in memory only, too */
    bool on_hosts;   /* snapshots in a folder of each host, too */
    bool in_place;   /* who dies is replaced */
    uint32_t spares; /* ranks beside the processes, to take the place of those that die */
    bool srun;       /* launches, instead of mpirun */
    const char *srun_args;
    bool obey_stop;
    bool trace;
    bool costs, json;
    const char *watch; /* deadlock, or NULL */
    const char *trace_size;
    double take_over; /* seconds, 0: do not */
    /* Seconds since 1970. A run that was finished then or later is not begun again. Below 0: it
     * is. */
    double unless_done;
    /* The Slurm allocation's, if this is in one; else empty. */
    cairn_nodelist nodes;
    uint32_t *tasks;           /* of each */
    char allocation[PATH_MAX]; /* the same as a hostfile, by launcher/slurm.c */
    cairn_run_kill kills[CAIRN_RUN_KILLS_MAX];
    uint32_t kill_count;
    char **job;             /* NULL terminated, borrowed from argv */
    char **resume;          /* the arguments after a death, NULL terminated; NULL: the job's own */
    char program[PATH_MAX]; /* the file that job[0] means          */
    int job_count;
    char **again; /* the arguments that go on with this run, NULL terminated */
} cairn_run_options;

/* The file that a job's name means, in `found`. false: there is none, and `fault` says why. */
bool cairn_run_program_find(const char *name, char *found, size_t bytes, char *fault, size_t fault_bytes);
/* The path of a program that a shell would start by this name. */
bool cairn_run_program_path(const char *name, char *found, size_t bytes);
/* The path of what is in `folder`, as seen from the folder of this very `cairn`. false: it is not
 * there. */
bool cairn_run_beside(const char *folder, const char *name, char *found, size_t bytes);

/* What one Open MPI's mpirun calls things (launcher/dialect.c). NULL: it has no such thing. */
typedef struct cairn_run_dialect {
    int major; /* of the first Open MPI that speaks so */
    /* The option that sets a parameter of the launcher rather than of the ranks. */
    const char *launcher_mca;
    /* What such a parameter's name begins with in the environment. */
    const char *launcher_environment;
    const char *oversubscribe[3]; /* arguments; NULL ends them */
    const char *recovery[4];      /* the same: when a process dies the others live on */
    const char *recovery_name;    /* what shows that the user has said it himself */
    const char *tells_ends[2];    /* the parameter, and its value, by which it says how each process ends */
    const char *hears_hosts;      /* the option by which that is heard from other hosts, too; NULL: it is */
    const char *output[3];        /* arguments: the ranks' output goes out as it comes */
    const char *btl;              /* transports on one host */
    const char *shared_folder;    /* parameters: where the ranks' shared memory goes, */
    const char *folder;           /* where the launcher's files go,   */
    const char *hostfile;         /* the hosts unless told otherwise, */
    const char *binding;          /* what ranks are bound to          */
    const char *local_starter;    /* the value of "plm" for one host  */
    /* The parameter of what is started as its daemon on other hosts. */
    const char *launch_agent;
    /* Its value for a daemon whose libevent does without epoll; NULL: nothing is spawned. */
    const char *daemon_polls;
    /* The same for one that does not take SIGTERM, either. */
    const char *daemon_holds;
    bool spawns; /* its ranks can start others that all can reach */
    /* The parameter of the seconds that ranks of a job that failed are given. */
    const char *kill_time;
} cairn_run_dialect;

/* From what `mpirun --version` prints; NULL: it is not Open MPI's. */
const cairn_run_dialect *cairn_run_dialect_read(const char *said);
/* Ask the mpirun of PATH. NULL: as above, and said holds the first line of what it said instead. */
const cairn_run_dialect *cairn_run_dialect_ask(char *said, size_t bytes);

#define CAIRN_RUN_REPORTED_MAX 65536 /* ranks whose ends are kept */

/* How a rank has ended, as mpirun reports while failures are survived. */
enum { CAIRN_RUN_UNREPORTED, CAIRN_RUN_SUCCEEDED, CAIRN_RUN_EXITED, CAIRN_RUN_KILLED };
typedef struct cairn_run_rank_end {
    uint8_t how;
    uint8_t status; /* of CAIRN_RUN_EXITED; 0: not known, with Open MPI 4 */
} cairn_run_rank_end;

/* What mpirun said about the end of a launch, and the state of the filter that found it. */
typedef struct cairn_run_filter {
    bool srun;   /* what srun says of its tasks is of the job's processes */
    bool stamps; /* Cairn's lines get their time */
    int out;     /* where the job's stderr goes                 */
    FILE *log;   /* where everything goes; may be NULL          */
    char held[65536];
    size_t held_bytes; /* not yet decided                      */
    double held_since;
    bool middle;           /* the last line of the job's stderr is not complete */
    bool behind_launcher;  /* what came last was mpirun's own */
    char last_block[2048]; /* mpirun's last message, for errors  */
    int32_t process;       /* the first that failed, or -1         */
    int signal, exit;      /* of it; -1 = unknown                  */
    int32_t unfinalized;   /* a rank that exited without MPI_Finalize, as last_block says; -1: none */
    int32_t ended;         /* a rank that ended badly, as mpirun has heard from any host; -1: none */
    bool ended_by_signal;
    double ended_at;                                 /* when that was said */
    cairn_run_rank_end ends[CAIRN_RUN_REPORTED_MAX]; /* by rank */
    /* The lines with which Open MPI has ended the job for an MPI error, or "". */
    char mpi_error[400];
    bool not_started; /* a fault of the hosts or of Slurm */
    /* Why some host cannot load a library, as its ld.so says, or "". */
    char not_loaded[200];
    bool not_preloaded; /* it is libcairnmpi, and the program runs without it there */
    bool daemon_lost;
    char host[65]; /* of the lost daemon, or ""            */
    /* Where the first of mpirun's daemons ended badly, as its srun says, or "". */
    char first_host[65];
} cairn_run_filter;

/* "2026-02-03T04:05:06Z ", or "" unless it is wanted. */
const char *cairn_run_stamp(char text[CAIRN_RUN_STAMP_BYTES], bool wanted);
void cairn_run_filter_begin(cairn_run_filter *filter, int out, FILE *log, bool srun);
void cairn_run_filter_feed(cairn_run_filter *filter, const char *data, size_t bytes, double now);
/* Let go what was held for too long; everything when `all`. */
void cairn_run_filter_flush(cairn_run_filter *filter, double now, bool all);
/* What a line of the launcher's tells. */
void cairn_run_learn_line(cairn_run_filter *filter, const char *line);
/* The same for a block, its rules included. false: it is the job's. */
bool cairn_run_learn_block(cairn_run_filter *filter, const char *block, size_t bytes);

typedef enum cairn_run_stop_is {
    CAIRN_RUN_GO,
    CAIRN_RUN_STOP_WANTED, /* the processes are told when every one of them listens */
    CAIRN_RUN_STOP_SENT,
    CAIRN_RUN_STOP_NOW /* grace time over or asked twice: killed          */
} cairn_run_stop_is;

/* Changed by monitor/stop.c. */
typedef struct cairn_run_stop {
    cairn_run_stop_is is;
    double at;
    bool by_signal;     /* which the ranks may have got as well */
    bool for_good;      /* `cairn stop` wanted it */
    bool nobody_joined; /* when it was stopped: there was nothing to save */
} cairn_run_stop;

typedef struct cairn_run_joining cairn_run_joining;

typedef struct cairn_run_launch {
    uint32_t number;
    uint32_t count;
    pid_t mpirun;
    pid_t ender;             /* ends transactions; 0: none was needed yet */
    int error_fd, output_fd; /* -1: closed, or not piped */
    double started;
    bool ended;
    int status; /* of waitpid */
    cairn_heartbeat *beats;
    bool *seen;
    uint32_t seen_count;
    cairn_run_joining *joining; /* of monitor/joining.c */
    bool is_local;              /* on this host alone */
    double last_change;
    double killed_at;   /* we began to kill it; 0 = not  */
    double orphaned_at; /* a process has been dead for so long without mpirun ending; 0 = not */
    int64_t orphaned_pid;
    bool told_dead;     /* and it was said what is waited for */
    int output_error;   /* errno of writing the job's output; 0: none */
    bool output_middle; /* the last line of that output is not complete */
    bool plain;         /* its program does not use Cairn */
    double raw_at;      /* when it was last asked whether it uses MPI all the same, beside spares */
    unsigned raw_looks; /* so often in a row it did */
    bool hung;
    bool deadlocked;
    bool lacks_layer; /* some of its processes run without */
    char hung_text[300];
    cairn_run_filter filter;
} cairn_run_launch;

typedef struct cairn_run_bar {
    bool terminal, quiet, drawn;
    double drawn_at, pause;     /* of a log: its last line, and how long it is to the next one */
    double told_at, told_pause; /* the same of what Slurm is told */
    char last[160];
    double first_time, first_fraction; /* the base of the estimate; first_time 0: none yet */
    double fraction;                   /* as last seen in this launch; negative: not yet */
    uint32_t launch;                   /* its number + 1 */
} cairn_run_bar;

typedef struct cairn_run_failure {
    uint32_t launch;
    uint64_t snapshot; /* newest committed one at that time, 0 = none */
    char text[300];
} cairn_run_failure;

typedef struct cairn_run_folder {
    char path[PATH_MAX]; /* "": there is none, and mpirun uses its own */
    int lock;
} cairn_run_folder;

/* DIR/lock, of lock.c. */
typedef struct cairn_run_lock {
    int file;
    cairn_lock *lease;     /* that goes with it */
    char last_holder[360]; /* who had it before, as it says itself */
} cairn_run_lock;

/* Of costs.c: of all launches, but for `took` and `work`. */
typedef struct cairn_run_costs {
    uint64_t messages, bytes;
    uint64_t work;  /* as the last launch reported its progress; 0: it did not */
    double took;    /* seconds between cairn_init and cairn_finalize in the last launch; 0: not known */
    bool counted;   /* somebody has counted the messages */
    uint32_t cores; /* that the last launch had */
} cairn_run_costs;

/* Of say.c. */
typedef struct cairn_run_log {
    FILE *file;
    bool stamps; /* the log of a batch job: lines on stderr get their time */
} cairn_run_log;

/* Of launcher/hosts.c. */
typedef struct cairn_run_hosts {
    char lost[CAIRN_RUN_LOST_MAX][65]; /* hosts whose daemon was lost */
    uint32_t lost_count;
    char left[PATH_MAX]; /* the hostfile without them */
} cairn_run_hosts;

/* Of launcher/input.c. */
typedef struct cairn_run_input {
    int file;                 /* -1: the input is empty */
    off_t from;               /* where it begins in the file */
    bool is_copied;           /* into DIR */
    char name[PATH_MAX + 48]; /* for who takes the place of process 0, or "" */
} cairn_run_input;

/* Of identity.c. "": not known. */
typedef struct cairn_run_identity {
    char input[CAIRN_DIGEST_TEXT_BYTES], program[CAIRN_DIGEST_TEXT_BYTES];
} cairn_run_identity;

/* Of monitor/watch.c. */
typedef struct cairn_run_events {
    int signals; /* signalfd */
    int ticks;   /* timerfd  */
} cairn_run_events;

typedef struct cairn_run {
    cairn_run_options options;
    const cairn_run_dialect *dialect;
    cairn_run_record *record;
    cairn_run_lock lock;
    cairn_run_log log;
    cairn_run_hosts hosts;
    cairn_run_input input;
    cairn_run_identity identity;
    cairn_run_events events;
    cairn_run_stop stop;
    cairn_run_bar bar;
    cairn_run_costs costs;
    double started;
    bool has_run; /* a launch before this one, as far as the job itself */
    /* SIGUSR1 came; the processes are told when every one of them listens. */
    bool snapshot_wanted;
    cairn_run_request request; /* what DIR/status/wish says: run_request.c */
    uint32_t early_crashes;    /* before anybody had joined, which were taken for the launcher's */
    /* The path of libcairnmpi, if it is put before the program; else "". */
    char layer[PATH_MAX];
    bool layer_is_free; /* the program restarts without it if it calls a function that is missing */
    cairn_run_kind kind;
    /* SIGTERM, which Slurm sends to all, does not end mpirun and its daemons. */
    bool launcher_holds;
    char reason[300]; /* of the next launch */
    cairn_run_failure *failures;
    uint32_t failure_count;
    struct cairn_run_deadlock *deadlock; /* what monitor/deadlock.c saw last */
    uint64_t newest;                     /* committed snapshot that the beats know of */
    cairn_run_folder tmp, shm;           /* mpirun's files of one launch */
    cairn_run_launch launch;
} cairn_run;

/* The next launch has the arguments of --resume-with. */
static inline bool cairn_run_resumes(const cairn_run *run)
{
    return run->has_run && run->options.resume != NULL;
}

/* Ranks may die without mpirun ending the launch. */
static inline bool cairn_run_outlives(const cairn_run_options *options)
{
    return options->survive || options->in_place;
}

/* What ends the launcher. */
static inline int cairn_run_end_signal(const cairn_run *run)
{
    return run->launcher_holds ? SIGINT : SIGTERM;
}

/* --- launcher/slurm_read.c --- */
/* A line of `sinfo --format='%N %T'`: a node that is dead, its name and its state. */
bool cairn_run_slurm_read_dead(const char *line, char name[CAIRN_NODE_NAME_BYTES], char state[64]);
/* A line of `srun --mpi=list`: PMIx is there. */
bool cairn_run_slurm_read_pmix(const char *line);

/* --- monitor/process.c --- */
/* Whether the environment of a process of this host holds NAME=VALUE as a whole entry. "NAME=":
 * with any value. */
bool cairn_run_has_entry(int pid, const char *entry);
/* Gone, or a zombie that nobody reaps. */
bool cairn_run_is_dead(int64_t pid);
bool cairn_run_catches(int pid, int signal);
bool cairn_run_has_threads(int pid); /* more than one */
/* Whether a line of /proc/PID/maps contains this text. */
bool cairn_run_has_mapped(int pid, const char *text);
/* True from the moment that Cairn's library is loaded (cairn_run_request_announce). */
bool cairn_run_uses_cairn(int pid);

/* --- say.c --- */
double cairn_run_now(void);
/* The path DIR/name. false: it is too long. */
bool cairn_run_path(const cairn_run *run, char *path, size_t bytes, const char *name);
/* "cairn: run: ..." for a wrong command line. Returns CAIRN_EXIT_USAGE. */
int cairn_run_usage(const char *format, const char *text);
/* DIR/log/mpirun.log. */
cairn_status cairn_run_log_open(cairn_run *run, cairn_error *error);
void cairn_run_log_close(cairn_run *run);
void cairn_run_bar_clear(cairn_run *run);
/* Prints "cairn: run: ..." on stderr, after taking the bar away, and into the log. */
void cairn_run_say(cairn_run *run, const char *format, ...) CAIRN_PRINTF(2, 3);

/* --- launcher/folder.c --- */
/* base: an absolute path. What runs that are over have left there goes. */
void cairn_run_folder_make(cairn_run_folder *folder, const char *base, const char *run_id);
void cairn_run_folder_remove(cairn_run_folder *folder); /* safe on zeros, and twice */
/* What an earlier `cairn run` left in DIR/status. folder: that one goes, too. */
void cairn_run_clear_status(const cairn_run *run, bool folder);

/* --- launcher/hosts.c --- */
bool cairn_run_hosts_is_lost(const cairn_run *run, const char *host);
void cairn_run_hosts_lose(cairn_run *run, const char *host);
/* The hostfile for the next launch, or NULL when there is none. */
const char *cairn_run_hosts_file(cairn_run *run);
/* The names in a hostfile, with commas between. NULL: there are none. The caller frees it. */
char *cairn_run_hosts_text(const char *hostfile);

/* --- launcher/slurm.c --- */
/* The options of a run in a Slurm allocation, from the environment. -1: go on, otherwise the exit
 * code. */
int cairn_run_slurm_settle(cairn_run_options *options);
/* Write the allocation down as a hostfile. */
cairn_status cairn_run_slurm_hosts(cairn_run *run, cairn_error *error);
/* Whether srun can start the job. The text says why not. */
bool cairn_run_slurm_can_srun(char *text, size_t bytes);
/* Whether mpirun and its daemons can be kept from taking SIGTERM. */
bool cairn_run_slurm_can_hold(const cairn_run *run);
/* The hosts that the allocation has lost, or that do not answer Slurm, are taken for lost. Returns
 * how many of them are new. */
uint32_t cairn_run_slurm_look(cairn_run *run);
/* Have squeue show this as the job's comment, unless the user has given it one. Does not wait for
 * Slurm. */
void cairn_run_slurm_tell(const char *text);
/* What the srun below a launch is told by its environment. */
void cairn_run_slurm_environment(const cairn_run *run);

/* --- run/options.c --- */
/* -1: parsed, otherwise the exit code (0 after --help). */
int cairn_run_parse(cairn_run_options *options, int argc, char **argv);

/* --- launcher/layer.c --- */
/* Follow --mpi: sets run->layer and run->kind. -1: go on, otherwise the exit code. */
int cairn_run_layer_choose(cairn_run *run);
/* Whether not all have joined, since some host cannot load the layer. If so, why. */
bool cairn_run_layer_is_missing(const cairn_run *run, char *text, size_t bytes);
/* Whether the launch has failed for the layer's sake, and the program can begin again without it:
 * the program has called what the layer lacks, which its symbols did not show, or a host cannot load
 * the layer. Says so. */
bool cairn_run_layer_give_up(cairn_run *run);
/* What its processes are told by their environment. */
void cairn_run_layer_environment(const cairn_run *run);
/* "LD_PRELOAD=..." with this text before it, as the launcher takes it. The caller frees it. */
char *cairn_run_layer_preload(const cairn_run *run, const char *before);

/* --- bar.c --- */
void cairn_run_bar_draw(cairn_run *run, double now);

/* --- monitor/sweep.c --- */
/* Kill every process of this host that belongs to the run, and wait until they are gone. Returns
 * how many there were. */
unsigned cairn_run_sweep(const char *run_id);
/* Send a signal to the ranks of the run on this host, and to what they have started. 0: only count
 * them. */
unsigned cairn_run_signal_ranks(const char *run_id, int number);
/* mpirun stands still, and its ranks got SIGTERM. One that it had begun to start has not: it gets
 * one, too. One that uses Cairn catches it, and waits for mpirun; it has nothing to save. */
void cairn_run_end_late_ranks(const char *run_id);
/* Whether this host has ranks of the run, and all of them catch the signal. */
bool cairn_run_ranks_catch(const char *run_id, int number);
/* A process of this host belongs to the run. */
bool cairn_run_lives_here(const char *run_id);

/* --- run_request.c --- */
/* Before the processes of a launch begin: nothing is requested from them yet. */
void cairn_run_requests_begin(cairn_run *run);
/* Have the processes take a snapshot, and stop after it. */
void cairn_run_requests_pass(cairn_run *run, bool stop);
/* SIGUSR1 for an unmodified program, which has no snapshots: passed on as mpirun would, if the
 * program handles it. */
void cairn_run_requests_forward(cairn_run *run);

/* --- monitor/wrapper.c --- */
/* A process that has exited with 0, and whose wrapper is not known to have ended; -1: none. */
int32_t cairn_run_wrapper_pending(const cairn_run *run);
/* A process that has exited with 0, and whose rank has not; -1: none. *code: the exit status. */
int32_t cairn_run_wrapper_failed(const cairn_run *run, int *code);

/* --- monitor/survive.c --- */
/* What a launch that has not ended waits for, and for how many seconds that is to be borne. */
typedef enum cairn_run_waits {
    CAIRN_RUN_FOR_THE_JOB,
    CAIRN_RUN_FOR_NOBODY,  /* all is over, or somebody ended it: only mpirun does not notice     */
    CAIRN_RUN_FOR_THE_DEAD /* *who is dead, and the others have not agreed yet that it is lost */
} cairn_run_waits;
cairn_run_waits cairn_run_look(const cairn_run *run, double *patience, int32_t *who);
/* The disks of those who vote are full or have failed. Nobody is declared lost any more, and there
 * are no snapshots. */
bool cairn_run_votes_are_over(const cairn_run_launch *launch);
/* The process whose end is the job's, or -1: there is none. */
int32_t cairn_run_spokesman(const cairn_run *run);

/* --- costs.c --- */
/* What a process had sent whose place another one has taken. */
void cairn_run_costs_add(cairn_run *run, const cairn_heartbeat *last);
/* The launch has ended. */
void cairn_run_costs_launch(cairn_run *run);
/* Say all of it, and write DIR/costs.json, if that was asked for. */
void cairn_run_costs_say(cairn_run *run);

/* --- monitor/joining.c --- */
/* The rank that has ended before anybody joined, while others wait for it; -1: none. For each tick. */
int32_t cairn_run_ended_early(cairn_run *run, double now);
void cairn_run_describe_early(const cairn_run *run, int32_t rank, char *text, size_t bytes);

/* --- monitor/beats.c --- */
void cairn_run_read_beats(cairn_run *run);
/* A process that has not joined yet has nothing to save, and a job begins when all have. */
bool cairn_run_all_listen(const cairn_run_launch *launch);
/* Everybody stands still. Puts those who are furthest behind into launch.hung_text. */
void cairn_run_describe_hang(cairn_run *run, double seconds);

/* --- monitor/deadlock.c --- */
/* A look at what all processes wait for. true: some wait for each other, and launch.hung_text says
 * how. */
bool cairn_run_is_deadlocked(cairn_run *run);
/* States change and the job is no further: say so, once. */
void cairn_run_look_for_livelock(cairn_run *run, double now);
/* Which conditions held; and if it was traced, the diagram of how it came to that: DIR/deadlock.html. */
void cairn_run_deadlock_tell(cairn_run *run);
void cairn_run_deadlock_free(cairn_run *run);

/* --- monitor/deadlock_states.c --- */
/* The processes that wait are to write down how they stand, in DIR/deadlock. false: they cannot be told. */
bool cairn_run_states_ask(cairn_run *run);
/* Seconds later, with what they have written of their waits: is it still worth to wait for one? */
bool cairn_run_states_are_due(const cairn_blocked *now, const bool *stuck, uint32_t count, double seconds);
/* Where they are, and whose are missing. The launch has ended. */
void cairn_run_states_tell(cairn_run *run, const cairn_blocked *last);

/* --- monitor/judge.c --- */
typedef enum cairn_run_verdict {
    CAIRN_RUN_DONE,
    CAIRN_RUN_OWN_FAILURE, /* *code is passed on */
    CAIRN_RUN_STOPPED,
    CAIRN_RUN_LEFT_EARLY, /* stopped too, but by the program's own way out */
    CAIRN_RUN_RESTART
} cairn_run_verdict;

/* Everybody is on the way out and has flushed its output. */
bool cairn_run_has_left(const cairn_run *run);
/* text: what happened, such as "process 2 was killed (signal 9)". */
cairn_run_verdict cairn_run_judge(const cairn_run *run, int *code, char *text, size_t bytes);

/* --- monitor/stop.c --- */
void cairn_run_stop_want(cairn_run *run, double now);
void cairn_run_stop_sent(cairn_run *run);
void cairn_run_stop_now(cairn_run *run);
void cairn_run_stop_unjoined(cairn_run *run); /* nobody has joined: there is nothing to save */
/* Say that the launch is to stop, and what it is given time for. by: who wants it, "" if it is
 * plain, else with "; " behind. */
void cairn_run_say_stopping(cairn_run *run, const char *by, const char *behind);
/* On start, with the lock: whether to end at once, and to say so. An old request that does not
 * count is cleared. */
bool cairn_run_stop_at_start(cairn_run *run);
/* Now and then while a launch runs. */
void cairn_run_stop_look(cairn_run *run, double now);

/* --- monitor/plain.c --- */
/* Whether the launch has processes on this host, and none of them uses Cairn. */
bool cairn_run_is_plain(const cairn_run *run);
/* The same of one that uses MPI without Cairn. It may be so for a moment while it is loaded. */
bool cairn_run_is_raw_mpi(const cairn_run *run);
#define CAIRN_RUN_RAW_LOOKS 3 /* one after the other, until it is believed */
/* End a launch of which nobody has joined: it gets SIGTERM, and until `grace` is over. */
void cairn_run_plain_end(cairn_run *run);
/* Nobody of it is left on this host: what the launcher does now can hurt nobody. */
bool cairn_run_plain_has_ended(const cairn_run *run);

/* --- identity.c --- */
/* Computes run->identity from the program and the input as they are now. */
void cairn_run_identity_take(cairn_run *run);
bool cairn_run_same_input(const cairn_run *run, const cairn_run_record *record);
/* Compares run->identity with run->record, and enters it there. has_state: the next launch resumes
 * saved state. CAIRN_E_STATE: that state was computed from other input. */
cairn_status cairn_run_identity_check(cairn_run *run, bool has_state, cairn_error *error);

/* --- run_record.c --- */
/* The job's command line is that of the record. */
bool cairn_run_same_arguments(const cairn_run *run, const cairn_run_record *record);
/* The newest committed snapshot of this run, 0: none. *unsure: there are some, and none that can be
 * used, or it is for the processes to say which of them count. */
uint64_t cairn_run_newest(const cairn_run *run, bool *unsure);
/* For a line about a new launch that no snapshot is there for: what it begins with. */
const char *cairn_run_begins_with(const cairn_run *run);
/* On start, with the lock: go on with the unfinished run in DIR, or begin a new one. *done_already:
 * neither, since somebody else has finished this very run since --unless-done. */
cairn_status cairn_run_settle(cairn_run *run, bool *done_already, cairn_error *error);

/* Before a restart: the input file or the program may have been overwritten since the last launch. */
cairn_status cairn_run_settle_again(cairn_run *run, cairn_error *error);

/* --- lock.c --- */
/* Take DIR/lock. CAIRN_E_STATE: another `cairn run` is at work there. */
cairn_status cairn_run_lock_take(cairn_run *run, cairn_error *error);
void cairn_run_lock_release(cairn_run *run);

/* --- launcher/logout.c --- */
/* Say so when the folder of local snapshots is emptied as soon as the user logs out. */
void cairn_run_logout_warn(cairn_run *run);

/* --- launcher/ranks.c --- */
/* How many processes fit without sharing a core; a host without "slots=" counts as one. hostfile: NULL
 * for this host, or those of the batch system. */
uint32_t cairn_run_slots(const cairn_run_options *options, const char *hostfile);
/* A rank more than processes and spares is launched: mpirun ends a job when the last rank that it
 * launched itself has died, whoever was spawned since. */
bool cairn_run_has_anchor(const cairn_run *run);
uint32_t cairn_run_ranks(const cairn_run *run);
/* Whether the user has chosen this MCA parameter or option himself. */
bool cairn_run_is_chosen(const cairn_run *run, const char *name);
/* Every process is on this host, as far as we can know. */
bool cairn_run_is_local(const cairn_run *run);

/* --- launcher/input.c --- */
/* Once, before the first launch. Says so if there may be input that process 0 does not get. */
void cairn_run_input_begin(cairn_run *run);
/* With the lock on DIR: makes the input available to a replacement of process 0. */
void cairn_run_input_share(cairn_run *run);
/* The input from its beginning, to be closed by the caller. -1: there is none. */
int cairn_run_input_open(const cairn_run *run);
void cairn_run_input_end(cairn_run *run); /* safe twice */

/* --- launcher/arguments.c --- */
typedef struct cairn_run_arguments {
    char **items; /* NULL terminated */
    size_t count;
    char count_text[16], **words, *hosts_text, *preload; /* what some of the items point into */
} cairn_run_arguments;

/* false: there is no memory for them. */
bool cairn_run_arguments_make(cairn_run_arguments *list, cairn_run *run);
void cairn_run_arguments_free(cairn_run_arguments *list);

/* --- launcher/environment.c --- */
/* For the next launch, in our own. */
void cairn_run_environment_set(const cairn_run *run);

/* --- launcher/launch.c --- */
cairn_status cairn_run_launch_begin(cairn_run *run, cairn_error *error);
void cairn_run_launch_end(cairn_run *run);

/* --- monitor/transactions.c --- */

void cairn_run_end_transactions(cairn_run *run);

/* --- monitor/watch.c --- */
/* Once, before the first launch: signals and the timer. */
cairn_status cairn_run_watch_open(cairn_run *run, cairn_error *error);
/* Until mpirun has ended and its output is read. */
void cairn_run_watch(cairn_run *run);
/* Between two launches. Ends early when a stop is wanted. */
void cairn_run_pause(cairn_run *run, double seconds);

/* --- end.c --- */
/* Each says how the run has ended, and returns the exit status. */
int cairn_run_stopped(cairn_run *run, const char *text);
int cairn_run_gave_up(cairn_run *run);
int cairn_run_own_failure(cairn_run *run, int code, const char *text);
/* joined: processes of the last launch used Cairn. */
int cairn_run_done(cairn_run *run, bool joined);

#endif
