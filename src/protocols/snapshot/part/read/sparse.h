/* Reading an array without making its unused pages resident. */
#ifndef CAIRN_SNAPSHOT_SPARSE_H
#define CAIRN_SNAPSHOT_SPARSE_H

#include "protocols/snapshot/part/part.h"

/* As cairn_part_read, through cairn_copy_sparsely. Not for captured state. */
cairn_status cairn_part_read_sparsely(cairn_part *part, const cairn_state *state, void *data, cairn_error *error);

#endif
