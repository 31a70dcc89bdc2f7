/* Sends this process's part of a snapshot to where it belongs, and removes it if the attempt fails. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/os/notify.h"
#include "foundation/os/path.h"

#include <inttypes.h>
#include <stdlib.h>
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

/* ---------------------------------------------------------------- a file of its own, or memory */

typedef struct part_task {
    cairn_task base; /* first */
    part_writing writing;
} part_task;

static cairn_status write_file(const cairn_process *p, part_writing *w, cairn_error *error)
{
    const cairn_part_contents *c = &w->contents;
    char directory[CAIRN_PATH_BYTES];

    if (cairn_writing_is_indexed(p, w)) {
        return cairn_part_write_alone(w->path, c, &w->outcome, error);
    }
    const cairn_status status =
        cairn_part_write(cairn_path_parent(directory, w->path), c->head, c->states, c->state_count, c->messages,
                         c->message_count, &w->outcome.seal, error);

    w->outcome.written_bytes = w->outcome.seal.bytes;
    return status;
}

static void write_part(cairn_process *p, cairn_task *base)
{
    part_writing *w = &((part_task *)base)->writing;

    if (w->part.level == CAIRN_LEVEL_MEMORY) {
        base->status = cairn_writing_sync(p, w, &base->error);
        return;
    }
    cairn_end_if_superseded(p);
    base->status = cairn_writing_prepare(p, w, &base->error);
    if (base->status == CAIRN_OK) {
        cairn_reserve_guard(&w->reserve);
        base->status = write_file(p, w, &base->error);
        cairn_reserve_guard(NULL);
    }
}

static void keep_in_memory(cairn_process *p, const cut *c)
{
    if (!p->hooks->recorded(p, c)) {
        cairn_levels_held(p, c->head.number, false);
    }
}

static void part_written(cairn_process *p, cairn_task *base)
{
    part_writing *w = &((part_task *)base)->writing;
    const bool is_synced =
        w->part.level == CAIRN_LEVEL_MEMORY && base->status == CAIRN_OK && cairn_writing_is_wanted(p, w);

    cairn_writing_end(p, w, base->status, &base->error);
    if (is_synced) {
        keep_in_memory(p, w->cut);
    }
}

/* False: no memory. */
static bool begin_alone(cairn_process *p, cut *c)
{
    part_task *t = calloc(1, sizeof *t);

    if (t != NULL) {
        t->base = (cairn_task){.work = write_part, .done = part_written};
        cairn_writing_begin(p, &t->writing, c, CAIRN_NO_HOST);
        cairn_writer_post(&p->writer, &t->base);
    }
    return t != NULL;
}

static void begin_writing(cairn_process *p, cut *c)
{
    const checkpoint *own = p->checkpoint;
    const bool in_memory = cairn_level_of(p, c->head.number) == CAIRN_LEVEL_MEMORY;

    c->complete = false; /* it is written once */
    if (!c->dead && in_memory && own->captured == NULL) {
        keep_in_memory(p, c);
        return;
    }
    if (c->dead || !(own->storage->has_host_files && !in_memory ? cairn_host_file_begin(p, c) : begin_alone(p, c))) {
        if (!c->refused) {
            cairn_notify(CAIRN_WARNING, "rank %" PRIu32 ": snapshot %" PRIu64 ": out of memory while recording",
                         p->self, c->head.number);
        }
        cairn_result_put(p, RESULT_PART, c->head.number, false);
    } else if (!in_memory) {
        (void)p->hooks->recorded(p, c);
    }
}

void cairn_part_drive(cairn_process *p)
{
    cut *c = p->checkpoint->cut;

    if (p->checkpoint->storage->group != NULL) {
        cairn_host_file_drive(p);
    }
    if (c == NULL || !c->complete || c->writing) {
        return;
    }
    if (c->dead ||
        (cut_is_whole(c) && (cairn_level_of(p, c->head.number) == CAIRN_LEVEL_MEMORY || cairn_space_admits(p, c)))) {
        begin_writing(p, c);
    }
}

/* ---------------------------------------------------------------- removing */

typedef struct remove_task {
    cairn_task base; /* first */
    uint64_t attempt;
    uint32_t process, host;
} remove_task;

static void remove_part(cairn_process *p, cairn_task *base)
{
    const remove_task *t = (const remove_task *)base;
    char path[CAIRN_PATH_BYTES];

    /* The number of an attempt that has written nothing may be a later launch's. */
    if (access(cairn_store_snapshot_path(path, p->dir, t->attempt), F_OK) != 0) {
        return;
    }
    cairn_end_if_superseded(p);
    cairn_store_remove_file(path, t->process, t->host, &p->checkpoint->unfreed);
    (void)rmdir(path); /* succeeds for the last file */
}

static remove_task removal_of(const cairn_process *p, uint64_t attempt)
{
    return (remove_task){.base = {.work = remove_part},
                         .attempt = attempt,
                         .process = p->self,
                         .host = p->checkpoint->storage->has_host_files ? p->self : CAIRN_NO_HOST};
}

/* Without memory it stays until the next pruning. */
void cairn_part_remove(cairn_writer *w, uint64_t attempt)
{
    const cairn_process *p = w->process;
    const bool may_have_file = w->started && (!p->checkpoint->storage->has_host_files || cairn_host_file_leads(p));
    remove_task *t = may_have_file ? malloc(sizeof *t) : NULL;

    if (t != NULL) {
        *t = removal_of(p, attempt);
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
        *t = (free_task){.remove = removal_of(p, p->checkpoint->voided), .fd = fd};
        t->remove.base.work = free_room;
        cairn_writer_post(&p->writer, &t->remove.base);
    } else if (fd >= 0) {
        (void)close(fd);
    }
}
