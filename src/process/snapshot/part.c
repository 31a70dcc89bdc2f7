/* This process's part of a snapshot, on its way to where it belongs. */
#include "process/snapshot/captured/parts.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool cut_is_whole(const cut *c)
{
    for (size_t i = 0; i < c->node_count; i++) {
        if (c->nodes[i]->transfer != NULL) {
            return false;
        }
    }
    return true;
}

/* For the writer. */
typedef struct part_task {
    cairn_task base; /* first */
    cut *cut;
    cairn_part_seal seal;
    bool local;              /* not in DIR */
    uint64_t stay, stay_too; /* ... and the local parts of these snapshots stay */
} part_task;

/* What captured state refers to must be durable first: a part that has its name may be restored. */
static void sync_captured(cairn_process *p, cairn_task *base)
{
    const struct captured *captured = p->checkpoint->captured;

    if (captured != NULL) {
        base->status = atomic_load(&((part_task *)base)->cut->unwanted)
                           ? CAIRN_E_STOPPED
                           : captured->hooks->sync(captured->context, &base->error);
    }
}

static void write_part(cairn_process *p, cairn_task *base)
{
    part_task *t = (part_task *)base;
    char path[CAIRN_PATH_BYTES];
    cut *c = t->cut;
    cairn_in_flight *messages = cairn_cut_messages(c);

    cairn_end_if_superseded(p);
    if (messages == NULL) {
        base->status = cairn_fail(&base->error, CAIRN_E_NOMEM, "%zu messages in flight", c->node_count);
        return;
    }
    sync_captured(p, base);
    if (base->status != CAIRN_OK) {
        free(messages);
        return;
    }
    if (t->local) {
        cairn_local_sweep(p, c->head.number, t->stay, t->stay_too);
        cairn_store_local_snapshot(path, p->checkpoint->local, p->run, c->head.number);
    } else {
        cairn_store_snapshot_path(path, p->dir, c->head.number);
    }
    base->status =
        cairn_part_write(path, &c->head, c->states, c->state_count, messages, c->node_count, &t->seal, &base->error);
    free(messages);
}

static void keep_in_memory(cairn_process *p, const cut *c)
{
    if (!p->hooks->recorded(p, c)) {
        cairn_levels_held(p, c->head.number, false);
    }
}

static void part_written(cairn_process *p, cairn_task *base)
{
    const part_task *t = (const part_task *)base;
    checkpoint *own = p->checkpoint;
    cut *c = t->cut;
    bool current = c == own->cut && !c->dead;

    c->writing = false;
    if (!current) {
        cairn_cut_recycle(p, c);
        return;
    }
    if (base->status != CAIRN_OK) {
        fprintf(stderr, "cairn: process %u: snapshot %llu not written: %s\n", p->self,
                (unsigned long long)c->head.number, base->error.text);
        cairn_result_put(p, base->status == CAIRN_E_FULL ? RESULT_NO_SPACE : RESULT_PART, c->head.number, false);
        return;
    }
    if (base->work == sync_captured) {
        keep_in_memory(p, c);
        return;
    }
    own->stats.bytes = t->seal.bytes;
    own->reports[p->self] = (part_report){.bytes = t->seal.bytes,
                                          .digest_high = t->seal.digest.high,
                                          .digest_low = t->seal.digest.low,
                                          .lamport = c->head.lamport,
                                          .blocked = c->blocked,
                                          .writer_cpu = base->cpu,
                                          .recorded_at = c->recorded_at};
    if (p->vector != NULL && p->self == COORDINATOR) {
        memcpy(own->report_vectors + (size_t)p->self * p->count, c->head.vector, p->count * sizeof(uint64_t));
    }
    cairn_result_put(p, RESULT_PART, c->head.number, true);
}

static void begin_writing(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->cut;
    part_task *t;

    if (!c->dead && (!cut_is_whole(c) || !cairn_levels_known(p, c->head.number))) {
        return;
    }
    const bool in_memory = cairn_level_of(p, c->head.number) == CAIRN_LEVEL_MEMORY;

    if (!c->dead && in_memory && own->captured == NULL) {
        c->complete = false;
        keep_in_memory(p, c);
        return;
    }
    t = c->dead ? NULL : calloc(1, sizeof *t);
    if (t == NULL) {
        c->complete = false;
        if (!c->refused) {
            fprintf(stderr, "cairn: process %u: snapshot %llu: out of memory while recording\n", p->self,
                    (unsigned long long)c->head.number);
        }
        cairn_result_put(p, RESULT_PART, c->head.number, false);
        return;
    }
    *t = (part_task){.base = {.work = in_memory ? sync_captured : write_part, .done = part_written},
                     .cut = c,
                     .local = cairn_level_of(p, c->head.number) == CAIRN_LEVEL_LOCAL,
                     .stay = own->level.local,
                     .stay_too = own->flush.number};
    c->complete = false; /* written once */
    c->writing = true;
    cairn_writer_post(&p->writer, &t->base);
    if (!in_memory) {
        (void)p->hooks->recorded(p, c);
    }
}

void cairn_part_drive(cairn_process *p)
{
    const cut *c = p->checkpoint->cut;

    if (c != NULL && c->complete && !c->writing) {
        begin_writing(p);
    }
}

/* ---------------------------------------------------------------- removing */

typedef struct remove_task {
    cairn_task base; /* first */
    uint64_t attempt;
} remove_task;

static void remove_part(cairn_process *p, cairn_task *base)
{
    uint64_t attempt = ((const remove_task *)base)->attempt;
    char path[CAIRN_PATH_BYTES];
    int fd;

    cairn_store_part_path(path, p->dir, attempt, p->self);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    (void)unlink(path);
    cairn_unfreed_take(&p->checkpoint->unfreed, fd);
    cairn_store_snapshot_path(path, p->dir, attempt);
    (void)rmdir(path); /* by whoever is the last */
}

/* Without memory it stays, and takes up room until the next pruning. */
void cairn_part_remove(cairn_writer *w, uint64_t attempt)
{
    remove_task *t = w->started ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        *t = (remove_task){.base = {.work = remove_part}, .attempt = attempt};
        cairn_writer_post(w, &t->base);
    }
}

typedef struct free_task {
    remove_task remove; /* first */
    int fd;
} free_task;

/* NFS keeps a name for a removed file that is open, so that its folder could not be removed. */
static void free_room(cairn_process *p, cairn_task *base)
{
    (void)close(((const free_task *)base)->fd);
    remove_part(p, base);
}

void cairn_part_free(cairn_process *p)
{
    int fd = cairn_unfreed_close(&p->checkpoint->unfreed);
    free_task *t = fd >= 0 && p->writer.started ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        *t = (free_task){.remove = {.base = {.work = free_room}, .attempt = p->checkpoint->voided}, .fd = fd};
        cairn_writer_post(&p->writer, &t->remove.base);
    } else if (fd >= 0) {
        (void)close(fd);
    }
}
