/* Repeated work must read what it read the first time.
 *
 * A rank notes the first read of a file after each cut, with that cut's attempt (notes.h). So the
 * manifest says which reads a rollback takes back: those of the part whose attempt is not below the
 * snapshot's. For example, a file that was read only before snapshot 3 may change before a rollback
 * to 3, but not before one to 2.
 *
 * These reads are *pending* until the job has made them again. Their files are compared twice: all
 * of them before the rollback, and each once more when its rank opens it, since the user may edit
 * it in between. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_REPEATS_H
#define CAIRN_RUNDIR_INPUT_FILES_REPEATS_H

#include "foundation/rundir/input_files/notes.h"

typedef struct cairn_repeat {
    uint64_t step;    /* the part that rolls back; 0: the run itself */
    uint64_t attempt; /* to which; 0: its start */
    bool is_forced;   /* the user accepts the files as they are now */
} cairn_repeat;

/* The `writer` of a rank's reads between two rollbacks. Its lower half is the rank. */
static inline uint64_t cairn_repeats_reader(uint32_t random, uint32_t rank)
{
    return (uint64_t)(random | 1U) << 32U | rank;
}

/* One rank calls this before the rollback. `dir` is the DIR of the whole run. CAIRN_E_MISMATCH names
 * a file that has changed, and nothing was written then. */
cairn_status cairn_repeats_prepare(const char *dir, cairn_repeat repeat, cairn_error *error);
/* After that, on any rank: its pending reads, in the order of a manifest. The caller frees them. */
void cairn_repeats_load(const cairn_input_notes *notes, uint64_t step, uint32_t rank, cairn_input_list *pending);
/* The rank has made this pending read again. CAIRN_E_MISMATCH: it has got other bytes. */
cairn_status cairn_repeats_confirm(const cairn_input_notes *notes, const cairn_input_note *read, cairn_error *error);

#endif
