/* Finds out whether an undo would succeed, by the undo's own check, and changes nothing. It sees
 * only the shared files and those of this host. The job must not be running. */
#ifndef CAIRN_JOURNAL_UNDO_DRY_RUN_H
#define CAIRN_JOURNAL_UNDO_DRY_RUN_H

#include "foundation/rundir/workdir.h"
#include "transparent/journal/journal.h"

typedef struct cairn_dry_run {
    const char *directory; /* of the journal */
    cairn_journal_position position;
    uint32_t ranks;
    /* The paths that the working directory has had. The last must lead to it. */
    const cairn_workdir *workdir;
    /* For a job script and its steps: the script's DIR and journal. Otherwise they are NULL. */
    const char *script_dir, *script_journal;
    uint32_t step;     /* its number, or 0 */
    bool ends_writers; /* fence and end old programs, as an undo does; this needs DIR's lock */
    void (*warn)(void *context, const char *text);
    void *context;
} cairn_dry_run;

/* Fails as cairn_journal_undo would, with the same text. If only a change of a directory's mode
 * would let it find out, it warns and succeeds. */
cairn_status cairn_journal_dry_run(const cairn_dry_run *run, cairn_error *error);

#endif
