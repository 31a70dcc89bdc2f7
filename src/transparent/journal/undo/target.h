/* The snapshot to which an unfinished step of a job script is expected to roll back.
 *
 * A step's ranks choose its snapshot, but the hosts' own disks roll back before those ranks start
 * (steps.c). So the script's supervisor names the newest snapshot that they may choose, which is
 * the step's *target*. They can still go back further. */
#ifndef CAIRN_JOURNAL_UNDO_TARGET_H
#define CAIRN_JOURNAL_UNDO_TARGET_H

#include "transparent/journal/journal.h"

typedef struct cairn_journal_target {
    cairn_journal_position position; /* its generation may be 0 if that is unknown */
    bool is_committed;               /* the snapshot is committed, and its seals are intact */
} cairn_journal_target;

/* Precedes each start or resume of the script. `directory` is the journal of an unfinished step,
 * and need not exist. If `target` is NULL, only the step's own ranks roll it back. */
cairn_status cairn_journal_set_target(const char *directory, const cairn_journal_target *target, cairn_error *error);

#endif
