/* The words of a rank's last lines. A failure often leaves lines, such as a shell's "Killed" or a
 * traceback, that do not come again after the rollback. The lines in their place are new, and must
 * not be left out as repeats. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_RECENT_H
#define CAIRN_SUPERVISOR_OUTPUT_RECENT_H

#include "foundation/rundir/output.h"

#define CAIRN_RECENT_LINES 64

/* Begins as zeros. */
typedef struct cairn_recent_lines {
    struct {
        uint64_t number; /* from 1 */
        uint64_t letters;
    } lines[CAIRN_RECENT_LINES];
    bool differs; /* the repeat does, from `since` on */
    cairn_output_position since;
    unsigned same_count; /* lines in a row that were as before */
} cairn_recent_lines;

/* `data` has been shown, and has moved the reader from `start` to `end`. */
void cairn_recent_remember(cairn_recent_lines *recent, const cairn_output_position *start,
                           const cairn_output_position *end, const char *data);
/* cairn_output_skip, which also compares each line with the one that was shown. */
size_t cairn_recent_skip(cairn_recent_lines *recent, cairn_output_reader *reader, const char *data, size_t bytes);

#endif
