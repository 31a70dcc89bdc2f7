/* Repeated work must read what it read the first time.
 *
 * A rank notes each read with the attempt of its last cut (notes.h). So the manifest says which reads
 * a rollback takes back: those of the part whose attempt is not below the snapshot's. For example, a
 * file that was read only before snapshot 3 does not matter to a rollback to 3, but to one to 2.
 *
 * These reads are *pending* until the job has made them again (pending.h). If the file of one has
 * changed, the program is *given* the copy that was kept (kept.h). Without a copy the rollback is
 * refused. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_REPEATS_H
#define CAIRN_RUNDIR_INPUT_FILES_REPEATS_H

#include "foundation/rundir/input_files/notes.h"

#define CAIRN_REPEATS_ADVICE "Put the old file back and resume, or add --force to go on with this one"

typedef struct cairn_repeat {
    uint64_t step;    /* the part that rolls back; 0: the run itself */
    uint64_t attempt; /* to which; 0: its start */
    bool is_forced;   /* the user wants the files as they are now */
    bool may_give;    /* the host lets the journal answer for a file */
} cairn_repeat;

/* The `writer` of a rank's reads between two rollbacks. Its lower half is the rank. */
static inline uint64_t cairn_repeats_reader(uint32_t random, uint32_t rank)
{
    return (uint64_t)(random | 1U) << 32U | rank;
}

static inline uint32_t cairn_repeats_rank_of(const cairn_input_note *read)
{
    return (uint32_t)read->origin.writer;
}

/* One rank calls this before the rollback, and so writes RUNDIR_REPEATED_NOTES. `dir` is the DIR of
 * the whole run. CAIRN_E_MISMATCH names a file that has changed, and nothing was written then. */
cairn_status cairn_repeats_prepare(const char *dir, cairn_repeat repeat, cairn_error *error);
/* The file of a pending read differs. CAIRN_E_MISMATCH: that is not the job's own work. */
cairn_status cairn_repeats_confirm(const cairn_input_notes *notes, const cairn_input_note *read, cairn_error *error);
/* Whether a copy can stand in for the file of this read. */
bool cairn_repeats_can_give(const cairn_input_notes *notes, const cairn_input_note *read);

#endif
