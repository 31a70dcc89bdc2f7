/* Compares a directory with an earlier listing of it (foundation/rundir/input_files/listings.h), and
 * finds what repeated work must not see, and what it must see although it is gone. Names that the job
 * itself has changed are left as they are, since it may choose others this time. */
#ifndef CAIRN_COMPANION_RELISTING_H
#define CAIRN_COMPANION_RELISTING_H

#include "foundation/rundir/input_files/notes.h"
#include "transparent/journal/core/sets.h"
#include "transparent/journal/journal.h"

typedef struct cairn_relisting {
    const cairn_input_notes *notes;
    uint64_t step;
    const char *directory;         /* its real path */
    const cairn_input_note *first; /* the listing that is repeated */
    const cairn_strings *present;  /* its entries now, without those of the rank and of Cairn */
    jn_table *makers;              /* remembers until the next rollback who has changed a name */
} cairn_relisting;

/* Returns false if the first listing has no copy. */
bool cairn_relisting_edit(const cairn_relisting *relisting, cairn_listing_edit *edit);

#endif
