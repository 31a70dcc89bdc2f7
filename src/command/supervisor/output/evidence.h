/* Tells which bytes of its file the program has written, after Cairn itself was killed. Anybody may
 * have changed the file since then. Places are as in rundir/direct.h. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_EVIDENCE_H
#define CAIRN_SUPERVISOR_OUTPUT_EVIDENCE_H

#include "command/supervisor/output/destination.h"

/* Whether the file has the last piece of output that is recorded. */
bool cairn_evidence_has_last_piece(cairn_destination *d, int file);
/* Opens the file that the program has had, which need not be the destination's. Returns -1 if it is
 * gone, or if this command line has made it anew. */
int cairn_evidence_open_file(cairn_destination *d);
/* The place of the file's end, without the messages of Cairn that it ends with. */
uint64_t cairn_evidence_find_end(const cairn_destination *d, int file);

/* Whose the text is that follows the shown output. */
typedef struct cairn_finding {
    uint64_t proved;  /* up to this place it is the program's */
    bool is_anothers; /* the rest, if there is any, is certainly not */
} cairn_finding;

cairn_finding cairn_evidence_examine(const cairn_destination *d, int file, uint64_t end);

/* Whether the program has written nothing, as far as the record of its progress tells. */
bool cairn_evidence_is_silent(const cairn_destination *d);
/* Advances *end over the copy. False: that may differ from what the program has written, since it is
 * read from the file, which something may have emptied or written to meanwhile. */
bool cairn_evidence_measure_copy(const cairn_destination *d, cairn_output_position *end);

#endif
