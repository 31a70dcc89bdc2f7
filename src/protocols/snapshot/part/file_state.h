/* The state that --undo-files adds to each part. Little-endian:
 *
 *   u32 version; u64 attempt, generation; u64 bytes, lines, column, letters of standard output;
 *   then, for each open file, u64 position, u32 length and the path */
#ifndef CAIRN_SNAPSHOT_PART_FILE_STATE_H
#define CAIRN_SNAPSHOT_PART_FILE_STATE_H

#include "foundation/base/pack.h"
#include "foundation/rundir/output.h"
#include "protocols/snapshot/part/part.h"

#define CAIRN_FILE_STATE_NAME "cairn.files"
/* The journal's cut for a snapshot is its number times this. The cuts at safe points that may become
 * the final snapshot are numbered in between. */
#define CAIRN_FILE_STATE_STRIDE (UINT64_C(1) << 32)

typedef struct cairn_file_position {
    char *path; /* owned */
    uint64_t position;
} cairn_file_position;

/* All zeros is the start of a run. */
typedef struct cairn_file_state {
    uint64_t attempt, generation; /* the position of the journal; the same on all ranks */
    cairn_output_position output;
    cairn_file_position *files; /* that are open for writing, by rising descriptor */
    size_t file_count, file_capacity;
} cairn_file_state;

/* Returns false if there is no memory. */
bool cairn_file_state_add(cairn_file_state *state, const char *path, uint64_t position);
void cairn_file_state_pack(const cairn_file_state *state, cairn_pack *pack);
/* These two fill in a zeroed state, which is to be freed also after an error. */
cairn_status cairn_file_state_unpack(cairn_file_state *state, const void *data, size_t bytes, cairn_error *error);
/* CAIRN_E_NOT_FOUND: the part has none. */
cairn_status cairn_file_state_read(cairn_file_state *state, cairn_part *part, cairn_error *error);
/* Leaves it zeroed. */
void cairn_file_state_free(cairn_file_state *state);

#endif
