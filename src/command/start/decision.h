/* How a command starts, given what its DIR holds. This is a pure core: facts.c gathers the facts, and
 * tests/unit/test_start.c enumerates them.
 *
 * A command asks twice. cli/runs/choice.c asks of each DIR that it considers whether to take it. The
 * supervisor then asks what to do there, under DIR's lock and with new facts (supervisor/record.c).
 * `cairn status` and the others ask whether a resume is worth advising.
 *
 * Invariants:
 *   S1  No new run replaces one that has snapshots or a kept snapshot, unless an option asks for that.
 *   S2  Only the command of a run resumes it, or makes it go back.
 *   S3  Without --dir, a command is not refused for the sake of a run that is certainly another's,
 *       unless an option speaks of that run.
 *   S4  A resume that is advised is not refused here. */
#ifndef CAIRN_START_DECISION_H
#define CAIRN_START_DECISION_H

#include <stdbool.h>

typedef enum cairn_record_state {
    CAIRN_RECORD_NONE,
    CAIRN_RECORD_LOST, /* there is none, but there are committed snapshots */
    CAIRN_RECORD_DAMAGED,
    CAIRN_RECORD_READ
} cairn_record_state;

/* What a DIR holds. All zeros: no run. The flags need CAIRN_RECORD_READ. */
typedef struct cairn_run_facts {
    cairn_record_state record;
    bool is_finished, has_launched;
    bool is_branch;         /* it has begun with a snapshot of another run */
    bool may_have_snapshot; /* in DIR, although perhaps a damaged one */
    bool has_only_origin;   /* its newest snapshot is the one that it has begun with */
    bool may_have_local;    /* a snapshot on the hosts */
    bool has_restart_files; /* the program's own, for --own-restart or --resume-with */
    bool has_journal;       /* so its next start undoes its changes to files, even without a snapshot */
    bool has_kept;          /* a snapshot that the user keeps, and that needs this journal */
    bool has_failed;        /* its last supervisor has said so, and was not stopped or killed */
    bool is_overdue;        /* it has reached its launcher's timeout */
    bool has_returned;      /* its script has ended, and has left processes running */
    bool is_over;           /* those have ended too; it is unfinished only because the script has failed */
    /* These two matter only to the choice of a DIR. */
    bool is_running;
    bool has_lost_reader; /* its output has met a closed pipe, as that of `head` */
} cairn_run_facts;

/* How a command compares with that of a run, from the best match to the worst. */
typedef enum cairn_likeness {
    RUNS_SAME,
    RUNS_ALIKE,    /* it differs in a way that is expected of a resume */
    RUNS_DOUBTFUL, /* only the user can tell */
    RUNS_OTHER
} cairn_likeness;

/* Whether the run may have a snapshot, in DIR or on its hosts. */
bool cairn_run_has_snapshots(cairn_run_facts run);
/* Whether a resume would continue with work that is done. */
bool cairn_run_has_work(cairn_run_facts run);
/* Says why a resume cannot help, or returns NULL if it can. */
const char *cairn_run_why_futile(cairn_run_facts run);

/* ---------------------------------------------------------------- the choice of a DIR */

typedef struct cairn_dir_wish {
    bool is_given;        /* by the user, so there is no other */
    bool is_in_front;     /* `cairn COMMAND`, and not `cairn run` */
    bool start_over;      /* which discards only the command's own run, unless `means_this` */
    bool means_to_resume; /* an option says so, or a program has repeated the command */
    bool wants_finished;  /* an option is about a run that may have finished */
    bool means_this;      /* an option speaks of the run in this DIR, if the command has none of its own */
} cairn_dir_wish;

typedef enum cairn_dir_choice {
    CAIRN_DIR_TAKE,    /* it is free, or has the command's own run */
    CAIRN_DIR_REPLACE, /* it has another command's run, of which nothing is worth keeping */
    CAIRN_DIR_ASK,     /* it has an interrupted run, which may be the command's own */
    CAIRN_DIR_LEAVE,   /* the command needs another DIR */
    CAIRN_DIR_REFUSE
} cairn_dir_choice;

/* Whether the command has to respect the run. If not, the two need not be compared. */
bool cairn_start_respects(cairn_run_facts run, cairn_dir_wish wish);
/* Corrects the result of comparing the two commands by the state of the run. */
cairn_likeness cairn_start_likeness(cairn_run_facts run, cairn_dir_wish wish, cairn_likeness compared);
/* `likeness` is the result of cairn_start_likeness. */
cairn_dir_choice cairn_start_choose(cairn_run_facts run, cairn_dir_wish wish, cairn_likeness likeness);

/* ---------------------------------------------------------------- the start in that DIR */

typedef struct cairn_start_wish {
    bool has_same_arguments, has_same_mode;
    bool is_launcher; /* the command is a call of mpirun or the like */
    bool start_over;
    bool is_done;         /* the run has finished in time for --unless-done */
    bool goes_back;       /* --from N */
    bool has_origin;      /* --from PATH */
    bool has_same_origin; /* the run has begun with that */
    bool extends;         /* the command begins with a snapshot of this DIR, and takes over its journal */
} cairn_start_wish;

typedef enum cairn_start_action {
    CAIRN_START_BEGIN,
    CAIRN_START_RESUME,
    CAIRN_START_GO_BACK,
    CAIRN_START_NOTHING,
    CAIRN_START_REFUSE
} cairn_start_action;

/* Why a command is refused, or begins a new run over an unfinished one. */
typedef enum cairn_start_reason {
    CAIRN_START_AS_EXPECTED,
    CAIRN_START_NO_RUN,
    CAIRN_START_BAD_RECORD,
    CAIRN_START_OTHER_ARGUMENTS,
    CAIRN_START_OTHER_MODE,
    CAIRN_START_OTHER_ORIGIN,
    CAIRN_START_LOST_ORIGIN,
    CAIRN_START_KEPT_SNAPSHOT
} cairn_start_reason;

typedef struct cairn_start {
    cairn_start_action action;
    cairn_start_reason reason;
} cairn_start;

cairn_start cairn_start_decide(cairn_run_facts run, cairn_start_wish wish);

#endif
