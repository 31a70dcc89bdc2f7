/* Tells which bytes of its file the program has written, after Cairn itself was killed. Anybody may
 * have changed the file since then. Places are as in rundir/direct.h. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_EVIDENCE_H
#define CAIRN_SUPERVISOR_OUTPUT_EVIDENCE_H

#include "command/supervisor/output/destination.h"

/* Whether `fd` is the very file that the program has got. */
bool cairn_evidence_is_programs_file(const cairn_destination *d, int fd);
/* Whether the file has the last piece of output that is recorded. */
bool cairn_evidence_has_last_piece(cairn_destination *d, int file);
/* Opens the file that the program has had, which need not be the destination's. Returns -1 if it is
 * gone, or if this command line has made it anew. */
int cairn_evidence_open_file(cairn_destination *d);
/* The place of the file's end, without the messages of Cairn that it ends with. */
uint64_t cairn_evidence_find_end(const cairn_destination *d, int file);
/* Whether the program's last write has begun or ended at this place of the file. */
bool cairn_evidence_is_last_write_at(const cairn_destination *d, int file, uint64_t place);

typedef struct cairn_match {
    uint64_t end;    /* the place up to which the file has what the copy has */
    uint64_t proved; /* the same, without an incomplete line that may be the beginning of another's */
    bool differs;    /* the copy has another byte at `end` */
} cairn_match;

/* Compares the text that follows the shown output with the copy, up to the place `end`. A block
 * that was lost with its host reads as zeros, and is written again. */
cairn_match cairn_evidence_compare(const cairn_destination *d, int file, uint64_t end, bool is_copy_complete);

#endif
