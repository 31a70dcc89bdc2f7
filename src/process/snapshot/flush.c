/* Local snapshots that are sent on to DIR, with an interval of their own: `--interval
 * local=10,flush=60`. They outlive a host then, and what DIR's file system takes of time is
 * nobody's but a thread's that has nothing else to do.
 *
 * When a local snapshot is committed and it is time, the coordinator orders each process to copy
 * its part to DIR, as it is, under the same number (FLUSH), and hears from each (FLUSHED). Then it
 * commits the snapshot as any other in DIR, with a record that was made when the reports of the
 * parts were there. One is under way at a time; its local parts stay meanwhile. Whatever goes wrong
 * - a part that was swept or is damaged, a full disk - ends it: the parts in DIR go, a line says
 * so, and the next interval tries a newer one. A recovery ends it as well: what it has left in DIR
 * without a record goes with the next pruning. A snapshot that is in both places is restored from
 * DIR. */
#include "process/snapshot/checkpoint_parts.h"

#include "os/time.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void say(const cairn_process *p, uint64_t number, const char *why)
{
    fprintf(stderr, "cairn: process %" PRIu32 ": snapshot %" PRIu64 " not copied to %s: %s\n", p->self, number, p->dir,
            why);
}

/* Nothing is under way here any more. A copy that is still being made ends by itself and leaves
 * nothing. */
static void drop(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    atomic_store_explicit(&own->flush.unwanted, true, memory_order_relaxed);
    cairn_commit_task_free(own->flush.proposal);
    free(own->flush.there);
    own->flush.proposal = NULL;
    own->flush.there = NULL;
    own->flush.proposed = false;
    own->flush.number = 0;
}

void cairn_flush_begin(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    drop(p);
    own->flush.next = now + own->flush.interval;
}

/* ---------------------------------------------------------------- the coordinator */

/* The payload of CONTROL_FLUSH: send the receiver's part of this local snapshot on to DIR. bytes is
 * 0: do not, after all. */
typedef struct flush_order {
    uint64_t number, bytes, digest_high, digest_low; /* with the seal of the part */
} flush_order;

static void obey(cairn_process *p, const flush_order *o);

static void order(cairn_process *p, uint32_t to, const flush_order *o)
{
    if (to == p->self) {
        obey(p, o);
    } else {
        cairn_send_control_bytes(p, to, CONTROL_FLUSH, 0, o, sizeof *o);
    }
}

void cairn_flush_prepare(cairn_process *p, uint64_t attempt, uint64_t step)
{
    checkpoint *own = p->checkpoint;

    if (own->flush.interval < 0.0 || own->flush.number != 0 || p->finishing || cairn_monotonic() < own->flush.next) {
        return;
    }
    drop(p); /* what was prepared for one that was not committed */
    own->flush.there = calloc(p->count, sizeof *own->flush.there);
    own->flush.proposal = own->flush.there == NULL ? NULL : cairn_commit_task(p, attempt, step);
    if (own->flush.proposal == NULL) {
        say(p, attempt, "no memory");
        drop(p);
        return;
    }
    own->flush.proposal->flush = true;
}

void cairn_flush_committed(cairn_process *p, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;
    const commit_task *t = own->flush.proposal;

    if (p->self != COORDINATOR || t == NULL || own->flush.number != 0 || t->attempt != attempt) {
        return;
    }
    own->flush.next = cairn_monotonic() + own->flush.interval;
    for (uint32_t i = 0; i < p->count && own->flush.proposal == t; i++) {
        const cairn_part_seal *seal = &t->commit.parts[i];

        order(p, i, &(flush_order){attempt, seal->bytes, seal->digest.high, seal->digest.low});
    }
}

/* What a process reports of its part, in the two low bits of CONTROL_FLUSHED. */
typedef enum flush_result { FLUSH_FAILED, FLUSH_COPIED, FLUSH_NO_SPACE } flush_result;

static void give_up(cairn_process *p, uint64_t number)
{
    drop(p);
    cairn_part_remove(&p->checkpoint->flush.copier, number);
    order(p, CAIRN_TO_PROCESSES, &(flush_order){.number = number});
}

void cairn_flush_reported(cairn_process *p, uint32_t from, uint64_t what)
{
    checkpoint *own = p->checkpoint;
    commit_task *t = own->flush.proposal;

    if (p->self != COORDINATOR || t == NULL || own->flush.proposed || own->flush.number != what >> 2) {
        return;
    }
    if ((what & 3) != FLUSH_COPIED) {
        give_up(p, own->flush.number);
        if ((what & 3) == FLUSH_NO_SPACE) {
            cairn_commit_free_space(p, what >> 2);
        }
        return;
    }
    own->flush.there[from] = true;
    for (uint32_t i = 0; i < p->count; i++) {
        if (!own->flush.there[i]) {
            return;
        }
    }
    own->flush.proposal = NULL;
    own->flush.proposed = true;
    cairn_writer_post(&p->writer, &t->base);
}

void cairn_flush_ended(cairn_process *p, uint64_t number, bool committed)
{
    if (p->checkpoint->flush.number != number) {
        return; /* there was a recovery meanwhile */
    }
    if (committed) {
        drop(p);
        cairn_commit_prune(p);
    } else {
        give_up(p, number);
    }
}

void cairn_flush_undecided(cairn_process *p)
{
    drop(p);
    p->checkpoint->flush.interval = -1.0;
}

/* ---------------------------------------------------------------- every process */

static void report(cairn_process *p, uint64_t number, flush_result result)
{
    if (p->self == COORDINATOR) {
        cairn_flush_reported(p, p->self, number << 2 | result);
    } else {
        cairn_send_control(p, COORDINATOR, CONTROL_FLUSHED, number << 2 | result);
    }
}

/* For the copier. */
typedef struct copy_task {
    cairn_task base; /* first */
    uint64_t number;
    cairn_part_seal seal;
} copy_task;

static void copy_part(cairn_process *p, cairn_task *base)
{
    const copy_task *t = (const copy_task *)base;
    char source[CAIRN_PATH_BYTES];
    char folder[CAIRN_PATH_BYTES];

    cairn_end_if_superseded(p);
    cairn_local_part(p, t->number, source);
    cairn_store_snapshot_path(folder, p->dir, t->number);
    base->status = cairn_part_copy(source, folder, p->self, &t->seal, &p->checkpoint->flush.unwanted, &base->error);
}

static void part_copied(cairn_process *p, cairn_task *base)
{
    flushing *f = &p->checkpoint->flush;
    uint64_t number = ((const copy_task *)base)->number;

    if (number != f->number) {
        return; /* of one that is over */
    }
    if (base->status != CAIRN_OK && base->status != CAIRN_E_STOPPED) {
        say(p, number, base->error.text);
    }
    if (p->self != COORDINATOR) {
        f->number = 0;
    }
    report(p, number,
           base->status == CAIRN_OK       ? FLUSH_COPIED
           : base->status == CAIRN_E_FULL ? FLUSH_NO_SPACE
                                          : FLUSH_FAILED);
}

static void obey(cairn_process *p, const flush_order *o)
{
    flushing *f = &p->checkpoint->flush;
    copy_task *t;

    if (o->bytes == 0) {
        if (f->number == o->number) {
            drop(p);
        }
        cairn_part_remove(&f->copier, o->number);
        return;
    }
    /* Of one that is over the coordinator wants nothing any more, and the copier takes one after
     * the other. */
    f->number = o->number;
    t = p->finishing ? NULL : calloc(1, sizeof *t);
    if (t == NULL || (!f->copier.started && cairn_writer_start(p, &f->copier) != CAIRN_OK)) {
        free(t);
        if (!p->finishing) {
            say(p, o->number, "no memory");
        }
        report(p, o->number, FLUSH_FAILED);
        return;
    }
    atomic_store_explicit(&f->unwanted, false, memory_order_relaxed);
    *t = (copy_task){.base = {.work = copy_part, .done = part_copied},
                     .number = o->number,
                     .seal = {o->bytes, {o->digest_high, o->digest_low}}};
    cairn_writer_post(&f->copier, &t->base);
}

void cairn_flush_told(cairn_process *p, const cairn_frame *frame)
{
    flush_order o;

    if (frame->envelope->bytes == sizeof o) {
        memcpy(&o, frame->payload, sizeof o);
        obey(p, &o);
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
    if (w->started) {
        cairn_writer_end(w);
        cairn_writer_forget(w);
    }
}
