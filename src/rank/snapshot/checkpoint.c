/* What rank/snapshot does as a whole: beginning, going back, ending. */
#include "rank/snapshot/captured/parts.h"
#include "rank/snapshot/storage/storage.h"

#include <stdlib.h>

#define COPIED_PER_SECOND 5e8 /* bytes, a careful guess */

cairn_status cairn_checkpoint_new(cairn_process *p)
{
    checkpoint *own = calloc(1, sizeof *own);

    p->checkpoint = own;
    if (own == NULL) {
        return CAIRN_E_NOMEM;
    }
    cairn_idle_arena_init(&own->copying.idle);
    own->storage = calloc(1, sizeof *own->storage);
    if (own->storage == NULL) {
        return CAIRN_E_NOMEM;
    }
    own->storage->local_lock = -1;
    return CAIRN_OK;
}

cairn_status cairn_carry_process(cairn_process *p, uint64_t latest)
{
    void *memory = malloc(cl_bytes());
    cairn_status status;

    if (memory == NULL) {
        return CAIRN_E_NOMEM;
    }
    p->checkpoint->core = cl_init(memory, p->count, p->self, SPANNING_FANOUT, latest);
    status = cairn_schedule_start(p, &p->error);
    if (status == CAIRN_OK) {
        status = cairn_storage_start(p, &p->error);
    }
    if (status == CAIRN_OK) {
        status = cairn_supply_start(p, &p->error);
    }
    if (status == CAIRN_OK) {
        status = cairn_kills_start(p, &p->error);
    }
    if (status == CAIRN_OK) {
        status = cairn_signals_start(p, &p->error);
    }
    status = status == CAIRN_OK ? cairn_stop_start(p, &p->error) : status;
    status = status == CAIRN_OK ? cairn_rehearsal_start(p, &p->error) : status;
    status = status == CAIRN_OK ? cairn_tentative_start(p, &p->error) : status;
    return status == CAIRN_OK ? cairn_beat_start(p, &p->error) : status;
}

void cairn_checkpoint_drive(cairn_process *p)
{
    cairn_checkpoint_settle(p); /* what the writer has done */
    cairn_part_drive(p);
    cairn_flush_drive(p);
}

double cairn_checkpoint_patience(const cairn_process *p)
{
    const double blocked = p->checkpoint->copying.seconds; /* a wait for the writer is not silent */

    return p->is_active ? (4.0 * blocked) + ((double)cairn_copied_bytes(p) / COPIED_PER_SECOND) : 0.0;
}

/* ---------------------------------------------------------------- lost processes */

void cairn_checkpoint_lost(cairn_process *p)
{
    cairn_tentative_stop_holding(p);
    cairn_core_event(p, CL_LOST, 0); /* releases what was held, too */
    p->checkpoint->can_snapshot = false;
}

/* The cut that is under way is kept when it is the one to go back to. */
static void end_cut(cairn_process *p, uint64_t snapshot)
{
    const cut *c = p->checkpoint->cut;

    if (c == NULL) {
        return;
    }
    if (c->head.number == snapshot && !c->writing && !c->dead) {
        cairn_cut_keep_current(p); /* it was committed, and this process had not heard of it yet */
        return;
    }
    if (c->head.number > snapshot && cairn_commit_newest(p, snapshot) < c->head.number) {
        p->checkpoint->voided = c->head.number;
        cairn_part_remove(&p->writer, c->head.number);
    }
    cairn_cut_forget(p);
}

void cairn_checkpoint_rolled_back(cairn_process *p, uint64_t snapshot)
{
    checkpoint *own = p->checkpoint;

    cairn_unfreed_open(&own->unfreed); /* the view's carriers wait for the disk */
    if (own->captured != NULL) {
        cairn_captured_recorded(p);
    }
    end_cut(p, snapshot);
    if (own->kept != NULL && own->kept->copy != NULL && !cairn_copy_pin(own->kept->copy)) {
        cairn_cut_keep(p, NULL);
    }
    cl_restart(own->core);
    cairn_gather_clear(&own->parts);
    cairn_storage_forget_attempt(p);
    cairn_tentative_reset(p);
    cairn_set_active(p, false);
    own->at_safepoint = false;
    own->can_snapshot = false;
    own->undecided = false;
    own->stop_begun = false;
    own->retry_due = false;
}

/* A safe point that was under way when the view came has reported its step since. The next attempt
 * would wait for that step. None can have begun yet, since this rank has not reported its state. */
void cairn_checkpoint_restored(cairn_process *p, uint64_t snapshot)
{
    cl_restart(p->checkpoint->core);
    cairn_tentative_reset(p);
    cairn_set_newest(p, snapshot);
}

/* The store is relaxed, since the time announces no data. */
void cairn_checkpoint_rest(cairn_process *p, double seconds)
{
    atomic_store_explicit(&p->checkpoint->rests_until, cairn_now_us() + (uint64_t)(seconds * 1e6),
                          memory_order_relaxed);
}

void cairn_checkpoint_resume(cairn_process *p, uint64_t latest)
{
    cairn_checkpoint_skip(p, latest);
    p->checkpoint->stopping.is_passed_on = false; /* the coordinator may be a new one */
    cairn_part_free(p);
    cairn_schedule_begin(p);
    p->checkpoint->recorded_at = p->checkpoint->attempt_began;
}

/* ---------------------------------------------------------------- --undo-files */

void cairn_checkpoint_restore_files(cairn_process *p, const cairn_restored *restored)
{
    if (p->checkpoint->files != NULL) {
        p->checkpoint->files->restored(p, restored);
        p->checkpoint->absence.awaited_since = 0.0; /* their rollback is not the program's delay */
    }
}

void cairn_checkpoint_finish_files(cairn_process *p)
{
    if (p->checkpoint->files != NULL) {
        p->checkpoint->files->finish(p);
    }
}

/* ---------------------------------------------------------------- leaving */

void cairn_checkpoint_finish(cairn_process *p)
{
    cairn_core_event(p, CL_FINISHED, 0);
}

bool cairn_checkpoint_is_busy(cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    return (cl_attempt(own->core) != 0 && !own->undecided) || cairn_flush_leave(p) ||
           (p->writer.started && !cairn_writer_idle(&p->writer));
}

void cairn_checkpoint_free(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    if (own->files != NULL) {
        own->files->left(p);
    }
    cairn_local_leave(p);
    cairn_part_free(p);
    if (own->captured != NULL) {
        cairn_captured_recorded(p);
    }
    cairn_cut_forget(p);
    cairn_tentative_free(p);
    cairn_rehearsal_free(p);
    cairn_host_file_free(p);
    cairn_cuts_free(p);
    if (own->captured != NULL) {
        cairn_captured_free(p);
    }
    cairn_regions_free(p);
    cairn_layouts_forget(p);
    cairn_restore_forget_choice(p);
    cairn_gather_clear(&own->parts);
    cairn_storage_forget_attempt(p);
    cairn_commit_forget_chosen(p);
    free(own->results.items);
    free(own->core);
    free(own->storage);
    own->results = (core_results){0};
    own->core = NULL;
    own->storage = NULL;
}
