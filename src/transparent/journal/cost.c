/* Tells the supervisor what the journal has cost this rank: the seconds that it has spent on the
 * program's calls, and the bytes of its segments. Both are summed in journal->cost. When a segment
 * ends, they are added to a file in the journal's directory (foundation/rundir/journal_cost.h). */
#include "transparent/journal/state.h"

/* A smaller cost is not worth a write to DIR by each rank, and is carried over to the next
 * segment. */
#define SECONDS_MIN 0.05
#define BYTES_MIN   ((uint64_t)1 << 20)

void jn_report_cost(cairn_journal *journal)
{
    const cairn_journal_options *options = &journal->options;

    if (options->run_dir == NULL || (journal->cost.seconds < SECONDS_MIN && journal->cost.bytes < BYTES_MIN)) {
        return;
    }
    /* A step reports to its script's journal, since its own is removed when it ends. */
    cairn_journal_cost_add(journal->disk.run_journal, options->step, options->rank, journal->cost);
    journal->cost = (cairn_journal_cost){0};
}
