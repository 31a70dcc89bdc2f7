/* The reads that one rank has to repeat after a rollback (repeats.h). They are matched by count: the
 * rank's n-th open of a name repeats its n-th pending read of that name, and any further open is new
 * work.
 *
 * A rank without pending reads of a name *borrows* those of another rank. Work may be dealt out
 * differently this time, and ranks that read one file must not get two versions of it. Listings
 * are not borrowed, since a rank may list a directory because another has seen a file arrive. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_PENDING_H
#define CAIRN_RUNDIR_INPUT_FILES_PENDING_H

#include "foundation/rundir/input_files/notes.h"

typedef struct cairn_pending_read {
    cairn_input_note row;
    bool is_given; /* its file had changed by the rollback, and its copy was intact */
    bool is_made;
} cairn_pending_read;

/* All zeros is an empty one. */
typedef struct cairn_pending {
    cairn_pending_read *items; /* by name and time */
    size_t count;
    size_t listings_left; /* those of the items that are not made yet */
    bool has_given;
    cairn_input_list list; /* has the names */
} cairn_pending;

/* After cairn_repeats_prepare, on any rank. Free it in any case. */
cairn_status cairn_pending_load(cairn_pending *pending, const cairn_input_notes *notes, uint64_t step, uint32_t rank,
                                cairn_error *error);
void cairn_pending_free(cairn_pending *pending);

/* The first read of the name that is not made yet, and the last one that is. Both may be NULL. */
cairn_pending_read *cairn_pending_next(const cairn_pending *pending, const char *name);
cairn_pending_read *cairn_pending_last(const cairn_pending *pending, const char *name);
/* Whether the rank has yet to repeat the first read of a file that had followed this one. */
bool cairn_pending_awaits_sequel(const cairn_pending *pending, const cairn_pending_read *read);
/* The read is made. If it went through a link, that holds for its row under the target's name too. */
void cairn_pending_make(cairn_pending *pending, cairn_pending_read *read);
/* All reads of the name are made. */
void cairn_pending_drop(cairn_pending *pending, const char *name);

#endif
