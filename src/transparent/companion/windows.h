/* The shared windows of a companion's program (transparent/remote/window_memory.h).
 *
 * Their contents must be those of the moment when the last sharer stops. So a program that has a
 * window stays stopped after its cut. Once all ranks have recorded, each sharer's companion copies
 * an equal slice into its own snapshot memory, and the programs resume when all have done so. */
#ifndef CAIRN_COMPANION_WINDOWS_H
#define CAIRN_COMPANION_WINDOWS_H

#include "foundation/base/byte_source.h"
#include "transparent/image/tree.h"

#include <cairn/process.h>

typedef struct cairn_windows cairn_windows;

/* Protects the state "windows". Not collective. */
cairn_status cairn_windows_open(cairn_windows **out, cairn_process *process, cairn_error *error);

/* The size of the slices that belong to the state that was last loaded or cut. */
size_t cairn_windows_slice_bytes(const cairn_windows *windows);

/* Prepares for a program that is about to start or be restored. The loaded slices are at the end of
 * `data`, and their size is subtracted from *bytes. Collective,
 * when this rank's earlier program is gone; no program may run until all ranks have returned. The
 * result is that of the communication. A failure of this rank is in refusal->status, which is
 * CAIRN_E_MISMATCH if ranks that share a window are on different hosts now. */
cairn_status cairn_windows_begin(cairn_windows *windows, const cairn_byte_source *data, size_t *bytes,
                                 cairn_error *refusal);
cairn_tree_external cairn_windows_external(const cairn_windows *windows);

/* Whether the program has aborted because it cannot create a window with this placement of
 * ranks. */
bool cairn_windows_are_misplaced(const cairn_windows *windows, cairn_error *cause);

/* The program is stopped for this attempt. */
cairn_status cairn_windows_cut(cairn_windows *windows, uint64_t attempt, cairn_error *error);
/* Whether it must stay stopped, until cairn_windows_are_copied. */
bool cairn_windows_hold(const cairn_windows *windows);
/* Reads a range of this rank's slices, once all ranks have recorded. In any thread. */
cairn_status cairn_windows_read(const cairn_windows *windows, uint64_t offset, size_t bytes, void *data,
                                cairn_error *error);
/* This rank has read its slices, or the attempt is over. In any thread. */
void cairn_windows_note_copied(cairn_windows *windows);
/* Whether all companions of the host have noted that. */
bool cairn_windows_are_copied(const cairn_windows *windows);

#endif
