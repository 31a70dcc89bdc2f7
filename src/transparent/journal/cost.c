/* Tells the supervisor what the journal has cost this rank. */
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

/* Less is not worth a write to DIR by each rank, and is carried over. */
#define SECONDS_MIN 0.05
#define BYTES_MIN   ((uint64_t)1 << 20)

void jn_report_cost(cairn_journal *journal)
{
    const cairn_journal_options *options = &journal->options;
    const char *directory = journal->directory;
    char notes[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];

    if (options->run_dir == NULL || (journal->cost.seconds < SECONDS_MIN && journal->cost.bytes < BYTES_MIN)) {
        return;
    }
    if (journal->sharing != NULL && options->step != 0) { /* its own journal is removed when it ends */
        directory = cairn_path_join(link, jn_part_notes(notes, journal->sharing, JN_SCRIPT), "journal");
    }
    cairn_journal_cost_add(directory, options->step, options->rank, journal->cost);
    journal->cost = (cairn_journal_cost){0};
}
