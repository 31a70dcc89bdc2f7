/* --undo-files: the files and the standard output of a program that names its state roll back with
 * its snapshots. The journal (journal/journal.h) watches the rank's own process.
 *
 * A relaunched program repeats its setup, which may truncate its files and write headers. So the
 * files are rolled back up to three times: when the rank joins, in cairn_restore, and at the first
 * safe point if that is the snapshot's. docs/internals/undo-files.md gives the reasons. */
#include "protocols/snapshot/store/files.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/host/features.h"
#include "foundation/os/notify.h"
#include "foundation/os/rank/buffered.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/originals.h"
#include "rank/runtime/modules.h"
#include "rank/snapshot/storage/file_hooks.h"
#include "transparent/undo_files/parts.h"

#include <inttypes.h>
#include <unistd.h>

static cairn_process *member; /* the rank, once it has joined */
static cairn_journal *journal;
static double silent_seconds = 2.0; /* in a meeting, before the others hear of it */
static bool is_holding, has_arrived;
static uint64_t last_cut;       /* of the journal, in this launch */
static uint64_t tentative_cut;  /* of the last safe point; 0: it has none */
static bool has_left_steps;     /* some rank has, so no tentative cuts can be agreed on */
static cairn_process *finished; /* the rank, once it has left a job that was not stopped */
static pid_t finished_pid;

static cairn_status save(cairn_process *p, uint64_t attempt, cairn_pack *pack, cairn_error *error)
{
    cairn_file_state state = {0};
    cairn_journal_position position = {0};
    cairn_status status = descriptors_save(p, &state, error);

    last_cut = attempt;
    if (status == CAIRN_E_FULL || status == CAIRN_E_IO) { /* a later snapshot would lack this output */
        files_fail(p, error);
    }
    if (p->checkpoint->stats.committed > 0) {
        descriptors_forget_late();
    }
    descriptors_check_late(p);
    if (status == CAIRN_OK) {
        state.output = output_cut();
        status = worker_cut(attempt, &position, error);
    }
    if (status == CAIRN_OK) {
        is_holding = true;
        state.attempt = position.attempt;
        state.generation = position.generation;
        cairn_file_state_pack(&state, pack);
        status = cairn_pack_ok(pack) ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    cairn_file_state_free(&state);
    return status;
}

static bool make_state(cairn_process *p, uint64_t attempt, cairn_state *state, cairn_error *error)
{
    cairn_pack pack = {0};

    if (save(p, attempt, &pack, error) != CAIRN_OK) {
        free(pack.data);
        return false;
    }
    *state = (cairn_state){.name = CAIRN_FILE_STATE_NAME,
                           .kind = CAIRN_STATE_BYTES,
                           .type = CAIRN_U8,
                           .rank = 1,
                           .shape = {pack.bytes},
                           .data = pack.data,
                           .bytes = pack.bytes};
    return true;
}

static bool record(cairn_process *p, const cairn_part_head *head, cairn_state *state)
{
    cairn_error error;
    const bool is_made = make_state(p, head->number * CAIRN_FILE_STATE_STRIDE, state, &error);

    if (!is_made) {
        cairn_notify(CAIRN_WARNING, "rank %u: snapshot %" PRIu64 " not taken: %s", p->self, head->number, error.text);
    }
    return is_made;
}

static bool holds(void)
{
    return is_holding;
}

static void release(void)
{
    if (is_holding) {
        is_holding = false;
        worker_release();
    }
}

/* Another rank may need a message that this one sends only after the meeting. */
static void announce_wait(void *step)
{
    silent_seconds *= 2;
    cairn_tentative_stands(member, *(const uint64_t *)step);
}

/* The ranks may differ in which safe points they take for the last. Returns the number of a cut, or 0
 * if no rank wants one. CAIRN_NO_STEP: this rank passes no more steps. Ranks at different steps stop
 * meeting too: one would wait here for another, which waits at a snapshot's step for it. */
static uint64_t agree_on_cut(bool wants, uint64_t step)
{
    uint64_t values[] = {wants, step, ~step, last_cut > rollback_cut() ? last_cut : rollback_cut()};

    if (!has_left_steps) {
        cairn_error error;

        if (cairn_link_max_unlimited(member->link, values, CAIRN_COUNT_OF(values), silent_seconds, announce_wait, &step,
                                     &error) != CAIRN_OK) {
            files_fail(member, &error);
        }
        has_left_steps = values[1] == CAIRN_NO_STEP || values[1] != ~values[2];
    }
    return has_left_steps || values[0] == 0 ? 0 : values[3] + 1;
}

static void leave_steps(const cairn_process *p)
{
    if (p->checkpoint->tentative != NULL) {
        (void)agree_on_cut(false, CAIRN_NO_STEP);
    }
}

static void record_tentative(cairn_process *p, cut *c)
{
    const uint64_t attempt = agree_on_cut(c != NULL, p->step);
    cairn_state state = {0};
    cairn_error error;
    const bool is_made = attempt != 0 && make_state(p, attempt, &state, &error);

    tentative_cut = attempt;
    if (attempt != 0) {
        worker_agree(&(uint64_t){0}, 1);
        release();
    }
    if (c != NULL && is_made) {
        c->states[c->state_count++] = state;
        return;
    }
    free((void *)(uintptr_t)state.data);
    if (c != NULL) {
        c->dead = true;
    }
}

static cairn_status sync_files(cairn_error *error)
{
    const cairn_status status = worker_sync(error);

    return status == CAIRN_OK ? output_sync(error) : status;
}

typedef struct prune_task {
    cairn_task base; /* first */
    uint64_t local, flushed, tentative_cut;
} prune_task;

static uint64_t limit_to(uint64_t cut_number, uint64_t snapshot)
{
    const uint64_t own = snapshot * CAIRN_FILE_STATE_STRIDE;

    return snapshot != 0 && own < cut_number ? own : cut_number;
}

/* Two kinds of snapshot may have an older cut than the run's oldest one: a kept one of a run that this
 * one extends, and a final one that was recorded just before it, at the same safe point. */
static uint64_t limit_to_others(const cairn_process *p, uint64_t oldest, uint64_t cut_number)
{
    uint64_t *numbers = NULL;
    size_t count = 0;

    if (cairn_store_numbers(p->dir, &numbers, &count, NULL) != CAIRN_OK) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        cairn_journal_position position = {0};
        cairn_error error;

        if ((numbers[i] == oldest + 1 || (numbers[i] < oldest && cairn_store_is_kept(p->dir, numbers[i]))) &&
            files_read_position(p, numbers[i], &position, &error) == CAIRN_OK && position.attempt != 0 &&
            position.attempt < cut_number) {
            cut_number = position.attempt;
        }
    }
    free(numbers);
    return cut_number;
}

/* While the run has no snapshot in DIR, or still has that of another run, a launch may need the journal
 * from its start. */
static void prune_journal(cairn_process *p, cairn_task *base)
{
    const prune_task *t = (const prune_task *)base;
    const uint64_t oldest = cairn_store_oldest(p->dir, p->run);
    cairn_journal_position position = {0};

    if (oldest != 0 && files_read_position(p, oldest, &position, &base->error) == CAIRN_OK && position.attempt != 0) {
        const uint64_t needed =
            t->tentative_cut != 0 && t->tentative_cut < position.attempt ? t->tentative_cut : position.attempt;

        cairn_journal_prune(journal, limit_to(limit_to(limit_to_others(p, oldest, needed), t->local), t->flushed));
    }
}

/* Without memory it is done after the next snapshot. */
static void prune(cairn_process *p)
{
    prune_task *t = malloc(sizeof *t);

    if (t != NULL) {
        *t = (prune_task){.base.work = prune_journal,
                          .local = p->checkpoint->level.local,
                          .flushed = p->checkpoint->flush.number,
                          .tentative_cut = tentative_cut};
        cairn_writer_post(&p->writer, &t->base);
    }
}

static void arrive(cairn_process *p, uint64_t step)
{
    rollback_arrive(p, step);
    if (!has_arrived) {
        has_arrived = true;
        descriptors_end_setup(p);
        /* The last snapshot of the previous launch may have made old entries useless. */
        if (p->self == COORDINATOR && rollback_cut() != 0 && p->writer.started) {
            prune(p);
        }
    }
    if (step == CAIRN_NO_STEP) {
        leave_steps(p);
    }
}

/* A finished run is never repeated, so all that the program has written must be durable first. */
static void flush_and_sync(const cairn_process *p)
{
    cairn_file_state unused = {0};
    cairn_error error;
    const cairn_status status = descriptors_save(NULL, &unused, &error);

    cairn_file_state_free(&unused);
    if (status == CAIRN_E_FULL || status == CAIRN_E_IO || worker_sync_all(&error) != CAIRN_OK ||
        output_sync(&error) != CAIRN_OK) {
        files_fail(p, &error);
    }
}

/* Programs write results after MPI_Finalize too. This runs before the rank reports its exit status,
 * and again after the exit handlers and static destructors of the program. */
__attribute__((destructor)) static void sync_at_exit(void)
{
    if (finished != NULL && getpid() == finished_pid) {
        flush_and_sync(finished);
    }
}

/* A failed program may be exiting inside an I/O statement, and its run is not finished anyway. */
static void handle_exit(int status, void *unused)
{
    (void)unused;
    finished = status == 0 ? finished : NULL;
    sync_at_exit();
}

static void left(cairn_process *p)
{
    if (!p->stopped) {
        finished = p;
        finished_pid = getpid();
        (void)on_exit(handle_exit, NULL);
    }
}

/* What a stopped program prints, an undisturbed one does not. Once all ranks are leaving, a kill no
 * longer leads to a relaunch, so nothing may be left in a buffer. */
static void finish(cairn_process *p)
{
    if (p->stopped) {
        release();
        cairn_flush_standard_output();
        output_divert();
        leave_steps(p); /* a rank that has heard of the stop late may be at its next safe point */
        return;
    }
    arrive(p, CAIRN_NO_STEP);
    for (waiting w = {0}; is_holding && cairn_pause(p, &w) == CAIRN_OK;) {
    }
    release();
    flush_and_sync(p);
    if (p->checkpoint->stats.committed == 0) {
        descriptors_check_late(p);
    }
    (void)output_cut();
}

/* From now on the calling thread, and the threads and processes that it starts, are recorded. */
static void attach(const cairn_process *p)
{
    const int failure = cairn_journal_attach(journal);

    if (failure != 0) {
        files_end(p, CAIRN_EXIT_FAILURE, "rank %u: the journal cannot watch the program: %s. " FILES_WITHOUT_JOURNAL,
                  p->self, strerror(failure));
    }
}

/* In a rehearsal nothing rolls back, and the journal only saves the originals of the files. A rank
 * on the rehearsal's host has that one's filter, unless a batch system has started it. */
static void join_rehearsal(cairn_process *p)
{
    const bool is_watched = cairn_is_rehearsed_here(p->dir) && !cairn_feature_exists(CAIRN_FEATURE_LISTENER);

    journal = worker_start(p);
    worker_undo((cairn_journal_position){0}, 0);
    if (!is_watched) {
        attach(p);
    }
}

/* A failure ends the run. */
static void join(cairn_process *p)
{
    static const cairn_file_hooks hooks = {.load = rollback_load,
                                           .restored = rollback_restored,
                                           .arrive = arrive,
                                           .record = record,
                                           .record_tentative = record_tentative,
                                           .has_changed_files = worker_has_changed_files,
                                           .leave_steps = leave_steps,
                                           .is_holding = holds,
                                           .release = release,
                                           .sync = sync_files,
                                           .prune = prune,
                                           .finish = finish,
                                           .left = left};

    member = p;
    journal = worker_start(p);
    descriptors_refuse_early(p);
    rollback_join(p, journal);
    attach(p);
    p->checkpoint->files = &hooks;
}

static void joined(cairn_process *p)
{
    if (!cairn_config_is_set(CONFIG_UNDO_FILES)) {
        return;
    }
    if (cairn_is_rehearsed(p->dir)) {
        join_rehearsal(p);
    } else {
        join(p);
    }
}

const cairn_rank_module cairn_rank_module_undo_files = {.joined = joined};
