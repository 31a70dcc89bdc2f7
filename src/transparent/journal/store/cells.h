/* The file "turns", by which the ranks and parts of a run keep their calls on one name apart.
 *
 * A call takes a *turn*: it locks the *cells* that stand for its names (core/needs.h). A cell is
 * eight bytes of this file, which hold the Lamport clock of the last change there. The next turn
 * reads that clock, so its entries are ordered after that change. Locks belong to an open file, so
 * each turn has a descriptor of its own, and the kernel ends the turns of a killed rank.
 *
 * On a parallel file system, hosts that write to one file pass a lock on it around. So only
 * *far-reaching* changes, on which calls with other names may depend, write their clocks there. All
 * others go to a file for each group of neighbouring cells, "turns-N". */
#ifndef CAIRN_JOURNAL_STORE_CELLS_H
#define CAIRN_JOURNAL_STORE_CELLS_H

#include "transparent/journal/core/needs.h"

#define JN_CELLS_NAME "turns"
#define JN_NO_HOLDER  UINT32_MAX

typedef struct jn_cells {
    int fd;          /* or -1 */
    uint32_t step;   /* the caller's step, which others can tell from the locks; or 0 */
    bool has_wish;   /* later turns that need the same cells let this one go first */
    uint32_t opened; /* a bit for each of `groups` that is open */
    int groups[JN_GROUPS];
} jn_cells;

/* Takes all cells or none, and does not wait. Returns 0, EAGAIN, or another errno. */
int jn_cells_lock(jn_cells *cells, const char *path, const jn_needs *needs);
void jn_cells_unlock(jn_cells *cells);
/* Returns the lowest step from `first` on that holds or awaits another turn, or JN_NO_HOLDER. */
uint32_t jn_cells_next_holder(const jn_cells *cells, uint32_t first);
/* Whether the open file still has this path. */
bool jn_cells_are_at(const jn_cells *cells, const char *path);
/* The latest clock in the whole file, and in those of the needed groups. Call it once in a turn. */
uint64_t jn_cells_read_clock(jn_cells *cells, const char *path, const jn_needs *needs);
/* Writes the clock into the cells that the turn holds exclusively. Returns 0 or an errno. */
int jn_cells_write_clock(const jn_cells *cells, const jn_needs *needs, uint64_t clock);

#endif
