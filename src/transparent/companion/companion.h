/* cairn-companion PROGRAM ARGS...: the MPI rank of a program that knows nothing of Cairn. It is an
 * event-style job whose state is the program's process tree, messages, files and streams.
 *
 * A file calls only those above it:
 *
 *   crash.c      whether a crash repeats an earlier one
 *   fence.c      the tree of this rank's previous companion is gone
 *   obstacles.c  reporting what keeps snapshots from being taken
 *   script.c     the start and the end of a job script
 *   cores.c      a replacement takes the cores of the lost rank
 *   task.c       in a step: what the script's launcher would have given this rank
 *   effort.c     whether the program computes, or only waits
 *   connections/ conversations with servers outside the job, and closing their connections
 *   risk.c       going back from a snapshot that the hook could not restore
 *   program.c    starting, watching and ending the program; what its end means
 *   ending.c     a rank dies, or ends the run
 *   part.c       the floor of a script or a step, and a step's signals
 *   hold.c       when the program resumes after its cut
 *   hook.c       calling the user's hook around a snapshot, and after a restore
 *   debugger.c   the programs wait for the gdb of `cairn debug`
 *   capture.c    what a snapshot saves and loads
 *   begin.c      the collective part of a start or rollback
 *   stacks.c     the reply to `cairn status --stacks`
 *   look.c       looking for obstacles between snapshots
 *   early.c      the snapshot that follows a conversation with the outside
 *   pause.c      snapshots of a script before and after a command that cannot be saved
 *   serve.c      the event loop, and the notes that companions exchange
 *   main.c */
#ifndef CAIRN_COMPANION_COMPANION_H
#define CAIRN_COMPANION_COMPANION_H

#include "foundation/base/string_list.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/ending.h"
#include "rank/runtime/runtime.h"
#include "rank/snapshot/captured.h"
#include "transparent/companion/effort.h"
#include "transparent/companion/inputs/inputs.h"
#include "transparent/companion/outputs.h"
#include "transparent/companion/relay/relay.h"
#include "transparent/companion/streams.h"
#include "transparent/companion/unused.h"
#include "transparent/companion/windows.h"
#include "transparent/image/tree.h"
#include "transparent/journal/journal.h"

#include <pthread.h>

/* How the program stands. Snapshots store the first three. */
typedef enum program_state {
    PROGRAM_RUNS,
    PROGRAM_DONE,             /* it has ended with status 0 */
    PROGRAM_DONE_WITHOUT_MPI, /* the same, and has never called MPI_Init */
    PROGRAM_LINGERS,          /* it has ended with 0, but a child may still write to its streams */
    PROGRAM_KILLED,           /* by `signal`: this rank dies */
    PROGRAM_FAILED            /* by its own decision, as `failure` says: the run ends */
} program_state;

typedef struct program {
    program_state state;
    int signal;
    cairn_ending failure;
    cairn_tree *tree;             /* NULL: it has no processes */
    cairn_tree_externals streams; /* of the tree */
    bool has_exited;              /* its first process has */
    double exited_at;             /* when that was first seen, in a script; 0: it was not */
    bool keeps_end_unsaved;       /* the script has failed, and an earlier snapshot may still succeed */
    cairn_leftovers leftovers;    /* as last published */
    unused_watch unused;          /* of a script's descriptors */
    int child_signal;             /* of the last crash of another of its processes; 0: none */
    double missed_at;             /* when its MPI process was found gone without a trace; 0: it was not */
    /* Its age is the time that it has run for in the history that was not rolled back. */
    double born_at;             /* cairn_monotonic() at which it was 0 */
    uint32_t frozen_samples;    /* in a row that found one of its processes stopped */
    pid_t without_agent;        /* in a script's last sample; 0: no process was */
    bool needs_own_mpi;         /* for the reason in `failure` (native.h) */
    bool is_in_no_snapshot;     /* the script's command that needs it has loaded MPI since the last cut */
    bool has_wrong_form;        /* it is refused, and another command line would run it */
    bool is_unfiltered;         /* one was static, or had no agent in the sample before, either */
    _Atomic int static_samples; /* a static command that has started counts until so many more */
    uint64_t memory_kills;      /* in its control group, that are dealt with */
    bool has_lacked_memory;     /* the kernel has killed one of its processes for that */
    bool is_kill_own;           /* the last result of crash_is_own_kill */
    _Atomic size_t memory;      /* bytes of an image, about */
    effort effort;
} program;

/* The state "program": what the newest cut or the loaded snapshot has. Zeros are the run's
 * start. */
typedef struct saved_program {
    program_state state;
    bool is_gone;    /* the script has ended, and the image has what it has left running */
    int wait_status; /* then its own */
    uint8_t hook;    /* HOOK_CALLED and HOOK_AT_RISK (hook.h) */
    uint64_t age_ms;
    cairn_journal_position position;
} saved_program;

#define WARNING_BYTES 700
#define WARNINGS_KEPT 8

typedef struct companion_warning {
    cairn_notify_level level;
    char text[WARNING_BYTES];
} companion_warning;

typedef enum obstacle_kind {
    OBSTACLE_NONE,
    OBSTACLE_IDLE, /* a connection that a stop would close */
    OBSTACLE_FIRM,
    OBSTACLE_KINDS
} obstacle_kind;

/* What rank 0 knows of all ranks' obstacles. It is used under the runtime's gate. */
typedef struct obstacle_log {
    uint64_t attempt; /* the last that has failed; 0: a snapshot was committed since */
    double since;
    bool is_reported, is_reported_as_lasting; /* since then */
    bool was_ever_reported;
    bool has_reported_idle;
    bool is_marked;                      /* in the journal, as lasting */
    bool has_cost_snapshot;              /* an attempt has failed since then */
    uint32_t found_by[OBSTACLE_KINDS];   /* the ranks whose looks find an obstacle of each kind */
    char idle[WARNING_BYTES];            /* the last one of that kind, */
    uint32_t idle_rank;                  /* and who has it */
    uint64_t printed[4 * WARNINGS_KEPT]; /* a ring of the digests of warnings, */
    size_t printed_count;
    uint64_t warned_at; /* since this snapshot is the newest */
} obstacle_log;

/* A program that stays stopped after its cut. */
typedef struct hold {
    atomic_bool is_on;            /* it waits for other ranks */
    atomic_bool has_all_recorded; /* ... which have recorded */
    atomic_bool is_lent;          /* the snapshot still reads its image or its slices of windows */
    atomic_bool are_slices_lent;  /* they are not wholly copied when all have recorded */
    bool has_saved_files;
    bool has_image;          /* the capture has succeeded */
    bool is_for_stop;        /* the snapshot is the last one, so the program is not resumed */
    bool has_been_for_stop;  /* in an earlier attempt */
    int timer;               /* readable: call hold_review */
    cairn_tree_image *image; /* while it is lent */
    uint64_t image_bytes;
} hold;

typedef struct companion {
    cairn_process *process;
    uint32_t rank, count;
    uint32_t incarnation;              /* in which the program was last started or restored */
    bool has_run;                      /* a program was started or restored here */
    bool is_replacement;               /* it has taken over a rank, and not yet restored its program */
    bool is_forced;                    /* this start has --force */
    bool has_signal_filter;            /* the batch system's signals reach every process of the job */
    bool has_own_restart;              /* the run has --own-restart, and needs no snapshots */
    bool is_script;                    /* the program is a job script (script.h) */
    char script_dir[CAIRN_PATH_BYTES]; /* then the real path of DIR */
    cairn_strings renewals;            /* and what its commands get anew (rundir/steps/renewal.h) */
    bool is_step;
    bool has_task; /* the user's launcher has described the program (task.h) */
    const char *const *argv;
    const char *const *environment; /* from before cairn_init */
    unsigned long timer_slack;      /* likewise */
    char tools[CAIRN_PATH_BYTES];
    char mapped[CAIRN_PATH_BYTES];

    cairn_relay *relay;
    cairn_streams *streams;
    cairn_journal *journal;
    cairn_inputs *inputs;
    cairn_outputs *outputs;
    cairn_windows *windows;
    cairn_status collective; /* of the journal's last collective call */
    program program;

    saved_program saved;
    cairn_pack inodes;              /* cairn_journal_save_inodes, of the snapshot that was loaded last */
    uint64_t signals_delivered;     /* a step's state "signals" (part.h) */
    uint64_t committed_age_ms;      /* in the newest snapshot that is known to be committed */
    uint64_t snapshot;              /* that is loaded; 0: none */
    const cairn_byte_source *image; /* in it, followed by the slices of windows */
    size_t image_bytes;
    cairn_error refusal; /* why it cannot be loaded */

    bool is_stopped_for_it; /* the tree is stopped for the attempt that is being recorded */
    hold hold;
    cairn_error obstacle;    /* why that has failed; CAIRN_OK: that is not worth a report */
    cairn_error lost_target; /* why no snapshot may be resumed (build_tool.h) */
    obstacle_log obstacles;
    pthread_mutex_t warning_mutex;
    companion_warning warnings[WARNINGS_KEPT]; /* for rank 0 to print, the oldest first */
    size_t warning_count;
    pthread_mutex_t files_mutex; /* the writer's thread takes `files` */
    cairn_tree_files *files;     /* mapped by the newest image, and not yet copied */

    struct {
        uint32_t request; /* that the program has been asked for; 0: none */
        double deadline;
    } stacks;

    cairn_debugging debugging;
    struct {
        bool is_named; /* this rank has told gdb of `pid` */
        pid_t pid;
        bool has_resumed;
    } debugger;

    bool is_ending;      /* the run ends before its work is done */
    int exit_status;     /* of the companions then */
    cairn_ending ending; /* if this rank has declared it; otherwise its text is empty */
} companion;

/* --- crash.c --- */
bool crash_is_signal(int signal);
/* Records the program's death, and returns how many there have been at this place. */
uint32_t crash_count(const companion *c);
/* A process of the program has died of this signal. Returns whether that is the program's own
 * failure: in a script or a step, a kill for lack of memory that has recurred at one place. */
bool crash_is_own_kill(companion *c, int signal);
#define CRASH_KILLS_MAX 10

/* --- fence.c --- */
void fence_publish(const companion *c);
/* Returns when the tree that was last published for this rank is gone, if it was on this host. */
cairn_status fence_await(const companion *c, cairn_error *error);

/* --- program.c: none of these calls Cairn --- */
/* Checks the loaded image, without any effect. */
cairn_status program_check(companion *c, cairn_error *error);
/* Whether that image is from another architecture or page size. */
bool program_is_foreign(const companion *c);
/* Starts the program, or restores it as stopped, as c->saved says. */
cairn_status program_launch(companion *c, cairn_error *error);
cairn_status program_capture(companion *c, cairn_tree_image **image, cairn_error *error);
/* Updates program.memory. */
void program_measure(companion *c);
/* Updates program.state, and returns it. */
program_state program_observe(companion *c);
/* Once a second: measures its memory, and kills it if it is frozen and can be replaced. */
void program_sample(companion *c);
/* Whether a process of it is left that could write to its standard streams. */
bool program_has_writers(const companion *c);
/* Kills what is left of it, and stores its last output. */
cairn_status program_end(companion *c, cairn_error *error);

/* --- obstacles.c --- */
/* In any thread: keeps a warning that all ranks may have, for obstacles_take_warning. */
void obstacles_warn(companion *c, cairn_notify_level level, const char *text);
bool obstacles_take_warning(companion *c, companion_warning *oldest);
/* Prints the kept warnings here, since they may not reach rank 0 any more. */
void obstacles_flush_warning(companion *c);
/* The rest is for rank 0. */
void obstacles_add_warning(companion *c, const companion_warning *warning);
/* For cairn_capturer.refused and keeps_failing. */
void obstacles_add(void *context, const cairn_refusal *found);
void obstacles_add_failure(void *context, uint64_t attempt, uint64_t newest);
/* Reports that snapshots are taken again, if so. */
void obstacles_review(companion *c);

/* --- ending.c --- */
/* The run is to end with this status and message, and not to be relaunched. */
void ending_declare(companion *c, const cairn_ending *ending);
/* Another rank has declared so. */
void ending_join(companion *c, int status);
/* Makes the ending final. Collective, when the program is gone. */
cairn_status ending_confirm(companion *c);
/* The same for a rank that cannot reach the others. */
void ending_write(const companion *c);
/* "snapshot N cannot be resumed: ...", for a failure of c->snapshot on this rank. */
cairn_ending ending_of_refusal(const companion *c, const cairn_error *cause);
/* The program was killed: so is this rank. Returns only if the run is to end instead. */
void ending_die(companion *c);
/* Ends the launch at once: for good if c->is_ending, and otherwise for a relaunch. */
void ending_abort(companion *c) __attribute__((noreturn));

/* --- hold.c --- */
/* The program's states are saved: it resumes, or is held. */
void hold_after_cut(companion *c);
/* These two run in any thread. */
void hold_all_recorded(companion *c);
void hold_returned(companion *c);
void hold_review(companion *c);
/* Resumes the program if it is stopped for an attempt. */
void hold_release(companion *c);
/* Lets the program continue if it was held for a stop that has been withdrawn. */
void hold_review_stop(companion *c);

/* --- debugger.c --- */
/* Call it a few times a second, after cairn_relay_observe. */
void debugger_review(companion *c);

/* --- capture.c --- */
cairn_status capture_protect(companion *c);

/* --- begin.c --- */
/* Rolls the files back to c->saved, and lets the program run. Collective, after cairn_restore and
 * cairn_recover. If that is refused, it returns CAIRN_OK and c->is_ending is set on all ranks. */
cairn_status begin_program(companion *c);

/* --- stacks.c --- */
/* Call it a few times a second. */
void stacks_serve(companion *c);

/* --- serve.c --- */
/* Returns CAIRN_OK when all programs have ended, or when the run is ending. */
cairn_status serve_program(companion *c);

#endif
