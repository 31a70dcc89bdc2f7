/* How the journal reports that a rollback may have changed the job's result (rundir/inexact.h). A
 * journal without a DIR, as in a dry run, only warns. */
#ifndef CAIRN_JOURNAL_FINDING_H
#define CAIRN_JOURNAL_FINDING_H

#include "foundation/rundir/inexact.h"
#include "transparent/journal/journal.h"

/* `file` may be NULL. */
static inline cairn_inexact jn_finding_of(const cairn_journal_options *options, const char *file)
{
    return (cairn_inexact){.dir = options->run_dir, .file = file, .warn = options->warn, .context = options->context};
}

static inline void jn_record_inexact(const cairn_journal_options *options, const char *file, const char *text)
{
    const cairn_inexact finding = jn_finding_of(options, file);

    cairn_inexact_record(&finding, "%s", text);
}

#endif
