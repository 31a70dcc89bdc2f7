/* Limits the journal's share of DIR's disk. Cairn tries to leave a reserve of space free there.
 * Before the journal or the program would take from it, the rank gives up its segments, the oldest
 * first. No undo passes a segment that was given up, so the snapshots before it are lost.
 *
 * A small journal stays, since giving it up would cost all snapshots and free next to nothing. So
 * does that of a run that is stopping. The caller of these functions holds the journal's lock. */
#ifndef CAIRN_JOURNAL_SPACE_H
#define CAIRN_JOURNAL_SPACE_H

#include "transparent/journal/journal.h"
#include "transparent/journal/store/segment.h"

/* A segment, and the space that it takes together with the removed files that it keeps. */
typedef struct jn_share {
    jn_name segment;
    uint64_t bytes;
} jn_share;

typedef struct jn_space {
    jn_share *earlier; /* the segments of this process before the last cut, the oldest first */
    size_t count, capacity;
    uint64_t earlier_bytes;
    uint64_t free, reserve; /* at the last look */
    uint64_t allowance;     /* the bytes that may be written without another look */
    double due;             /* the time of the next look, by cairn_monotonic */
} jn_space;

/* Lets `next` ask for space, before it becomes the journal's writer. */
void jn_watch_space(cairn_journal *journal, jn_writer *next);
/* Gives segments up if need be, before the program writes `bytes` at `offset` of a file. */
void jn_make_space(cairn_journal *journal, const jn_state *file, uint64_t offset, uint64_t bytes);
/* Whether each write of the program must be seen, since the journal may soon have to give way. */
bool jn_is_space_short(const cairn_journal *journal);
/* Whether a file that the journal can do without fits beside the reserve. */
bool jn_has_space(cairn_journal *journal, uint64_t bytes);

#endif
