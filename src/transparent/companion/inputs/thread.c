/* The thread that examines the queued paths (queue.c). It empties the agents' slots every
 * PAUSE_SECONDS, or sooner if they fill. An idle job must cost nothing, so after a pause without an
 * open it *dozes* until the next one rings the bell. A snapshot does the same work itself, since it
 * needs the rows of all earlier reads, and the thread yields to it. */
#include "foundation/os/thread.h"
#include "foundation/base/fail.h"
#include "foundation/os/time.h"
#include "transparent/companion/inputs/parts.h"

#include <linux/futex.h>
#include <sys/syscall.h>

#define PAUSE_SECONDS 0.1
#define DOZE_SECONDS  4.0                        /* an agent may be killed before it rings */
#define RINGING_SLOT  (CAIRN_READS_PER_BELL - 1) /* the agent that gets it rings the bell */

/* Examines the files that have been reported by now, and writes the notes. The thread `yields` to
 * a snapshot. The caller holds `examining`. */
static cairn_status catch_up(cairn_inputs *inputs, bool yields, cairn_error *error)
{
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->reads != NULL) {
        inputs_collect(inputs);
    }
    for (const size_t end = inputs->count; inputs->first < end && !(yields && inputs->waiters > 0);) {
        const opened_file file = inputs->queue[inputs->first++];

        (void)pthread_mutex_unlock(&inputs->lock);
        if (file.why == REPORT_FOLLOWED) {
            inputs_examine_links(inputs, file);
        } else if (file.why == REPORT_AT_END || file.why == REPORT_TAILED) {
            inputs_examine_end(inputs, file);
        } else {
            cairn_journal_announce_read(inputs->journal, file.path);
            inputs_examine(inputs, file);
        }
        free(file.path);
        (void)pthread_mutex_lock(&inputs->lock);
        if (inputs->reads != NULL && inputs->reads->bell != inputs->bell) {
            inputs_collect(inputs);
        }
    }
    if (inputs->first == inputs->count) {
        inputs->first = inputs->count = 0;
    }
    const cairn_status status = cairn_input_notes_flush(&inputs->notes, error);
    (void)pthread_mutex_unlock(&inputs->lock);
    return status;
}

/* After a whole pause without an open, the next one is made to ring the bell. Returns the next pause. */
static double look(cairn_inputs *inputs)
{
    cairn_reads *const reads = inputs->reads;

    (void)pthread_mutex_lock(&inputs->examining);
    (void)pthread_mutex_lock(&inputs->lock);
    const bool was_quiet = reads->next == (inputs->dozes ? RINGING_SLOT : 0);

    inputs->dozes = false;
    (void)pthread_mutex_unlock(&inputs->lock);
    (void)catch_up(inputs, true, NULL);
    (void)pthread_mutex_lock(&inputs->lock);
    const bool dozes =
        was_quiet && inputs->count == 0 && atomic_compare_exchange_strong(&reads->next, &(uint32_t){0}, RINGING_SLOT);

    const bool must_sync = inputs->sync_due > 0 && cairn_monotonic() > inputs->sync_due;

    inputs->dozes = dozes;
    inputs->sync_due = must_sync ? 0 : inputs->sync_due;
    (void)pthread_mutex_unlock(&inputs->lock);
    if (must_sync) { /* the next snapshot may be far away, and the host may be lost before it */
        (void)cairn_input_notes_sync(&inputs->notes, NULL);
    }
    (void)pthread_mutex_unlock(&inputs->examining);
    return dozes ? cairn_aligned_pause(DOZE_SECONDS) : PAUSE_SECONDS;
}

static void *follow(void *context)
{
    cairn_inputs *const inputs = context;
    _Atomic uint32_t *const bell = &inputs->reads->bell;
    struct timespec pause = cairn_timespec(PAUSE_SECONDS);

    for (uint32_t seen = 0; !inputs->is_ending;) {
        (void)syscall(SYS_futex, bell, FUTEX_WAIT, seen, &pause, NULL, 0);
        seen = *bell;
        pause = cairn_timespec(look(inputs));
    }
    return NULL;
}

cairn_status cairn_inputs_sync(cairn_inputs *inputs, cairn_error *error)
{
    inputs->waiters++;
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->waiters--;
    const cairn_status status = catch_up(inputs, false, error);
    (void)pthread_mutex_unlock(&inputs->examining);
    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_inputs_review_pending(inputs, false, error) != CAIRN_OK) {
        return inputs->misread.status;
    }
    return cairn_input_notes_sync(&inputs->notes, error);
}

cairn_status cairn_inputs_watch(cairn_inputs *inputs, cairn_tree *tree, cairn_journal *journal, cairn_error *error)
{
    cairn_input_list_free(&inputs->earlier);
    inputs->has_earlier = false;
    cairn_inputs_adopt_open(inputs);
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->journal = journal;
    inputs->reads = cairn_tree_reads(tree);
    inputs->is_ending = false;
    const int failure = cairn_thread_start(&inputs->thread, follow, inputs);

    inputs->reads = failure == 0 ? inputs->reads : NULL;
    (void)pthread_mutex_unlock(&inputs->examining);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, "the notes of input files", "start a thread");
}

void cairn_inputs_unwatch(cairn_inputs *inputs)
{
    if (inputs == NULL || inputs->reads == NULL) {
        return;
    }
    inputs->is_ending = true;
    inputs_ring(inputs->reads);
    (void)pthread_join(inputs->thread, NULL);
    (void)pthread_mutex_lock(&inputs->examining);
    (void)catch_up(inputs, false, NULL);
    inputs->reads = NULL;
    (void)pthread_mutex_unlock(&inputs->examining);
}
