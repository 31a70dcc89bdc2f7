/* Brings the programs back from a snapshot. The companions have chosen and opened it
 * (rank/snapshot/storage/choose.c), and no program is running. All ranks now take four steps:
 *
 *   1. check_image      Each rank checks that its host can run its image, and rank 0 that the work
 *                       to be repeated will find its input files unchanged, and has not talked to
 *                       a server outside the job.
 *   2. roll_files_back  Together they undo all changes to files since the snapshot.
 *   3. launch_program   Each rank restores its program's processes, which stay stopped.
 *   4. resume_program   The programs continue.
 *
 * The ranks agree on the result of each step before any takes the next. So an image that fails the
 * check leaves the files untouched, no program sees a file that is half rolled back, and a failure
 * is reported only once.
 *
 * A start from the beginning takes the same steps with c->snapshot == 0. The files then roll back
 * to the start of the run, and step 3 executes the program. */
#include "transparent/companion/companion.h"

#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/os/host/digests.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "rank/snapshot/captured.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/hook.h"
#include "transparent/companion/part.h"
#include "transparent/image/descriptors/descriptors.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define STATUS_NOT_EXECUTABLE 126 /* as in a shell */
#define STATUS_NOT_FOUND      127

/* A rank encodes its failure as a number, or 0 for none, so that one reduction to the maximum finds
 * the failure to report. A final one wins, then one whose cause is known, and then that of the
 * lowest rank. The lowest byte carries the exit status to all ranks. */
#define FAILURE_IS_FINAL    (UINT64_C(1) << 63) /* a relaunch would meet it again */
#define FAILURE_HAS_CAUSE   (UINT64_C(1) << 62) /* all have failed, and this rank knows why */
#define FAILURE_RANK_SHIFT  8                   /* counted down from the number of ranks */
#define FAILURE_STATUS_MASK 0xff

typedef struct failure {
    uint64_t number;
    cairn_ending ending;
} failure;

/* ---------------------------------------------------------------- agreeing on a failure */

static void set_number(const companion *c, failure *own, bool is_final)
{
    CAIRN_ASSERT(c->rank < c->count); /* so the number is not 0 */
    CAIRN_ASSERT((own->ending.status & ~FAILURE_STATUS_MASK) == 0);
    own->number = (is_final ? FAILURE_IS_FINAL : 0) | (uint64_t)(c->count - c->rank) << FAILURE_RANK_SHIFT |
                  (uint64_t)own->ending.status;
}

static int status_of_failed_start(cairn_status cause)
{
    if (cause == CAIRN_E_NOT_FOUND) {
        return STATUS_NOT_FOUND;
    }
    return cause == CAIRN_E_ACCESS ? STATUS_NOT_EXECUTABLE : cairn_exit_code(cause);
}

/* Notes that the program cannot be started or restored here. That ends the run, unless this
 * companion is a spare that has taken the rank over. */
static void fail_to_launch(companion *c, const cairn_error *cause, failure *own)
{
    if (cause->status == CAIRN_E_PEER) { /* a process was killed meanwhile: recover once more */
        c->program.signal = SIGKILL;
        ending_die(c);
    }
    if (c->snapshot > 0) {
        own->ending = ending_of_refusal(c, cause);
    } else {
        own->ending.status = status_of_failed_start(cause->status);
        (void)snprintf(own->ending.text, sizeof own->ending.text, "rank %u cannot start the program: %s", c->rank,
                       cause->text);
    }
    /* A relaunch places the ranks anew, without the spare's host if it can. */
    set_number(c, own, !c->is_replacement);
    if (c->is_replacement) {
        (void)snprintf(own->ending.text, sizeof own->ending.text, "the spare cannot restore rank %u: %s", c->rank,
                       cause->text);
    }
}

/* Tells the image's source that `bytes` of it are no longer needed, and notes a failure if it could
 * not read them correctly. The file had been verified, so it has changed since or the disk is
 * failing. A relaunch verifies it again, and takes the previous snapshot if the fault lasts. */
static bool has_misread(const companion *c, uint64_t bytes, failure *own)
{
    cairn_error error;

    if (c->image == NULL || c->image->release == NULL ||
        c->image->release(c->image->context, bytes, &error) == CAIRN_OK) {
        return false;
    }
    own->ending = (cairn_ending){.status = CAIRN_EXIT_AGAIN};
    (void)snprintf(own->ending.text, sizeof own->ending.text, "rank %u cannot read snapshot %llu: %s", c->rank,
                   (unsigned long long)c->snapshot, error.text);
    set_number(c, own, false);
    return true;
}

/* Collective. Sets *worst to the largest failure of any rank. The result says only whether the
 * ranks could communicate. Steps 1 to 3 end with this call, and so report in the same way. */
static cairn_status agree(const companion *c, const failure *own, uint64_t *worst)
{
    if (own->number != 0 && own->ending.text[0] != '\0') {
        CAIRN_DEBUG(DEBUG_RESTORE, "this rank cannot begin: %s", own->ending.text);
    }
    *worst = own->number;
    return cairn_allreduce(c->process, worst, worst, 1, CAIRN_U64, CAIRN_MAX);
}

/* ---------------------------------------------------------------- the steps */

/* Collective. The ranks of a host map the same libraries. They share the lowest rank's table of
 * checksums, so that not every rank has to read each file. */
static cairn_status share_digests(const companion *c)
{
    struct offer {
        uint64_t place;
        cairn_shared_id table;
    } *const offers = calloc(c->count, sizeof *offers);
    const size_t words = c->count * (sizeof *offers / sizeof(uint64_t));
    uint32_t lowest = 0;

    if (offers == NULL) {
        return CAIRN_E_NOMEM;
    }
    offers[c->rank] = (struct offer){cairn_place(), cairn_host_digests_offer()};
    const cairn_status status = cairn_allreduce(c->process, offers, offers, words, CAIRN_U64, CAIRN_MAX);

    while (offers[lowest].place != offers[c->rank].place) {
        lowest++;
    }
    if (status == CAIRN_OK) {
        cairn_host_digests_join(&offers[lowest].table);
    }
    free(offers);
    return status;
}

/* Once a command has returned, its caller acts on its results. Only a resume may take them back. */
static bool would_repeat_script(const companion *c)
{
    return c->is_script && c->saved.state == PROGRAM_RUNS && !c->saved.is_gone &&
           cairn_leftovers_read(c->process->dir).exist;
}

/* The supervisor passes --force on as a file in the journal. It must be read before step 2, which
 * removes it. */
static bool is_forced(const companion *c)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, c->process->dir, c->process->run, RUNDIR_JOURNAL, NULL);
    return access(cairn_path_join(path, path, "force"), F_OK) == 0;
}

/* Notes a failure if a conversation with the outside would be repeated or cut unasked. All programs
 * are gone by now, so the record is complete. */
static bool would_repeat_conversation(const companion *c, failure *own)
{
    const bool is_rollback = (c->incarnation > 0 || c->snapshot > 0) && !c->debugging.is_on;
    cairn_error error;

    if (c->rank != 0 || !is_rollback || connections_check_rollback(c, c->snapshot, &error) == CAIRN_OK) {
        return false;
    }
    own->ending = (cairn_ending){.status = CAIRN_EXIT_NO_SNAPSHOT};
    (void)snprintf(own->ending.text, sizeof own->ending.text, "%s", error.text);
    set_number(c, own, true);
    return true;
}

/* Notes a failure if the work would be repeated on other input. The debugger's copy gives no result,
 * and a reopened step only rolls its files back. */
static bool lacks_inputs(companion *c, failure *own)
{
    const bool is_reopened = c->is_step && cairn_step_has(c->process->dir, RUNDIR_STEP_REOPENED);
    const bool is_repeated = (c->incarnation > 0 || c->snapshot > 0) && !c->debugging.is_on && !is_reopened;
    cairn_error error;

    if (cairn_inputs_begin(c->inputs, c->saved.position.attempt, is_repeated, is_repeated && is_forced(c), &error) ==
        CAIRN_OK) {
        return false;
    }
    own->ending = ending_of_refusal(c, &error);
    (void)snprintf(own->ending.text, sizeof own->ending.text, "%.450s; to begin anew: --start-over", error.text);
    set_number(c, own, true);
    return true;
}

/* Step 1 changes no file, so a run that it refuses can still be resumed on another host. */
static cairn_status check_image(companion *c, failure *own, uint64_t *worst)
{
    cairn_error error;
    const cairn_status status = cairn_windows_begin(c->windows, c->image, &c->image_bytes, &error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (c->debugging.is_on && c->snapshot == 0) {
        own->ending = (cairn_ending){.status = CAIRN_EXIT_NO_SNAPSHOT, .text = "there is no snapshot to debug"};
        set_number(c, own, true);
        return agree(c, own, worst);
    }
    if (would_repeat_script(c)) {
        own->ending = (cairn_ending){.status = CAIRN_EXIT_GAVE_UP,
                                     .text = "what the command had left running is lost, and was not saved. "
                                             "`cairn resume` would repeat the end of the script"};
        set_number(c, own, true);
        return agree(c, own, worst);
    }
    if (would_repeat_conversation(c, own) || lacks_inputs(c, own)) {
        return agree(c, own, worst);
    }
    /* MPI's shared windows may fail with another page size, but it is the image that tells why. */
    const bool has_windows = error.status == CAIRN_OK || program_is_foreign(c);
    const bool is_refused = !has_windows || hook_check(c, &error) != CAIRN_OK || program_check(c, &error) != CAIRN_OK;

    if (!is_refused || has_misread(c, 0, own)) {
        return agree(c, own, worst);
    }
    const bool recovers_in_place = c->incarnation != c->process->launch;

    if (!has_windows && recovers_in_place) {
        /* The spare may be on another host, which a relaunch corrects. */
        (void)snprintf(own->ending.text, sizeof own->ending.text, "cannot recover in place: %s", error.text);
        set_number(c, own, false);
    } else {
        fail_to_launch(c, &error, own);
    }
    return agree(c, own, worst);
}

/* The journal (journal/undo/run.c) returns the files to the position that capture.c saved. The
 * first launch has nothing to undo, and only creates the journal. */
static cairn_status undo(companion *c, cairn_error *error)
{
    if (c->incarnation == 0 && c->snapshot == 0) {
        cairn_sync_group_begin();
    }
    const cairn_status status = cairn_journal_undo(c->journal, c->saved.position, error);
    const cairn_status synced = cairn_sync_group_end(status == CAIRN_OK ? error : NULL);

    return status != CAIRN_OK ? status : synced;
}

/* Step 2. */
static cairn_status roll_files_back(companion *c, failure *own, uint64_t *worst)
{
    cairn_error error = {0};

    if (c->rank == 0 && c->incarnation > 0) {
        cairn_outputs_inherit(c->outputs);
    }
    c->collective = CAIRN_OK;
    const cairn_status status = undo(c, &error);

    if (c->collective != CAIRN_OK) {
        return c->collective; /* the ranks have lost touch during the rollback */
    }
    if (status == CAIRN_OK) {
        return agree(c, own, worst);
    }
    error.status = status == CAIRN_E_BUSY ? CAIRN_E_MISMATCH : status;
    own->ending = ending_of_refusal(c, &error);
    if (c->snapshot == 0) {
        (void)snprintf(own->ending.text, sizeof own->ending.text,
                       "the program's files cannot be rolled back to the start of the run: %s", error.text);
    }
    /* The spare may be on another host, which a relaunch corrects. */
    const bool is_misplaced = status == CAIRN_E_BUSY && c->incarnation != c->process->launch;

    if (is_misplaced) {
        (void)snprintf(own->ending.text, sizeof own->ending.text, "cannot recover in place: %s", error.text);
    }
    set_number(c, own, !is_misplaced);
    own->number |= error.text[0] != '\0' ? FAILURE_HAS_CAUSE : 0;
    return agree(c, own, worst);
}

/* Step 3. The relay sets up the shared memory for messages first, since the program maps it.
 * image/restore/restore.c then makes the processes. */
static cairn_status launch_program(companion *c, failure *own, uint64_t *worst)
{
    const cairn_status status = cairn_relay_begin(c->relay);
    cairn_error error;

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_relay_offer(c->relay, cairn_windows_external(c->windows).fd);
    const bool has_failed = program_launch(c, &error) != CAIRN_OK;

    if (!has_misread(c, c->image_bytes + cairn_windows_slice_bytes(c->windows), own) && has_failed) {
        fail_to_launch(c, &error, own);
    }
    return agree(c, own, worst);
}

/* Step 4. Every rank has its program back, so the snapshot can be closed. */
static void resume_program(companion *c)
{
    script_await_reopened(c);
    if (c->snapshot > 0 && c->program.tree != NULL && !c->debugging.is_on) {
        cairn_tree_resume(c->program.tree);
    }
    if (c->snapshot > 0 && c->rank == 0) {
        CAIRN_DEBUG(DEBUG_RESTORE, "all programs are restored from snapshot %llu, and continue",
                    (unsigned long long)c->snapshot);
    }
    c->is_replacement = false;
    c->has_run = true;
    c->image = NULL;
    c->image_bytes = 0;
    cairn_captured_unload(c->process);
}

/* ---------------------------------------------------------------- their sequence */

/* Some rank has failed. A final failure ends the run, and any other only this launch, which the
 * supervisor repeats. The rank whose number has won reports the cause. */
static cairn_status give_up(companion *c, const failure *own, uint64_t worst)
{
    if ((worst & FAILURE_IS_FINAL) != 0) {
        if (own->number == worst) {
            ending_declare(c, &own->ending);
        }
        ending_join(c, (int)(worst & FAILURE_STATUS_MASK));
        return CAIRN_OK;
    }
    if (own->number == worst) {
        cairn_notify(CAIRN_ERROR, "%s", own->ending.text);
        ending_abort(c);
    }
    const cairn_status status = cairn_barrier(c->process); /* until that rank ends the launch */
    return status == CAIRN_OK ? CAIRN_E_PEER : status;
}

/* Takes steps 1 and 2. A part of a job script may have been launched only to roll its files back,
 * and then ends here. */
static cairn_status check_and_roll_back(companion *c, failure *own, uint64_t *worst)
{
    cairn_status status = share_digests(c);

    if (status != CAIRN_OK) {
        return status;
    }
    status = check_image(c, own, worst);
    if (status != CAIRN_OK || *worst != 0) {
        return status;
    }
    connections_begin(c);
    status = roll_files_back(c, own, worst);
    if (status != CAIRN_OK || *worst != 0) {
        return status;
    }
    return step_end_if_reopened(c);
}

cairn_status begin_program(companion *c)
{
    failure own = {0};
    uint64_t worst = 0;

    CAIRN_ASSERT(c->program.tree == NULL); /* it could write to files while they roll back */
    cairn_enter(c->process);
    c->incarnation = cairn_incarnation(c->process);
    cairn_exit_call(c->process);

    c->is_forced = is_forced(c);
    cairn_descriptors_force(c->snapshot > 0 && c->is_forced);
    cairn_streams_rewind_terminal(c->streams, c->saved.position.attempt, c->debugging.is_on || c->is_forced);
    cairn_outputs_begin(c->outputs, c->saved.position.attempt);
    cairn_status status = check_and_roll_back(c, &own, &worst);

    if (status != CAIRN_OK || c->is_ending) {
        return status;
    }
    if (worst != 0) {
        return give_up(c, &own, worst);
    }
    status = launch_program(c, &own, &worst);
    if (status != CAIRN_OK) {
        return status;
    }
    if (worst != 0) {
        return give_up(c, &own, worst);
    }
    CAIRN_ASSERT(own.number == 0);
    resume_program(c);
    return CAIRN_OK;
}
