/* The output of a launcher that runs natively, when it begins again. */
#ifndef CAIRN_COMPANION_STREAMS_REPEAT_H
#define CAIRN_COMPANION_STREAMS_REPEAT_H

#include "foundation/base/pack.h"
#include "foundation/rundir/output.h"

typedef struct stream_repeat stream_repeat;

/* Reads what all ranks have printed, before the file of rank 0 rolls back. Returns NULL after a
 * failure. */
stream_repeat *repeat_begin(const cairn_output_file *file, cairn_error *error);
/* Takes the bytes out of `output`. */
void repeat_take(stream_repeat *repeat, cairn_pack *output);
/* When the repeat counts as over, by cairn_monotonic. */
double repeat_due(const stream_repeat *repeat);
/* Appends to `output` what belongs into the file of rank 0, and frees the repeat. */
void repeat_end(stream_repeat *repeat, cairn_pack *output, cairn_error *error);
/* Accepts NULL. */
void repeat_free(stream_repeat *repeat);

#endif
