/* Writes that were acknowledged and are no more. DIR/tables/lost/TABLE has two files of each
 * process, with an object a line. Nobody deletes them.
 *
 *   process-NNNNNN  the writes that it has found to be lost
 *   notes-NNNNNN    what became of its copy: a reader sees from it whether the writes are complete
 *   format          "cairn losses 1": the version of both (base/format.h)
 *
 * Tables of one name share the folder, so a line has "table": the revision that created its table.
 * Lines without it are of an earlier version, and belong to the oldest table that has a note. */
#ifndef CAIRN_REDO_LOST_H
#define CAIRN_REDO_LOST_H

#include "extras/tables/replication/common/table.h"

#include <jansson.h>

/* A copy of a table. */
typedef struct redo_whose {
    const char *dir, *table;
    uint64_t created;
    uint32_t process;
} redo_whose;

/* "note" of a note. Each one also has "process", "generation" and "epoch". */
#define REDO_OPENS   "opens"   /* the process has opened its copy; with "mode" */
#define REDO_LEADS   "leads"   /* it is a lazy primary; with "epochs", and "all" if none is left out */
#define REDO_FOLLOWS "follows" /* all that it had and the primary lacks is among the lost writes */
#define REDO_GONE    "gone"    /* it has found that no copy is left that had all writes */
#define REDO_SHIPPED "shipped" /* it has ended, and the others had all that it answered */

json_t *redo_loss_json(const tb_loss *loss); /* as redo_read_lost has it; NULL: no memory */

/* Both are durable after redo_sync_lost. redo_note frees the note. */
cairn_status redo_note_lost(const redo_whose *whose, const tb_loss *loss, cairn_error *error);
cairn_status redo_note(const redo_whose *whose, json_t *note, cairn_error *error);
cairn_status redo_sync_lost(const redo_whose *whose, cairn_error *error); /* any thread */

/* Of the newest table of that name. The caller frees the arrays.
 * The notes of one process are in their order. *created is 0 if there are none. */
cairn_status redo_read_notes(const char *dir, const char *table, json_t **out, uint64_t *created, cairn_error *error);
/* Each write is there once, although several processes may have found out. process: only what this
 * one found; TB_NOBODY: all. */
cairn_status redo_read_lost(const char *dir, const char *table, uint32_t process, json_t **out, cairn_error *error);

static inline uint64_t redo_number(const json_t *line, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(line, name));
}

bool redo_note_is(const json_t *note, const char *kind);

#endif
