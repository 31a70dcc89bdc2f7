/* What HDF5 tools see of a part file of format 3 (docs/internals/parts.md). It is made from the
 * stored manifests, when all parts are written. Cairn itself never reads through it. */
#ifndef CAIRN_SNAPSHOT_VIEW_H
#define CAIRN_SNAPSHOT_VIEW_H

#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/part/index.h"

/* Writes the metadata at index->head.view_offset, and sets its digest and the size of the file.
 * With `is_alone` the root shows the only part; otherwise it has the global arrays. */
cairn_status cairn_view_write(cairn_sealed_writer *writer, cairn_index *index, bool is_alone, cairn_error *error);

#endif
