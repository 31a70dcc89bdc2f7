/* What a copy keeps in DIR/tables/lost (replication/redo/lost.h), and the tail of a lazy table at the end.
 *
 * A lost write is durable there before the log forgets it. A lazy primary is noted there before it
 * answers a write. So a reader knows of each failover, also if the old primary never comes back. */
#include "extras/tables/rank/tables_parts.h"

#include "extras/tables/replication/common/lazy.h"
#include "extras/tables/replication/redo/lost.h"

#include <stdio.h>

#define EPOCHS_NOTED 32u

/* A copy whose files are synced with the next group of the log. The table may be dropped
 * meanwhile. */
typedef struct unsynced {
    char name[TB_NAME_MAX + 1];
} unsynced;

static redo_whose whose(const table_copy *c)
{
    return (redo_whose){.dir = c->process->dir, .table = c->name, .created = c->created, .process = c->process->self};
}

static bool is_lazy(const table_copy *c)
{
    return c->replica != NULL && (c->record.mode == TB_PRIMARY_LAZY || c->record.mode == TB_ANY_LAZY);
}

/* A failed process writes its log no more, so the log keeps what could not be kept here. */
static bool went_well(cairn_process *p, cairn_status status, const cairn_error *error)
{
    if (status != CAIRN_OK) {
        tables_fail(p, error->text);
    }
    return status == CAIRN_OK;
}

/* ---------------------------------------------------------------- lost writes */

void tables_note_lost(table_copy *c, const tb_loss *loss)
{
    const redo_whose copy = whose(c);
    cairn_error error;

    if (!c->process->tables->failed && went_well(c->process, redo_note_lost(&copy, loss, &error), &error)) {
        c->losses.unsynced = c->losses.told = true;
    }
}

static bool sync_copy(table_copy *c)
{
    const redo_whose copy = whose(c);
    cairn_error error;

    c->losses.unsynced = false;
    return went_well(c->process, redo_sync_lost(&copy, &error), &error);
}

bool tables_sync_losses(cairn_process *p)
{
    for (table_copy *c = p->tables->copies; c != NULL && !p->tables->failed; c = c->next) {
        if (c->losses.unsynced) {
            (void)sync_copy(c);
        }
    }
    return !p->tables->failed;
}

bool tables_seal_losses(cairn_process *p)
{
    cairn_pack *sealed = &p->tables->log.losses;

    sealed->bytes = 0;
    for (table_copy *c = p->tables->copies; c != NULL; c = c->next) {
        if (c->losses.unsynced) {
            c->losses.unsynced = false;
            cairn_pack_bytes(sealed, c->name, sizeof(unsynced));
        }
    }
    if (!cairn_pack_ok(sealed)) {
        tables_fail(p, "out of memory");
    }
    return !p->tables->failed;
}

cairn_status tables_sync_sealed_losses(const cairn_process *p, cairn_error *error)
{
    const cairn_pack *sealed = &p->tables->log.losses;
    cairn_status status = CAIRN_OK;

    for (size_t at = 0; at < sealed->bytes && status == CAIRN_OK; at += sizeof(unsynced)) {
        const redo_whose copy = {.dir = p->dir, .table = (const char *)sealed->data + at, .process = p->self};

        status = redo_sync_lost(&copy, error);
    }
    return status;
}

/* ---------------------------------------------------------------- notes */

/* more: other fields, or NULL; it is freed. */
static cairn_status note(const table_copy *c, const char *kind, json_t *more, cairn_error *error)
{
    const redo_whose copy = whose(c);
    json_t *line = json_pack("{s:s, s:I, s:I, s:I}", "note", kind, "process", (json_int_t)copy.process, "generation",
                             (json_int_t)c->generation, "epoch", (json_int_t)c->adopted);

    if (more != NULL && json_object_update(line, more) != 0) {
        json_decref(line);
        line = NULL;
    }
    json_decref(more);
    return redo_note(&copy, line, error);
}

/* The newest note of a process about this table. */
static const json_t *last_note(const json_t *notes, uint32_t process)
{
    const json_t *last = NULL;
    const json_t *line;
    size_t i;

    json_array_foreach(notes, i, line)
    {
        last = redo_number(line, "process") == process ? line : last;
    }
    return last;
}

/* The job has fewer processes than before, and the others may have writes that nobody here has. */
static void say_left_out(const table_copy *c)
{
    const tb_view *view = &c->record.view;
    json_t *notes = NULL;
    uint64_t created;
    cairn_error error;

    for (uint32_t i = 0; i < view->count; i++) {
        uint32_t id = view->members[i].id;

        if (id < c->process->count || (c->record.mode == TB_PRIMARY_LAZY && id != view->primary)) {
            continue;
        }
        if (notes == NULL) {
            (void)redo_read_notes(c->process->dir, c->name, &notes, &created, &error);
        }
        if (!redo_note_is(last_note(notes, id), REDO_SHIPPED)) {
            fprintf(stderr,
                    "cairn: table %s: the replica of rank %u is excluded, and may have writes that it had not "
                    "shipped: %s\n",
                    c->name, id,
                    c->record.mode == TB_ANY_LAZY ? "they come back with that rank" : "`cairn kv lost` lists them");
        }
    }
    json_decref(notes);
}

static uint64_t lost_before(const table_copy *c)
{
    json_t *list = NULL;
    cairn_error error;
    uint64_t count;

    (void)redo_read_lost(c->process->dir, c->name, c->process->self, &list, &error); /* `kv lost` says why */
    count = json_array_size(list);
    json_decref(list);
    return count;
}

void tables_note_opened(table_copy *c)
{
    cairn_error error;
    cairn_status status = note(c, REDO_OPENS, json_pack("{s:i}", "mode", (int)c->record.mode), &error);

    /* A reader learns from this note alone that the tail of a copy has gone with its disk. Tables
     * of the other modes can do without it. */
    if (!is_lazy(c) || (c->record.mode == TB_ANY_LAZY && !went_well(c->process, status, &error))) {
        return;
    }
    c->losses.unsynced = true;
    c->losses.before = c->record.mode == TB_PRIMARY_LAZY ? lost_before(c) : 0;
    if (c->process->self == 0) {
        say_left_out(c);
    }
}

void tables_note_gone(const table_copy *c)
{
    const redo_whose copy = whose(c);
    cairn_error error;

    if (note(c, REDO_GONE, NULL, &error) != CAIRN_OK || redo_sync_lost(&copy, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: rank %u: %s\n", c->process->self, error.text);
    }
}

static json_t *newest_epochs(const table_copy *c)
{
    uint32_t count;
    const pl_epoch *epochs = pl_epochs(c->replica, &count);
    json_t *list = json_array();

    for (uint32_t i = count > EPOCHS_NOTED ? count - EPOCHS_NOTED : 0; i < count; i++) {
        (void)json_array_append_new(list,
                                    json_pack("[I, I]", (json_int_t)epochs[i].epoch, (json_int_t)epochs[i].number));
    }
    return json_pack("{s:o, s:b}", "epochs", list, "all", count <= EPOCHS_NOTED);
}

void tables_note_role(table_copy *c)
{
    table_losses *l = &c->losses;
    cairn_error error;

    if (c->record.mode != TB_PRIMARY_LAZY || c->process->tables->failed) {
        return;
    }
    if (!pl_leads(c->replica)) {
        l->leads = false;
    } else if (!l->leads) { /* it answers when the log has its first record, and the note goes before */
        l->leads = went_well(c->process, note(c, REDO_LEADS, newest_epochs(c), &error), &error);
        l->unsynced = true;
        l->follows = false;
    }
    if (!l->follows && pl_follows(c->replica) && (!l->told || sync_copy(c))) {
        (void)note(c, REDO_FOLLOWS, NULL, &error); /* without it a reader looks at the log */
        l->follows = true;
        l->told = false;
    }
}

/* ---------------------------------------------------------------- the end */

static uint64_t lacking(const table_copy *c)
{
    return c->record.mode == TB_PRIMARY_LAZY ? pl_lacking(c->replica) : al_lacking(c->replica);
}

void cairn_tables_hurry(cairn_process *p)
{
    for (table_copy *c = p->tables == NULL ? NULL : p->tables->copies; c != NULL; c = c->next) {
        if (is_lazy(c)) {
            (c->record.mode == TB_PRIMARY_LAZY ? pl_hurry : al_hurry)(c->replica, TABLE_SHIP_US, TABLE_AGAIN_US);
        }
    }
}

bool cairn_tables_have_shipped(cairn_process *p)
{
    const struct tables *t = p->tables;

    for (const table_copy *c = t == NULL || t->failed ? NULL : t->copies; c != NULL; c = c->next) {
        uint64_t bits = is_lazy(c) ? lacking(c) : 0;

        for (uint32_t id = 0; id < p->count && id < TB_REPLICAS_MAX; id++) {
            if ((bits >> id & 1) != 0 && t->ended[id] == 0) {
                return false;
            }
        }
    }
    return true;
}

/* This copy is in the view, and so is another one that has everything. */
static bool has_company(const table_copy *c)
{
    bool self = false;
    bool other = false;

    for (uint32_t i = 0; i < c->record.view.count; i++) {
        const tb_member *m = &c->record.view.members[i];

        self = self || (m->id == c->process->self && m->generation == c->generation);
        other = other || (m->id != c->process->self && !m->joining);
    }
    return self && other && c->adopted == c->record.view.epoch;
}

void tables_note_shipped(const table_copy *c)
{
    cairn_error error;

    if (is_lazy(c) && !c->process->tables->failed && has_company(c) && lacking(c) == 0) {
        (void)note(c, REDO_SHIPPED, NULL, &error); /* without it the next launch warns, which does no harm */
    }
}
