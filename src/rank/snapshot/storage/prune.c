/* Removes old snapshots from DIR: after a commit, and when the disk is full. The journal of files is
 * then told how far back it must still reach, and also after a restore. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/snapshot/captured/parts.h"

#include <inttypes.h>
#include <stdlib.h>

typedef struct prune_task {
    cairn_task base;   /* first */
    uint32_t keep;     /* 0: no snapshot is removed */
    uint64_t *removed; /* the snapshots that went, malloc'ed */
    size_t removed_count;
    uint64_t oldest; /* with captured state: that is left in DIR; 0: not known */
} prune_task;

static void end_if_superseded(const void *process)
{
    cairn_end_if_superseded(process);
}

static void prune(cairn_process *p, cairn_task *base)
{
    prune_task *t = (prune_task *)base;

    if (t->keep > 0) {
        base->status = cairn_store_prune_checked(p->dir, p->run, t->keep, CAIRN_DEPTH_SEALS, end_if_superseded, p,
                                                 &t->removed, &t->removed_count, &base->error);
    }
    if (p->checkpoint->captured != NULL) {
        t->oldest = cairn_store_oldest(p->dir, p->run);
    }
}

/* Without a snapshot in DIR a launch may start from the beginning, so nothing is given up. One in
 * memory is restored only if it is newer than those in DIR. */
static void announce_oldest(cairn_process *p, uint64_t oldest_in_dir)
{
    const checkpoint *own = p->checkpoint;
    const uint64_t others[] = {own->level.local, own->flush.number};
    uint64_t oldest = oldest_in_dir;

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        oldest = others[i] != 0 && others[i] < oldest ? others[i] : oldest;
    }
    if (oldest != 0 && own->can_snapshot && !p->stopped && !p->finishing) {
        cairn_notice_send(p, NOTICE_PRUNED, oldest);
    }
}

static void pruned(cairn_process *p, cairn_task *base)
{
    const prune_task *t = (const prune_task *)base;

    p->checkpoint->prunes--;
    if (base->status != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "old snapshots not removed: %s", base->error.text);
    }
    for (size_t i = 0; i < t->removed_count; i++) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "snapshot %" PRIu64 " is removed: the newest %" PRIu32 " are kept", t->removed[i],
                    t->keep);
        cairn_commit_forget(p, t->removed[i]);
    }
    free(t->removed);
    announce_oldest(p, t->oldest);
}

static void post_prune(cairn_process *p, uint32_t keep)
{
    prune_task *t = p->writer.started ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        t->base = (cairn_task){.work = prune, .done = pruned};
        t->keep = keep;
        p->checkpoint->prunes++;
        cairn_writer_post(&p->writer, &t->base);
        if (p->checkpoint->files != NULL) {
            p->checkpoint->files->prune(p);
        }
    }
}

void cairn_commit_prune(cairn_process *p)
{
    post_prune(p, p->checkpoint->keep);
}

void cairn_prune_after_restore(cairn_process *p)
{
    if (p->self == COORDINATOR) {
        post_prune(p, 0);
    }
}

/* ---------------------------------------------------------------- a full disk */

typedef struct space_task {
    cairn_task base; /* first */
    cairn_space space;
    uint64_t oldest; /* as in prune_task */
} space_task;

static void free_space(cairn_process *p, cairn_task *base)
{
    cairn_end_if_superseded(p);
    base->status = cairn_store_free_space(p->dir, &((space_task *)base)->space, &base->error);
    if (p->checkpoint->captured != NULL) {
        ((space_task *)base)->oldest = cairn_store_oldest(p->dir, p->run);
    }
}

/* Keeping fewer snapshots from now on saves filling the disk again with every attempt, which would
 * also hit the program's own output and the consensus log. */
static void space_freed(cairn_process *p, cairn_task *base)
{
    const cairn_space *space = &((const space_task *)base)->space;
    checkpoint *own = p->checkpoint;

    own->disk_was_full = true;
    if (base->status != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "old snapshots not removed: %s", base->error.text);
    } else if (space->removed != 0) {
        own->keep = space->left >= own->keep ? own->keep : space->left > 0 ? space->left : 1;
        cairn_notify(CAIRN_WARNING,
                     "%s is full: removed snapshot %" PRIu64 " and continuing with --keep %" PRIu32
                     " (--keep K needs space for K + 1 snapshots)",
                     p->dir, space->removed, own->keep);
        cairn_commit_forget(p, space->removed);
    } else if (!space->freed && space->pinned > 0 && own->failures <= 1) {
        cairn_notify(CAIRN_WARNING,
                     "%s is full, and snapshots that are kept or set aside are never removed for space: see `cairn "
                     "list`",
                     p->dir);
    } else if (!space->freed && space->kept != 0 && own->failures <= 1) {
        cairn_notify(CAIRN_WARNING,
                     "%s is full, and snapshot %" PRIu64 " is the only one, so it stays: even --keep 1 needs space "
                     "for two snapshots",
                     p->dir, space->kept);
    }
    if (!space->freed) {
        cairn_space_not_freed(p, space->failed);
        return;
    }
    own->failures = 0;
    own->next_snapshot = own->flush.next = cairn_monotonic();
    /* The journal of files need not reach back to the removed snapshot any more. */
    announce_oldest(p, ((const space_task *)base)->oldest);
    if (own->files != NULL && !p->finishing && p->writer.started) {
        own->files->prune(p);
    }
}

void cairn_commit_free_space(cairn_process *p, uint64_t failed)
{
    const checkpoint *own = p->checkpoint;
    space_task *t = p->writer.started && !own->undecided ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        t->base = (cairn_task){.work = free_space, .done = space_freed};
        t->space = (cairn_space){.failed = failed, .needed = own->newest_shared, .busy = own->flush.number};
        cairn_writer_post(&p->writer, &t->base);
    }
}
