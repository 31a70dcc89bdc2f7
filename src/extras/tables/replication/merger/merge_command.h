/* A user's command that makes one value out of two.
 *
 * A shell runs it with the names of two files behind it, which hold the values, byte for byte. What
 * it writes to its standard output is the merged value. So `sort -u` merges sets of lines. */
#ifndef CAIRN_BASE_MERGE_COMMAND_H
#define CAIRN_BASE_MERGE_COMMAND_H

#include "foundation/base/pack.h"

#include <cairn/status.h>

typedef struct cairn_merge_value {
    const void *data;
    size_t bytes;
} cairn_merge_value;

/* *out is overwritten, and the caller frees its data. It has at most `most` bytes.
 *
 * The command fails, and *error says why, when its status is not 0, when it takes more than
 * `seconds`, and when it prints nothing although there is something to merge. It is killed with all
 * that it began in its process group. Waits for it; any thread. */
CAIRN_MUST_CHECK cairn_status cairn_merge_run(const char *command, cairn_merge_value a, cairn_merge_value b,
                                              size_t most, double seconds, cairn_pack *out, cairn_error *error);

/* The same with any number of values, two at a time, in the order of their bytes: whoever has the
 * same values runs the same commands. */
CAIRN_MUST_CHECK cairn_status cairn_merge_run_all(const char *command, cairn_merge_value *values, size_t count,
                                                  size_t most, double seconds, cairn_pack *out, cairn_error *error);

#endif
