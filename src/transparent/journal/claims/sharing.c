/* Claims the files that a script or a step uses. The rules are in core/claims.c, and this file
 * calls them at three moments:
 *
 *   before a call  jn_sharing_claim claims the call's path. If another part holds it, the call
 *                  waits, and is tried again at growing intervals.
 *   at a cut       jn_sharing_cut claims all that the program has open.
 *   at a pruning   jn_sharing_prune removes the claims that no rollback can concern any more.
 *
 * Suppose that step 1 writes a file, which step 2 then opens while both run. The open waits until
 * step 1 has committed a snapshot, and raises the floor of step 1 to it. So step 1 never undoes
 * what step 2 has read.
 *
 * This file also decides which reads are worth a claim, and warns the user of long or frequent
 * waits. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "transparent/journal/claims/moves.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

#define FIRST_TRY_SECONDS 0.01
#define LAST_TRY_SECONDS  1.0
#define TRY_SHARE         0.125 /* of the time waited so far, until the next try */
#define IDLE_SECONDS      2.0   /* a call that was not tried for so long waits no more */
#define LONG_WAIT_SECONDS 300.0
/* A warning comes after so many waits, if they have taken so long and such a share of the time. */
#define COSTLY_HANDOVERS 4
#define COSTLY_SECONDS   10.0
#define COSTLY_SHARE     0.2
#define SWEEP_FACTOR     50 /* so that sweeps take 2% of the time */
#define GROUP_READS      32 /* until an extension is claimed; its directory takes 64, and so on */

/* This part has stopped waiting for another. That prevents the other's rollback, or may harm one that
 * has happened. */
static void breach(void *context, uint32_t part, jn_breach why, const char *path)
{
    const jn_sharing *sharing = context;
    char names[2][JN_PART_NAME_BYTES];
    const char *own = jn_part_name(names[0], sharing->claimer.part);
    const char *other = jn_part_name(names[1], part);
    char text[600];

    if (why == JN_BREACH_UNSAVABLE) {
        (void)snprintf(text, sizeof text,
                       "%s uses %.250s after %s, which cannot be saved; if that fails or is stopped before its next "
                       "snapshot, the run cannot be resumed",
                       own, path, other);
        sharing->options->warn(sharing->options->context, text);
        return;
    }
    if (why == JN_BREACH_GROUP) {
        (void)snprintf(text, sizeof text,
                       "%s changes %.250s, among many files that %s had read before its rollback; if it has yet to "
                       "read a changed one again, its results may be wrong. Keep its input in a directory of its own",
                       own, path, other);
    } else {
        (void)snprintf(text, sizeof text,
                       "%s changes %.250s, which %s had read before its rollback and has not read again; if it still "
                       "does, its results may be wrong. Give each step a file of its own",
                       own, path, other);
    }
    jn_record_inexact(sharing->options, path, text);
}

/* At its first start, the script leaves the path of its working directory in the file `workdir`,
 * whose time is thus the start of the run. Before that it creates the file `extensions`. A run that
 * release 0.2.0-2 has begun lacks that one. Its changes have not claimed their extensions, so its
 * readers may claim only directories as groups. */
static cairn_status find_workdirs(jn_sharing *sharing, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char mark[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    if (getcwd(sharing->workdirs[0], CAIRN_PATH_BYTES) == NULL) {
        return cairn_fail_errno(error, errno, "the working directory", "find");
    }
    (void)cairn_path_join(path, sharing->claims, "workdir");
    (void)cairn_path_join(mark, sharing->claims, "extensions");
    if (sharing->claimer.part == JN_SCRIPT && jn_time_of(path) == 0) {
        (void)jn_touch(mark);
        status = cairn_replace_file(path, sharing->workdirs[0], strlen(sharing->workdirs[0]), error);
    }
    sharing->claimer.reads_extensions = access(mark, F_OK) == 0;
    jn_stored_path(sharing->claims, "workdir", sharing->workdirs[0], sharing->workdirs[1], CAIRN_PATH_BYTES);
    sharing->run_began = (int64_t)(jn_time_of(path) / JN_SECOND);
    return status;
}

/* Gives the journal of a script or a step its jn_sharing. For any other run it does nothing. */
cairn_status jn_sharing_open(cairn_journal *journal, cairn_error *error)
{
    const cairn_journal_options *options = &journal->options;
    char dir[CAIRN_PATH_BYTES];
    uint64_t step = 0;

    if (options->part_dir == NULL) {
        return CAIRN_OK;
    }
    jn_sharing *sharing = journal->sharing = calloc(1, sizeof *sharing);

    if (sharing == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
    }
    jn_board_init(sharing);
    sharing->board.standing = jn_read_standing;
    sharing->board.raise_floor = jn_raise_floor;
    sharing->board.ask = jn_ask_part;
    sharing->board.breach = breach;
    sharing->claimer = (jn_claimer){
        .board = &sharing->board, .part = options->step, .rank = options->rank, .group_reads = GROUP_READS};
    sharing->options = options;
    sharing->began = cairn_monotonic();
    journal->recorder.separates_guards = true;
    if (options->step != 0 && !cairn_step_locate(options->part_dir, dir, &step)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s is not the directory of a step", options->part_dir);
    }
    if (realpath(step != 0 ? dir : options->part_dir, sharing->dir) == NULL) {
        return cairn_fail_errno(error, errno, options->part_dir, "find");
    }
    jn_use_present_path(journal, sharing->dir);
    (void)cairn_rundir_path(sharing->claims, sharing->dir, RUNDIR_CLAIMS, NULL);
    (void)cairn_path_join(sharing->anchor, jn_part_notes(sharing->own, sharing, options->step), "anchor");
    cairn_status status = cairn_make_directories(sharing->own, error);

    if (status == CAIRN_OK) {
        status = find_workdirs(sharing, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    jn_use_present_path(journal, sharing->workdirs[1]);
    return jn_ends_open(sharing, error);
}

void jn_sharing_close(cairn_journal *journal)
{
    jn_sharing *sharing = journal->sharing;

    if (sharing != NULL) {
        jn_claimer_free(&sharing->claimer);
        free(sharing->listed);
        free(sharing->parts);
        free(sharing->by_number.cells);
        free(sharing->changed.cells);
        free(sharing->wanted_snapshots.cells);
        free(sharing);
    }
    journal->sharing = NULL;
}

/* Whether the path is among those of the script's DIR through which the parts talk. The rest of DIR
 * may have the script's own files. */
bool jn_sharing_owns(const jn_sharing *sharing, const char *path)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_STEPS, RUNDIR_FLOOR, RUNDIR_SNAPSHOT_REQUESTS};
    char own[CAIRN_PATH_BYTES];
    bool is_own = false;

    if (sharing == NULL || !cairn_path_is_within(path, sharing->dir)) {
        return false;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(entries) && !is_own; i++) {
        is_own = cairn_rundir_path(own, sharing->dir, entries[i], NULL) == CAIRN_OK && cairn_path_is_within(path, own);
    }
    return is_own;
}

/* ---------------------------------------------------------------- calls */

/* Programs read thousands of such files, which no job changes. They are told by the text of the
 * path alone, which needs no system call. */
bool jn_is_software(const jn_sharing *sharing, const char *path)
{
    static const char *const tops[] = {"/usr/", "/lib/", "/lib64/", "/bin/", "/etc/", "/proc/", "/sys/"};
    static const char *const parts[] = {"/site-packages/",    "/lib/python",        "__pycache__/", ".so.",
                                        "/libcairn-agent.so", "/libcairn-remote.so"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(tops); i++) {
        if (cairn_starts_with(path, tops[i]) && !cairn_starts_with(sharing->workdirs[1], tops[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(parts); i++) {
        if (strstr(path, parts[i]) != NULL) {
            return true;
        }
    }
    return cairn_starts_with(path, "/dev/") && !cairn_starts_with(path, "/dev/shm/");
}

/* Whether a read of this path needs a claim. Except for software, it does below the working
 * directory of this part or of the script, and for any file that has changed since the run
 * began. */
bool jn_claims_read(const jn_sharing *sharing, const char *path)
{
    struct stat about;

    if (sharing == NULL || jn_is_software(sharing, path)) {
        return false;
    }
    if (cairn_path_is_within(path, sharing->workdirs[0]) || cairn_path_is_within(path, sharing->workdirs[1])) {
        return true;
    }
    return lstat(path, &about) == 0 && about.st_ctim.tv_sec >= sharing->run_began - 1;
}

/* For a call that waits or has waited: sets the time of the next try, and warns if that is due. */
static void account_for_wait(jn_sharing *sharing, const char *path, const jn_claim_result *result)
{
    const double waited = (double)result->waited / 1e9;
    const double now = cairn_monotonic();
    char names[2][JN_PART_NAME_BYTES];
    const char *own = jn_part_name(names[0], sharing->claimer.part);
    char text[600] = "";

    if (result->must_wait) {
        const double next = now + fmin(fmax(TRY_SHARE * waited, FIRST_TRY_SECONDS), LAST_TRY_SECONDS);

        sharing->next_try = sharing->next_try > now ? fmin(sharing->next_try, next) : next;
    } else {
        sharing->handovers++;
        sharing->waited += waited;
    }
    if (result->must_wait && waited > LONG_WAIT_SECONDS && !sharing->has_warned_of_wait) {
        sharing->has_warned_of_wait = true;
        (void)snprintf(text, sizeof text,
                       "%s has waited %.0f s for a snapshot of %s, since both use %.250s; `cairn status` shows "
                       "whether that runs",
                       own, waited, jn_part_name(names[1], result->holder), path);
    } else if (sharing->handovers >= COSTLY_HANDOVERS && !sharing->has_warned_of_cost &&
               sharing->waited > fmax(COSTLY_SECONDS, COSTLY_SHARE * (now - sharing->began))) {
        /* The first rank to find that speaks for all parts. */
        char mark[CAIRN_PATH_BYTES];

        sharing->has_warned_of_cost = true;
        if (mkdir(cairn_path_join(mark, sharing->claims, "warned"), 0700) == 0) {
            (void)snprintf(text, sizeof text,
                           "%s has waited %.0f of %.0f s for %.250s, since parts of the job that run at once take "
                           "turns at it, with a snapshot in between. Give each a file of its own, and join them "
                           "afterwards",
                           own, sharing->waited, now - sharing->began, path);
        }
    }
    if (text[0] != '\0') {
        sharing->options->warn(sharing->options->context, text);
    }
}

bool jn_sharing_claim(cairn_journal *journal, const char *path, jn_claim_mode mode, bool *is_fresh)
{
    jn_sharing *sharing = journal->sharing;
    jn_claim_result result;

    if (sharing->is_alone) {
        return true;
    }
    const int failure = jn_claim_path(&sharing->claimer, path, mode, cairn_wall_ns(), &result);

    if (failure != 0 && !atomic_load(&journal->is_halted)) {
        (void)cairn_fail_errno(&journal->halt, failure, sharing->claims, "write");
        atomic_store(&journal->is_halted, true);
    }
    if (result.must_wait || result.waited > 0) {
        account_for_wait(sharing, path, &result);
    }
    if (result.is_covered) {
        jn_date_anchor(sharing);
    }
    *is_fresh = result.is_fresh && mode != JN_CLAIM_READ;
    return failure == 0 && !result.must_wait;
}

bool jn_sharing_is_due(jn_sharing *sharing)
{
    return sharing == NULL || cairn_monotonic() >= sharing->next_try;
}

bool jn_sharing_tidy(jn_sharing *sharing)
{
    if (sharing == NULL || sharing->claimer.bid_count == 0) {
        return false;
    }
    jn_claimer_withdraw(&sharing->claimer, cairn_wall_ns() - (uint64_t)(IDLE_SECONDS * 1e9));
    jn_forget_requests(sharing, cairn_monotonic() - IDLE_SECONDS);
    return sharing->claimer.bid_count > 0;
}

void jn_sharing_end_waits(jn_sharing *sharing)
{
    if (sharing != NULL) {
        jn_claimer_withdraw(&sharing->claimer, UINT64_MAX);
        jn_forget_requests(sharing, DBL_MAX);
    }
}

/* ---------------------------------------------------------------- cuts */

/* Follows a cut or an undo. New claims get this `label`, and any snapshot with a higher number
 * commits them.
 *
 * A step's directory is made before the snapshot of the script that lets it start. So a script that
 * finds none without a result is alone until its next cut, and claims nothing. */
void jn_sharing_begin(jn_sharing *sharing, uint64_t label)
{
    char path[CAIRN_PATH_BYTES];
    const uint32_t part = sharing->claimer.part;

    jn_claimer_begin(&sharing->claimer, label);
    jn_forget_requests(sharing, cairn_monotonic() - IDLE_SECONDS);
    while (part == JN_SCRIPT && jn_part_has_ended(sharing, (uint32_t)sharing->ended_steps + 1)) {
        sharing->ended_steps++;
    }
    sharing->is_alone = part == JN_SCRIPT && !jn_step_exists(sharing, sharing->ended_steps + 1);
    sharing->next_try = 0;
    sharing->cut_at = cairn_monotonic();
    sharing->next_dating = sharing->cut_at + JN_DATING_SECONDS;
    if (sharing->claimer.rank == 0) {
        (void)jn_touch(jn_cut_mark(path, sharing, part, label));
    }
}

static int claim_open(jn_sharing *sharing, const char *path, jn_claim_mode mode)
{
    jn_claim_result result;

    return jn_claim_path(&sharing->claimer, path, mode, cairn_wall_ns(), &result);
}

void jn_sharing_cut(cairn_journal *journal, uint64_t attempt)
{
    jn_sharing *sharing = journal->sharing;
    int failure = 0;

    if (sharing == NULL) {
        return;
    }
    jn_sharing_begin(sharing, attempt);
    if (sharing->is_alone) {
        return;
    }
    for (size_t i = 0; failure == 0 && i < journal->open_files.count; i++) {
        failure = claim_open(sharing, journal->open_files.items[i].path, JN_CLAIM_OPEN);
    }
    for (size_t i = 0; failure == 0 && i < journal->read_files.count; i++) {
        failure = claim_open(sharing, journal->read_files.items[i].path, JN_CLAIM_OPEN_READ);
    }
    for (size_t i = 0; failure == 0 && i < journal->directories.count; i++) {
        failure = claim_open(sharing, journal->directories.items[i].path, JN_CLAIM_OPEN);
    }
    for (size_t i = 0; failure == 0 && i < journal->mapped_count; i++) {
        failure = claim_open(sharing, journal->mapped[i].path, JN_CLAIM_MAPPED);
    }
    if (failure != 0) {
        cairn_error cause;

        (void)cairn_fail_errno(&cause, failure, sharing->claims, "write");
        jn_halt_for_loss(journal, &cause,
                         "When it can be written again, `cairn resume` resumes from the last snapshot");
    }
}

/* ---------------------------------------------------------------- pruning */

typedef struct sweep {
    jn_sharing *sharing;
    uint64_t oldest;
    jn_table ended; /* by part */
} sweep;

/* Whether a claim is this part's and older than all its snapshots, or is that of an ended step. */
static bool is_over(const sweep *s, const jn_claim *claim)
{
    if (claim->part == s->sharing->claimer.part) {
        return !claim->is_wish && claim->label < s->oldest;
    }
    return jn_table_get(&s->ended, claim->part, 0) != 0;
}

static int sweep_claim(void *context, const jn_claim *claim)
{
    sweep *s = context;

    if (is_over(s, claim)) {
        s->sharing->board.remove(s->sharing, claim);
    }
    return 0;
}

/* Each part removes its own claims and notes, and the script those of the steps that have ended.
 * The script also forgets the moves that are older than all its snapshots, once no step is left. */
void jn_sharing_prune(jn_sharing *sharing, uint64_t oldest_snapshot)
{
    const double began = cairn_monotonic();
    sweep s = {.sharing = sharing, .oldest = oldest_snapshot};
    char path[CAIRN_PATH_BYTES];
    bool is_only_part = sharing != NULL && sharing->claimer.part == JN_SCRIPT;
    uint64_t earlier_cut = 0; /* a time before the oldest snapshot */
    uint64_t label;
    uint64_t key;
    jn_note note;

    if (sharing == NULL || began < sharing->next_sweep) {
        return;
    }
    CAIRN_DIR_EACH(entry, sharing->claims) {
        const char *name = entry.name;
        uint32_t part;

        if (sharing->claimer.part != JN_SCRIPT || !cairn_take_text(&name, "part-") || !cairn_take_u32(&name, &part)) {
            continue;
        }
        if (jn_part_has_ended(sharing, part) && jn_table_set(&s.ended, part, 0, 1)) {
            (void)cairn_remove_tree(jn_part_notes(path, sharing, part), NULL);
        } else if (part != JN_SCRIPT) {
            is_only_part = false;
        }
    }
    (void)jn_each_claim(sharing, sweep_claim, &s);
    CAIRN_DIR_EACH(entry, sharing->own) {
        if (jn_parse_note(entry.name, &note, &label, &key) && label < oldest_snapshot) {
            if (note == JN_NOTES) { /* a cut mark */
                earlier_cut = jn_max(earlier_cut, jn_time_of(cairn_path_join(path, sharing->own, entry.name)));
            }
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    if (is_only_part) {
        jn_forget_moves(sharing->claims, earlier_cut);
    }
    free(s.ended.cells);
    sharing->next_sweep = began + (SWEEP_FACTOR * (cairn_monotonic() - began));
}
