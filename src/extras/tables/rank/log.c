/* The REDO log of this process's copies: one thread writes and syncs, once for all that waits.
 *
 * What nobody waits for is written LATE_US later, together: a sync here slows down those of other
 * processes on the same disk, and for one of them a client may wait. */
#include "extras/tables/rank/tables_parts.h"

#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The log is at least this long when it is time for another image. Then its files are used again, and
 * new ones cost twice the bytes. */
#define IMAGE_AFTER  ((uint64_t)8 << 20)
#define IMAGE_SURELY ((uint64_t)32 << 20) /* so long, and twice as long as the newest image */

#define LATE_US    UINT64_C(100000)
#define LATE_BYTES ((uint64_t)2 << 20)

static uint64_t image_after(void)
{
    return (uint64_t)cairn_config_number(CONFIG_IMAGE_AFTER, (double)IMAGE_AFTER);
}

static cairn_status write_group(void *context, cairn_error *error)
{
    const cairn_process *p = context;
    const table_log *l = &p->tables->log;
    cairn_status status = tables_sync_sealed_losses(p, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return l->marks_later ? redo_write_unmarked(l->redo, error) : redo_write(l->redo, error);
}

cairn_status tables_open_log(cairn_process *p)
{
    table_log *l = &p->tables->log;
    char said[500];
    cairn_error error = {.text = ""};
    cairn_status status;

    l->image_after = image_after();
    (void)cairn_rundir_numbered(l->folder, p->dir, RUNDIR_REPLICA, p->self, NULL);
    status = redo_open(&l->redo, l->folder, p->self, false, said, &error);
    if (said[0] != '\0') {
        fprintf(stderr, "cairn: rank %u: %s\n", p->self, said);
    }
    if (status == CAIRN_OK) {
        cairn_end_if_superseded(p); /* the log is free also after a later launch has ended */
        status = cairn_log_thread_start(p, &l->thread, write_group, p, &error);
        if (status != CAIRN_OK) {
            redo_close(l->redo);
            l->redo = NULL;
        }
    }
    if (status != CAIRN_OK && status != CAIRN_E_BUSY) {
        tables_fail(p, error.text);
    }
    return status;
}

/* Nobody waits for it, but who begins again with it need not ask for it. The cores are not told. */
static void write_rest(cairn_process *p)
{
    table_log *l = &p->tables->log;
    cairn_error error;

    while (l->writing && !cairn_log_thread_has_written(&l->thread)) {
        cairn_sleep(1e-4);
    }
    if (l->writing) {
        redo_written(l->redo);
    }
    if (l->writing && l->thread.status != CAIRN_OK) {
        tables_fail(p, l->thread.error.text);
    }
    if (tables_sync_losses(p) && redo_seal(l->redo) && redo_write(l->redo, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: rank %u: %s\n", p->self, error.text);
    }
}

void tables_close_log(cairn_process *p)
{
    table_log *l = &p->tables->log;

    if (l->redo != NULL && !p->tables->failed) {
        write_rest(p);
    }
    cairn_log_thread_end(&l->thread);
    free(l->losses.data);
    redo_close(l->redo);
    l->redo = NULL;
}

void tables_log_due(cairn_process *p)
{
    p->tables->log.due = true;
}

void tables_log_decides(cairn_process *p)
{
    p->tables->log.decides = true;
}

void tables_log_late(cairn_process *p, size_t bytes)
{
    table_log *l = &p->tables->log;

    l->late = l->late == 0 ? cairn_now_us() : l->late;
    l->late_bytes += bytes;
}

static bool is_due(const table_log *l, uint64_t now)
{
    return l->due || (l->late != 0 && (now >= l->late + LATE_US || l->late_bytes >= LATE_BYTES));
}

static void begin_write(cairn_process *p)
{
    table_log *l = &p->tables->log;

    l->thread.urgent = l->decides;
    l->decides = false;
    l->due = false;
    l->late = l->late_bytes = 0;
    if (!redo_seal(l->redo) || !tables_seal_losses(p)) {
        return;
    }
    l->writing = true;
    for (table_copy *c = p->tables->copies; c != NULL; c = c->next) {
        c->sealed = c->logged;
    }
    l->marks_later = p->tables->open_asks == 0 && cairn_log_thread_is_spared(&l->thread, redo_sealed_bytes(l->redo));
    cairn_log_thread_write(&l->thread, redo_sealed_bytes(l->redo));
}

/* ---------------------------------------------------------------- images */

typedef struct image_task {
    cairn_task task;
    redo_image image;
} image_task;

static void write_image(cairn_process *p, cairn_task *task)
{
    redo_image *image = &((image_task *)(void *)task)->image;

    task->status = redo_image_write(p->tables->log.redo, image, &task->error);
}

static void image_written(cairn_process *p, cairn_task *task)
{
    redo_image *image = &((image_task *)(void *)task)->image;
    table_log *l = &p->tables->log;

    l->imaging = false;
    if (task->status != CAIRN_OK) {
        fprintf(stderr, "cairn: rank %u: %s\n", p->self, task->error.text);
        l->image_bytes = redo_bytes(l->redo); /* not again at once */
    } else {
        l->image_bytes = image->pack.bytes;
        redo_trim(l->redo, image);
    }
    free(image->pack.data);
}

static void begin_image(cairn_process *p)
{
    table_log *l = &p->tables->log;
    image_task *task = calloc(1, sizeof *task);

    if (task == NULL) {
        return;
    }
    task->task = (cairn_task){.work = write_image, .done = image_written};
    redo_image_begin(l->redo, &task->image);
    for (table_copy *c = p->tables->copies; c != NULL; c = c->next) {
        redo_table table = {.created = c->created, .generation = c->generation, .mode = c->record.mode};

        if (c->replica == NULL) {
            continue;
        }
        table.merge = c->record.merge;
        memcpy(table.name, c->name, sizeof table.name);
        if (c->core->save(c->replica, redo_image_open_table(&task->image, &table)) != CAIRN_OK) {
            task->image.pack.failed = true;
            break;
        }
        redo_image_close_table(&task->image);
    }
    l->imaging = true;
    cairn_writer_post(&p->writer, &task->task);
}

static bool is_time_for_image(const table_log *l)
{
    uint64_t bytes = redo_bytes(l->redo);

    return bytes > l->image_after &&
           (bytes > 8 * l->image_bytes || (bytes > IMAGE_SURELY && bytes > 2 * l->image_bytes));
}

/* This process has no client of its own: another one waits for its acknowledgement. So it sends
 * that first, and marks the end of its log afterwards. The mark takes a twentieth of a put. */
static void tell_and_mark(cairn_process *p)
{
    cairn_error error;

    tables_send_said(p);
    if (redo_mark(p->tables->log.redo, &error) != CAIRN_OK) {
        tables_fail(p, error.text);
    }
}

/* The next group goes to the thread before the cores are told of this one, which takes as long as a
 * fast disk does. An image needs a log that nobody writes to. */
static bool writes_on_first(const table_log *l, uint64_t now)
{
    return is_due(l, now) && !l->marks_later && (l->imaging || !is_time_for_image(l)) &&
           !cairn_log_thread_is_spared(&l->thread, redo_gathered_bytes(l->redo));
}

static void take_written(cairn_process *p, uint64_t now)
{
    table_log *l = &p->tables->log;

    l->writing = false;
    cairn_note_progress(p);
    redo_written(l->redo);
    if (l->thread.status != CAIRN_OK) {
        tables_fail(p, l->thread.error.text);
        return;
    }
    for (table_copy *c = p->tables->copies; c != NULL; c = c->next) {
        c->written = c->sealed;
    }
    if (writes_on_first(l, now)) {
        begin_write(p);
    }
    for (table_copy *c = p->tables->copies; c != NULL; c = c->next) {
        if (c->replica != NULL && c->durable < c->written) {
            c->durable = c->written;
            (void)tables_check(c, c->core->durable(c->replica, c->durable, cairn_now_us()));
        }
    }
    if (l->marks_later) {
        tell_and_mark(p);
    }
    if (!l->writing && !l->imaging && !p->tables->failed && is_time_for_image(l) && tables_sync_losses(p)) {
        begin_image(p);
    }
}

void tables_drive_log(cairn_process *p, uint64_t now)
{
    table_log *l = &p->tables->log;

    if (l->redo == NULL || p->tables->failed) {
        return;
    }
    if (!l->writing && is_due(l, now)) {
        begin_write(p);
    }
    if (l->writing && cairn_log_thread_has_written(&l->thread)) {
        take_written(p, now);
        if (!l->writing && is_due(l, now) && !p->tables->failed) {
            begin_write(p);
        }
    } else if (l->writing && l->due && cairn_is_waiting(p)) {
        redo_compress_ahead(l->redo);
    }
}
