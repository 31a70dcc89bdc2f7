/* Local snapshots that are sent on to DIR, with an interval of their own: `--interval
 * local=10,flush=60`. They outlive a host then, and what DIR's file system takes of time is
 * nobody's but a thread's that has nothing else to do.
 *
 * When a local snapshot is committed and it is time, the coordinator spreads an order (FLUSH). Each
 * file is copied to DIR, as it is and under the same number, by its lowest rank, and the results are
 * gathered over the tree (FLUSHED). Then the coordinator commits the snapshot as any other in DIR, with
 * the reports that it had of the parts. One is under way at a time; its local parts stay meanwhile.
 * Whatever goes wrong - a part that was swept or is damaged, a full disk - ends it: the parts in DIR
 * go, a line says so, and the next interval tries a newer one. A recovery ends it as well: what it has
 * left in DIR without a record goes with the next pruning. A snapshot that is in both places is
 * restored from DIR. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/membership/launch_history.h"

#include <inttypes.h>
#include <stdlib.h>

static void say(const cairn_process *p, uint64_t number, const char *why)
{
    cairn_notify(CAIRN_WARNING, "rank %" PRIu32 ": snapshot %" PRIu64 " not copied to %s: %s", p->self, number, p->dir,
                 why);
}

/* Nothing is under way here any more. A copy that is still being made ends by itself and leaves
 * nothing. */
static void drop(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    atomic_store_explicit(&own->flush.unwanted, true, memory_order_relaxed);
    free(own->flush.proposal);
    own->flush.proposal = NULL;
    own->flush.proposed = false;
    own->flush.number = 0;
}

void cairn_flush_begin(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    drop(p);
    cairn_gather_clear(&own->flush.results);
    own->flush.next = now + own->flush.interval;
}

/* The number of CONTROL_FLUSH is that of the snapshot, doubled; plus this: do not, after all. */
#define CANCELLED 1

/* What a rank adds to the checksum of the gathering. */
#define COPIED   UINT64_C(0)
#define FAILED   UINT64_C(1)
#define NO_SPACE (UINT64_C(1) << 32)

static void cancel(cairn_process *p, uint64_t number)
{
    flushing *f = &p->checkpoint->flush;

    if (f->number == number) {
        drop(p);
    }
    cairn_part_remove(&f->copier, number);
}

/* ---------------------------------------------------------------- the coordinator */

static void give_up(cairn_process *p, uint64_t number, bool is_full)
{
    cairn_launch_history_missed(number, CAIRN_LEVEL_SHARED, is_full);
    cancel(p, number);
    cairn_send_control(p, CAIRN_SPREAD_PROCESSES, CONTROL_FLUSH, (number * 2) + CANCELLED);
}

static void all_reported(cairn_process *p, uint64_t number, uint64_t results)
{
    flushing *f = &p->checkpoint->flush;

    if (f->proposal == NULL || f->number != number) {
        return;
    }
    if (results == COPIED) {
        cairn_writer_post(&p->writer, &f->proposal->base);
        f->proposal = NULL;
        f->proposed = true;
        return;
    }
    give_up(p, number, results >= NO_SPACE);
    if (results >= NO_SPACE) {
        cairn_commit_free_space(p, number);
    }
}

void cairn_flush_prepare(cairn_process *p, uint64_t attempt, uint64_t step)
{
    checkpoint *own = p->checkpoint;

    if (own->flush.interval < 0.0 || own->flush.number != 0 || p->finishing || cairn_monotonic() < own->flush.next) {
        return;
    }
    drop(p); /* what was prepared for one that was not committed */
    if (!cairn_space_admits_flush(p, attempt)) {
        own->flush.next = cairn_monotonic() + own->flush.interval;
        cairn_launch_history_missed(attempt, CAIRN_LEVEL_SHARED, true);
        cairn_commit_free_space(p, attempt);
        return;
    }
    own->flush.proposal = cairn_commit_task(p, attempt, step);
    if (own->flush.proposal == NULL) {
        say(p, attempt, "no memory");
        return;
    }
    own->flush.proposal->flush = true;
}

void cairn_flush_ended(cairn_process *p, uint64_t number, bool committed)
{
    if (p->checkpoint->flush.number != number) {
        return; /* there was a recovery meanwhile */
    }
    if (committed) {
        drop(p);
        cairn_launch_history_saved(CAIRN_LEVEL_SHARED);
        cairn_commit_prune(p);
    } else {
        give_up(p, number, false);
    }
}

void cairn_flush_undecided(cairn_process *p)
{
    drop(p);
    p->checkpoint->flush.interval = -1.0;
}

/* ---------------------------------------------------------------- every process */

static void pass_up(cairn_process *p, uint64_t number)
{
    gathering *results = &p->checkpoint->flush.results;

    if (!cairn_gather_is_complete(p, results, number)) {
        return;
    }
    if (p->self == COORDINATOR) {
        all_reported(p, number, results->totals.checksum);
    } else {
        cairn_gather_send(p, results, CONTROL_FLUSHED);
    }
    cairn_gather_clear(results);
}

static void report(cairn_process *p, uint64_t number, uint64_t result)
{
    flushing *f = &p->checkpoint->flush;

    if (p->self != COORDINATOR) {
        f->number = 0;
    }
    cairn_gather_own(p, &f->results, number, NULL, 0, (gather_totals){.checksum = result});
    pass_up(p, number);
}

void cairn_flush_reported(cairn_process *p, const cairn_frame *frame)
{
    cairn_gather_child(p, &p->checkpoint->flush.results, frame->envelope->sequence, frame->from, frame->payload,
                       (size_t)frame->envelope->bytes);
    pass_up(p, frame->envelope->sequence);
}

/* For the copier. */
typedef struct copy_task {
    cairn_task base; /* first */
    stored_part part;
    uint64_t previous; /* the snapshot in DIR that may have some of its linked files; 0: none */
    cairn_reserve reserve;
} copy_task;

static void copy_part(cairn_process *p, cairn_task *base)
{
    const copy_task *t = (const copy_task *)base;
    const stored_part *part = &t->part;
    char source[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    char previous[CAIRN_PATH_BYTES];

    cairn_end_if_superseded(p);
    (void)cairn_store_located_path(source, cairn_storage_directory(p, CAIRN_LEVEL_LOCAL, part->number, source),
                                   part->process, part->location.host);
    (void)cairn_store_located_path(target, cairn_store_snapshot_path(target, p->dir, part->number), part->process,
                                   part->location.host);
    cairn_reserve_guard(&t->reserve);
    base->status = cairn_part_file_copy(
        source, target, t->previous != 0 ? cairn_store_snapshot_path(previous, p->dir, t->previous) : NULL,
        &part->location.seal, &p->checkpoint->flush.unwanted, &base->error);
    cairn_reserve_guard(NULL);
}

static void part_copied(cairn_process *p, cairn_task *base)
{
    flushing *f = &p->checkpoint->flush;
    const uint64_t number = ((const copy_task *)base)->part.number;

    if (number != f->number) {
        return; /* of one that is over */
    }
    if (base->status == CAIRN_OK) {
        f->copied = number;
        report(p, number, COPIED);
        return;
    }
    if (base->status != CAIRN_E_STOPPED) {
        say(p, number, base->error.text);
    }
    report(p, number, base->status == CAIRN_E_FULL ? NO_SPACE : FAILED);
}

/* The order may overtake the news of the commit. */
static void begin_copy(cairn_process *p, uint64_t number)
{
    flushing *f = &p->checkpoint->flush;
    const stored_part *part = &p->checkpoint->storage->committed[CAIRN_LEVEL_LOCAL];

    cairn_storage_committed(p, number);
    f->number = number; /* the coordinator wants nothing of an earlier one any more */
    if (p->finishing || part->number != number) {
        report(p, number, FAILED);
        return;
    }
    if (!cairn_is_first_of_file(p->self, part->location.host)) {
        report(p, number, COPIED);
        return;
    }
    copy_task *t = calloc(1, sizeof *t);

    if (t == NULL || (!f->copier.started && cairn_writer_start(p, &f->copier) != CAIRN_OK)) {
        free(t);
        say(p, number, "no memory");
        report(p, number, FAILED);
        return;
    }
    atomic_store_explicit(&f->unwanted, false, memory_order_relaxed);
    *t = (copy_task){.base = {.work = copy_part, .done = part_copied},
                     .part = *part,
                     .previous = f->copied,
                     .reserve = cairn_storage_reserve(p)};
    cairn_writer_post(&f->copier, &t->base);
}

void cairn_flush_committed(cairn_process *p, uint64_t attempt)
{
    flushing *f = &p->checkpoint->flush;

    if (p->self == COORDINATOR && f->proposal != NULL && f->number == 0 && f->proposal->commit.number == attempt) {
        f->next = cairn_monotonic() + f->interval;
        cairn_send_control(p, CAIRN_SPREAD_PROCESSES, CONTROL_FLUSH, attempt * 2);
        begin_copy(p, attempt);
    }
}

void cairn_flush_told(cairn_process *p, uint64_t order)
{
    if (order % 2 == CANCELLED) {
        cancel(p, order / 2);
    } else {
        begin_copy(p, order / 2);
    }
}

void cairn_flush_drive(cairn_process *p)
{
    cairn_writer *w = &p->checkpoint->flush.copier;

    if (w->started) {
        cairn_writer_drive(w);
    }
}

bool cairn_flush_leave(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    if (own->flush.number != 0 && !own->flush.proposed) {
        cairn_part_remove(&own->flush.copier, own->flush.number); /* nobody will go back to it */
        drop(p);
    }
    return own->flush.number != 0;
}

void cairn_flush_end(cairn_process *p)
{
    cairn_writer *w = &p->checkpoint->flush.copier;

    drop(p);
    cairn_gather_clear(&p->checkpoint->flush.results);
    if (w->started) {
        cairn_writer_end(w);
        cairn_writer_forget(w);
    }
}
