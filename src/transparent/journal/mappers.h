/* The ranks of a host often map the same files, as those of Global Arrays map each other's POSIX
 * segments. They share the work on such a file through a table in shared memory:
 *
 * - The first of them to need the file's old bytes in its segment saves them for all.
 * - The last of them to be cut copies it if it is a temporary file, since none can store to it
 *   then.
 *
 * A rank that finds no table, or no free row in it, does both itself. The caller of these functions
 * holds the journal's `lock`. */
#ifndef CAIRN_JOURNAL_MAPPERS_H
#define CAIRN_JOURNAL_MAPPERS_H

#include "foundation/os/memory/shared.h"
#include "transparent/journal/temporary/store/store.h"

/* A file that this rank has mapped for writing, at its last cut or since. */
typedef struct jn_shared_file {
    char *path;
    struct jn_mapper_row *row; /* in the table; NULL once the rank has left it */
    bool is_saving;            /* this rank saves the old bytes, and has not yet committed them */

    /* Of the last cut. */
    uint32_t ranks;       /* that map it */
    bool is_mapped;       /* by this one */
    bool is_copied_later; /* by a rank that is cut after this one */
} jn_shared_file;

typedef struct jn_mappers {
    cairn_shared_id id;
    bool is_owner;                 /* this rank has created the table */
    struct jn_mapper_table *table; /* the other ranks map it when they first need it */
    jn_shared_file *files;
    size_t count, capacity;
    size_t count_left; /* when the list was last compacted */
    size_t saving_count;
    jn_table by_path; /* the index in `files`, plus 1 */
} jn_mappers;

/* Each undo begins a new table. Every rank makes one, and then adopts that of the lowest rank on
 * its host. */
void jn_mappers_create(jn_mappers *mappers);
void jn_mappers_adopt(jn_mappers *mappers, cairn_shared_id id);
void jn_mappers_close(jn_mappers *mappers);

/* Does for a writable mapping what jn_note_change does for a write. If another rank is saving the
 * old bytes, it waits for that. Without `waits` it returns EINPROGRESS instead. */
int jn_note_mapping(cairn_journal *journal, const jn_target *target, jn_entry change, bool waits, uint32_t *file);
/* Follows the commit of what jn_note_mapping has saved. The other ranks may then rely on those
 * bytes. If the commit has failed, they save them again. */
void jn_end_saving(cairn_journal *journal, bool is_committed);

/* Counts this rank as cut. CAIRN_E_AGAIN: another rank is lost, and the attempt must fail. */
cairn_status jn_mappers_cut(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Returns NULL if the rank acts alone on that file. */
const jn_shared_file *jn_find_shared(const cairn_journal *journal, const char *path);
/* The rank has copied this item, from which the one that saves the old bytes can borrow them. */
void jn_share_copy(const cairn_journal *journal, const jn_scratch_item *item);

#endif
