/* Standard input and the further descriptors of a command without a launcher. The program gets what
 * the caller has given (os/given.h), unless a rollback needs something in between. They are all
 * externals of the tree, and this saves their state (docs/internals/descriptors.md).
 *
 * The functions accept NULL, which stands for the rank of a launcher. Those with an `error` keep the
 * first one there, as the parts of the streams do. */
#ifndef CAIRN_COMPANION_GIVEN_GIVEN_H
#define CAIRN_COMPANION_GIVEN_GIVEN_H

#include "foundation/base/pack.h"
#include "transparent/image/tree.h"

typedef struct given_set given_set;

/* The eventfd `failed` is rung when given_drain has an error to tell. Returns NULL with errno set. */
given_set *given_open(const char *dir, const char *run, int failed);
void given_close(given_set *set);

/* Appends the state, while the program is stopped. */
void given_save(given_set *set, cairn_pack *state, cairn_error *error);
/* Takes that state for the next given_begin. Returns false if it is damaged. */
bool given_load(given_set *set, cairn_unpack *state);
/* The same for a snapshot in which standard input is a pipe, and there are no further descriptors. */
bool given_load_pipe(given_set *set, uint64_t position);

/* Whether the path has an empty file that given_begin will fill from that state. */
bool given_will_refill(given_set *set, const char *path);
/* Names the files that the program has written through its descriptors, except by appending. */
void given_each_output(const given_set *set, void (*each)(void *context, const char *path), void *context);

/* Connects the descriptors as they were in the loaded state, or else at the start of the run. */
void given_begin(given_set *set, cairn_error *error);
/* The master of the terminal that is the program's standard input, or -1. */
int given_keyboard(const given_set *set);
/* Replaces standard input among the externals of the streams, and adds the further descriptors. */
void given_add_externals(given_set *set, cairn_tree_externals *externals, cairn_error *error);

/* As cairn_streams_watch. */
void given_watch(given_set *set, const cairn_tree *tree);
/* Stores what the program has written, and lets the caller's descriptors catch up with its reads. */
void given_drain(given_set *set, cairn_error *error);
/* As cairn_streams_confirm_closed. It is true for a descriptor that is not in the set. */
bool given_confirm_closed(given_set *set, int fd);
/* Nothing moves from now until given_begin. */
void given_end(given_set *set);
/* The program is done. Fails if it has not repeated all that it had written before a rollback. */
cairn_status given_finish(given_set *set, cairn_error *error);

/* For the journal's thread: the program is about to write to this real path. */
void given_note_write(given_set *set, const char *path);
/* Whether a link in /proc leads to a further descriptor's file that the program has not written to.
 * The caller may have leaked it, and may go on writing there. */
bool given_is_untouched(const given_set *set, const char *link);

#endif
