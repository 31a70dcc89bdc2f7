/* A launcher's call that runs natively, or may have to (rundir/steps/native.h). */
#ifndef CAIRN_COMPANION_NATIVE_H
#define CAIRN_COMPANION_NATIVE_H

#include "transparent/companion/companion.h"

/* --- In the ranks that Cairn has started. --- */
/* Whether the journal is to keep its entries from the start, although no snapshot needs them. That
 * also serves a command of `cairn run` which may turn out to be a wrapper. */
bool native_keeps_start(const companion *c);
/* Collective, when all ranks are ending because one needs its own MPI. Rolls the files back and marks
 * the call, or adds to the ending why that is impossible. */
cairn_status native_fall_back(companion *c, uint32_t asking_rank);

/* --- In the rank of a script. --- */
/* After each cut. Keeps the way back to before the latest command that has loaded Cairn's MPI. */
void native_note_cut(const companion *c, uint64_t attempt);
/* The script is ending because a command needs its own MPI. Asks the supervisor to go that way back. */
void native_ask_for_commands(companion *c);
/* Whether the script has fallen back, so that its commands keep their own MPI. */
bool native_is_for_commands(const companion *c);

/* --- In the rank whose program is the launcher. --- */
bool native_is_on(void);
cairn_status native_start(companion *c, const cairn_tree_options *options, cairn_error *error);
/* Lets a launcher that still runs end its ranks, which may be beyond the keeper's reach. */
void native_end(const companion *c);
/* For cairn_journal_options.is_exempt. */
bool native_is_session(void *context, const char *path);

#endif
