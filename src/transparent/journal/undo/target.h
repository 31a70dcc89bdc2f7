/* A step's ranks choose its snapshot, but the hosts' own disks roll back before they start. So the
 * script's supervisor names the newest snapshot that they may choose. They can still go back
 * further. */
#ifndef CAIRN_JOURNAL_UNDO_TARGET_H
#define CAIRN_JOURNAL_UNDO_TARGET_H

#include "transparent/journal/journal.h"

typedef struct cairn_journal_target {
    cairn_journal_position position; /* its generation may be 0 if that is unknown */
    bool is_committed;               /* and intact, as far as its seals tell */
} cairn_journal_target;

/* Precedes each session. `directory` is the journal of an unfinished step, and need not exist.
 * Without a target, which may be NULL, only the step's own ranks roll it back. */
cairn_status cairn_journal_set_target(const char *directory, const cairn_journal_target *target, cairn_error *error);

#endif
