/* How a script or a step shares files with the other parts of its run. Each part has a journal of
 * its own and rolls back alone, which is right only if no other part has built on what is undone.
 * So a part *claims* each path before it uses it, and a committed snapshot releases the claim.
 * core/claims.h has these rules as a pure core, and this directory is its driver. A file calls only
 * those above it:
 *
 *   board.c    keeps the claims and the notes as files in the script's DIR
 *   parts.c    finds out how far another part has committed, and asks it for a snapshot
 *   ends.c     records the owners of FIFOs and sockets
 *   moves.c    records the directories to which files were moved
 *   sharing.c  claims paths for calls and cuts
 *   notes.c    tells an undo what it must know of the other parts
 *
 * The journal of any other run has no jn_sharing. Most functions of the last three files then do
 * nothing. docs/internals/claims.md gives an overview.
 *
 * These words are used below:
 *
 *   part      The script, which has the number 0, or one of its steps.
 *   key       The digest of a path, under which that is claimed.
 *   label     The number of a part's last cut. A snapshot with a higher one commits its claims.
 *   standing  How far a part has got: its newest snapshot, its floor, and whether it has ended.
 *   wish      A claim that waits. It holds nothing, but keeps later claims from overtaking it.
 *   note      A file that tells a part's rollback what another part has done to one of its files.
 *   mark      A file among the notes, whose time is that of a cut.
 *   group     A directory, or its files with one extension, whose reads are claimed together.
 *
 * A claim is a hard link of the part's *anchor*, an empty file. */
#ifndef CAIRN_JOURNAL_CLAIMS_SHARING_H
#define CAIRN_JOURNAL_CLAIMS_SHARING_H

#include "foundation/os/host.h"
#include "transparent/journal/core/claims.h"
#include "transparent/journal/core/plan.h"
#include "transparent/journal/journal.h"

#include <sys/socket.h>

#define JN_PART_NAME_BYTES 32

/* Another part, or this one, as this rank last saw it. */
typedef struct jn_part {
    uint32_t number;
    jn_standing standing;
    uint64_t read_in;        /* the `round` in which `standing` was read */
    char *reply;             /* the path of the reply to a request that is under way, or NULL */
    double asked_at;         /* the time of the last call of jn_ask_part */
    double needed_since;     /* the time of the first call for the snapshot that is needed now */
    double next_request;     /* the earliest time for one, or when the present one was made */
    double obstructed_since; /* since when it reports that it cannot be saved, or 0 */
    uint64_t paused_for;     /* the snapshot that `next_request` accounts for */
    uint32_t failures;       /* of the requested snapshots */
} jn_part;

typedef struct jn_sharing {
    char dir[CAIRN_PATH_BYTES];         /* the script's DIR */
    char claims[CAIRN_PATH_BYTES];      /* the directory RUNDIR_CLAIMS in it */
    char own[CAIRN_PATH_BYTES];         /* this part's directory in that */
    char anchor[CAIRN_PATH_BYTES];      /* an empty file, of which claims are hard links */
    char workdirs[2][CAIRN_PATH_BYTES]; /* this part's and the script's */
    int64_t run_began;                  /* in seconds since 1970 */
    const cairn_journal_options *options;
    jn_board board;
    jn_claimer claimer;

    jn_claim *listed; /* the result of the last listing */
    size_t listed_capacity;
    jn_part *parts;
    size_t part_count, part_capacity;
    jn_table by_number; /* the index in `parts`, plus 1 */
    uint64_t round;     /* counts the listings of claims */

    bool is_alone;        /* a script that had no running step at its cut claims nothing */
    uint64_t ended_steps; /* all steps up to this number have ended */
    double next_try;      /* when the calls that wait are tried again */
    double next_sweep;    /* when claims may be pruned again; under the journal's lock `syncing` */
    double began, waited; /* when this launch began, and how long its calls have waited */
    double cut_at;        /* the time of the last cut or undo */
    double next_dating;   /* see jn_date_anchor */
    uint32_t handovers;   /* the claims that were granted after a wait */
    bool has_warned_of_cost, has_warned_of_wait;
    uint64_t restored; /* the snapshot of the last undo */
    jn_table changed;  /* by key: how others have changed open files since that snapshot */

    /* For ends.c and ../contacts.c. */
    bool has_listed_host;
    uint16_t bound_port;       /* by the last bind */
    jn_table wanted_snapshots; /* by part: the snapshot that a contact with it waits for */
} jn_sharing;

/* board.c */
void jn_board_init(jn_sharing *sharing);
/* Calls `each` for all claims, until it returns an errno. It reads no field of `sharing` that
 * changes, so it needs no lock. */
int jn_each_claim(const jn_sharing *sharing, int (*each)(void *context, const jn_claim *claim), void *context);
/* The directory of a part's notes and marks. */
const char *jn_part_notes(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint32_t part);
/* The file whose time is that of a part's cut, or of its rollback to that snapshot. */
const char *jn_cut_mark(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint32_t part, uint64_t label);
/* Parses a name in that directory. A mark has the kind JN_NOTES. */
bool jn_parse_note(const char *name, jn_note *note, uint64_t *label, uint64_t *key);
/* Reads the path that a file has as its text, or a symbolic link of an earlier release. If there is
 * none, it gives `otherwise`. */
void jn_stored_path(const char *directory, const char *name, const char *otherwise, char *text, size_t capacity);
/* Creates a file, or sets its time to now. Returns 0 or an errno. */
int jn_touch(const char *path);
/* A file's mtime in nanoseconds, or 0. Its ctime may be that of a mount, as under fsGroup. */
uint64_t jn_time_of(const char *path);
/* Sets the anchor's time to now, if that is due. It is called for each new claim, and for each read
 * that a group covers. A step that rolls back protects its undone reads for twice the time from its
 * cut to the anchor's time, plus a minute (notes.c). That is long enough, since the anchor lags
 * behind the last such call by at most 20 s or a quarter of the time since the cut. */
void jn_date_anchor(jn_sharing *sharing);
#define JN_DATING_SECONDS 20.0
#define JN_DATING_SHARE   0.25

/* parts.c */
const char *jn_part_name(char name[static JN_PART_NAME_BYTES], uint32_t part);
bool jn_part_has_ended(const jn_sharing *sharing, uint32_t part);
/* The script counts as tied while it waits for a tied step. */
bool jn_part_is_tied(const jn_sharing *sharing, uint32_t part);
/* Whether the step has a directory. An error counts as yes. */
bool jn_step_exists(const jn_sharing *sharing, uint64_t step);
/* The number of the part's newest committed snapshot, or 0. */
uint64_t jn_newest_snapshot(const jn_sharing *sharing, uint32_t part);
/* These three are the board's `standing`, `raise_floor` and `ask`. The last requests a snapshot. */
int jn_read_standing(void *context, uint32_t part, jn_standing *standing);
int jn_raise_floor(void *context, uint32_t part, uint64_t snapshot);
void jn_ask_part(void *context, uint32_t part);
/* Drops the requests for snapshots that were last needed before this time. */
void jn_forget_requests(jn_sharing *sharing, double before);

/* ends.c */
/* A FIFO, or the address of a socket. */
typedef struct jn_end {
    uint64_t key, host; /* the keys of its name or port, and of its host */
} jn_end;

/* A path or an abstract address on this host. */
jn_end jn_end_of_name(const jn_sharing *sharing, const char *name, size_t bytes);
/* `host` is NULL for this one. */
jn_end jn_end_of_port(const jn_sharing *sharing, uint16_t port, const struct sockaddr *host);
/* At a launch: the ends that the part has had are on this host too from now on. */
cairn_status jn_ends_open(jn_sharing *sharing, cairn_error *error);
bool jn_end_is_own(const jn_sharing *sharing, jn_end end);
/* Finds another part that owns the end, and has not ended. */
bool jn_end_find_owner(const jn_sharing *sharing, jn_end end, uint32_t *part);
/* The first makes this part an owner of the end, and the second its only owner. */
cairn_status jn_end_share(jn_sharing *sharing, jn_end end, cairn_error *error);
cairn_status jn_end_take(jn_sharing *sharing, jn_end end, cairn_error *error);

typedef struct jn_server_move {
    char from[CAIRN_HOST_NAME_BYTES], to[CAIRN_HOST_NAME_BYTES];
    bool is_on_all_addresses;
} jn_server_move;

/* This rank listens on the TCP port, so its host is recorded now and at each later launch. */
cairn_status jn_end_serve(const jn_sharing *sharing, jn_end end, bool is_on_all_addresses, cairn_error *error);
/* Whether the owner has served the port at this address, and now does so only on another host. */
bool jn_end_has_moved(const jn_sharing *sharing, jn_end end, uint32_t owner, jn_server_move *move);

/* sharing.c */
cairn_status jn_sharing_open(cairn_journal *journal, cairn_error *error);
void jn_sharing_close(cairn_journal *journal);
/* Whether the path is among those of the script's DIR through which the parts talk. */
bool jn_sharing_owns(const jn_sharing *sharing, const char *path);
/* Whether this unresolved path is of installed software, whose reads need no claim. It makes no
 * system call. */
bool jn_is_software(const jn_sharing *sharing, const char *path);
/* Whether a read of this resolved path needs one. It does below the working directory of this part
 * or of the script, and for any file that has changed since the run began. */
bool jn_claims_read(const jn_sharing *sharing, const char *path);
/* Returns false if the call must wait. Sets *is_fresh if another part may just have changed the
 * path, so that the call must be decoded again. */
bool jn_sharing_claim(cairn_journal *journal, const char *path, jn_claim_mode mode, bool *is_fresh);
/* Whether the calls that wait should be tried again now. */
bool jn_sharing_is_due(jn_sharing *sharing);
/* Ends the wishes and requests of calls that wait no more. Returns whether there are others. */
bool jn_sharing_tidy(jn_sharing *sharing);
/* Ends all wishes and requests, since the program is gone. */
void jn_sharing_end_waits(jn_sharing *sharing);
/* Follows a cut or an undo. New claims get this label. */
void jn_sharing_begin(jn_sharing *sharing, uint64_t label);
/* After the cut has begun its segment: claims the files that the program has open. A failure
 * halts the journal, and the snapshot is not committed. */
void jn_sharing_cut(cairn_journal *journal, uint64_t attempt);
/* Removes the claims that no rollback can concern any more. */
void jn_sharing_prune(jn_sharing *sharing, uint64_t oldest_snapshot);

/* notes.c */
/* Refuses what jn_sharing_undo would refuse for the snapshot `restored`, and writes nothing. */
cairn_status jn_sharing_check(const jn_sharing *sharing, cairn_error *error);
/* After that check, for one who rolls back another part's files: makes the findings of
 * jn_sharing_undo now, since they need the files as they are. */
void jn_sharing_report(const jn_sharing *sharing);
/* Before an undo to this snapshot. CAIRN_E_MISMATCH: another part has made it impossible. */
cairn_status jn_sharing_undo(jn_sharing *sharing, uint64_t snapshot, bool force, cairn_error *error);
/* Reads the notes again. Returns whether that has added a file to `changed`. */
bool jn_sharing_has_news(jn_sharing *sharing);
/* Follows each entry that is added to the plan. If that is the guard of an open file which another
 * part has changed, it is taken out again. */
void jn_sharing_review_guard(const jn_sharing *sharing, jn_plan *plan);

#endif
