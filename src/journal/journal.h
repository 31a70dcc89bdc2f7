/* The file journal of one rank: it records how to undo each change that the rank's program makes to
 * a file, before the kernel makes it. A snapshot stores a position in every rank's journal, and
 * files roll back with it.
 *
 * A thread of the journal serves the program's system calls. Unless a comment says otherwise, the
 * functions are for one other thread. */
#ifndef CAIRN_JOURNAL_JOURNAL_H
#define CAIRN_JOURNAL_JOURNAL_H

#include <cairn/status.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_journal cairn_journal;

/* All zeros is the start of the run. It is stored in snapshots. */
typedef struct cairn_journal_position {
    uint64_t attempt; /* the snapshot attempt that was cut here */
    uint64_t offset;
} cairn_journal_position;

typedef struct cairn_journal_options {
    const char *directory; /* of all journals of this run; all hosts can reach it */
    uint32_t rank;
    /* The rank's Lamport clock, which its messages carry too. It orders the entries of all ranks. */
    _Atomic uint64_t *clock;
} cairn_journal_options;

/* Opens or creates the rank's journal. An earlier process of this rank adds no entry afterwards. */
cairn_status cairn_journal_open(cairn_journal **out, const cairn_journal_options *options, cairn_error *error);
void cairn_journal_close(cairn_journal *journal);

/* Prepares to record a new process and its descendants, from this position on. That process must
 * call cairn_journal_attach with the journal before it executes anything; the call is
 * async-signal-safe, and returns 0 or an errno. */
cairn_status cairn_journal_watch(cairn_journal *journal, cairn_journal_position position, cairn_error *error);
int cairn_journal_attach(void *journal);
/* The recorded processes are gone. After this call the journal may be undone. */
void cairn_journal_unwatch(cairn_journal *journal);

/* The program is stopped for a snapshot. From now until cairn_journal_release, its calls that change
 * a file wait. CAIRN_E_STATE: its changes cannot be undone, and the error says why. */
cairn_status cairn_journal_cut(cairn_journal *journal, uint64_t attempt, cairn_journal_position *position,
                               cairn_error *error);
void cairn_journal_release(cairn_journal *journal);

/* Makes durable all that the program has written before the newest cut. Thread-safe. */
cairn_status cairn_journal_sync(cairn_journal *journal, cairn_error *error);
/* No snapshot before this one will be restored, so older entries are removed. Thread-safe. */
void cairn_journal_prune(cairn_journal *journal, uint64_t oldest_snapshot);

/* Rolls the files of all ranks back to these positions. One process calls it while no program runs.
 * If it is interrupted, the next call completes it. CAIRN_E_MISMATCH: something other than the job
 * has changed a file, which the error names, and no file was touched. */
cairn_status cairn_journal_undo(const char *directory, const cairn_journal_position *positions, uint32_t count,
                                cairn_error *error);

#endif
