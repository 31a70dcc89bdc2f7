/* The standard streams of a companion's program. Standard output goes to a file in DIR that rolls
 * back with the snapshots, and that `cairn run` shows (rundir/output.h). Standard input of rank 0
 * is a pipe that is filled from the run's copy in DIR, or from a step's growing input, and keeps
 * its position. Standard error of a script or a step is treated like standard output
 * (rundir/steps/streams.h). That of other runs is passed on, and does not roll back.
 *
 * A thread moves the data, so that the relay never waits for a file system. The companion's own
 * standard output carries notices for the supervisor, and nothing else may be printed there. */
#ifndef CAIRN_COMPANION_STREAMS_H
#define CAIRN_COMPANION_STREAMS_H

#include "transparent/image/tree.h"
#include "transparent/journal/journal.h"

#include <cairn/process.h>

typedef struct cairn_streams cairn_streams;

/* Protects the state "streams", which must be saved while the program is stopped. */
cairn_status cairn_streams_open(cairn_streams **out, cairn_process *process, cairn_error *error);
/* Accepts NULL. */
void cairn_streams_close(cairn_streams *streams);

/* The first precedes cairn_streams_begin, and the second comes while the program is stopped. They
 * tell which answers on /dev/tty must come again. `is_forced`: the program may do without those. */
void cairn_streams_rewind_terminal(cairn_streams *streams, uint64_t attempt, bool is_forced);
void cairn_streams_cut_terminal(const cairn_streams *streams, uint64_t attempt);

/* Rolls back to the state that was loaded since the last call, or else to the start. Returns
 * externals 0 to 2 for a new tree, and its terminal if the user has one. They are valid until the
 * next call. The earlier tree must be gone. `is_given_terminal` says whether the launcher would
 * make the standard output of this rank a terminal. */
cairn_status cairn_streams_begin(cairn_streams *streams, bool is_given_terminal, cairn_tree_externals *externals,
                                 cairn_error *error);

/* No process of a script seems to have this external any more. Returns false if one does after
 * all. */
bool cairn_streams_confirm_closed(cairn_streams *streams, int fd);

/* Follows cairn_streams_begin, before the program runs. It rolls back the user's files that the
 * program writes itself, so call it as late as possible. A second call does nothing. */
cairn_status cairn_streams_start_files(cairn_streams *streams, cairn_error *error);

/* The other descriptors of a script (given/given.h), or NULL. */
struct given_set *cairn_streams_given(const cairn_streams *streams);

/* For cairn_tree_options.output_progress. cairn_streams_begin fills it in. */
const char *cairn_streams_progress(const cairn_streams *streams, unsigned outlet);

/* Becomes readable when a stream has failed; cairn_streams_drain then says why. It never
 * changes. */
int cairn_streams_descriptor(const cairn_streams *streams);
/* Writes out all that the program has printed. Call it when the program has ended, and before the
 * companion exits for any reason. It needs no tree. Thread-safe. */
cairn_status cairn_streams_drain(cairn_streams *streams, cairn_error *error);
/* Output is held back once a process of this tree has been killed, since the others may then print
 * what no undisturbed run would. NULL lets all output pass, also what was held. */
void cairn_streams_watch(cairn_streams *streams, const cairn_tree *tree);
/* The program has ended by itself. Drains, and stores what it has changed in its earlier output. */
cairn_status cairn_streams_complete(cairn_streams *streams, cairn_error *error);
/* Whether the user's file lacks such changes until then. */
bool cairn_streams_owe_patches(cairn_streams *streams);
/* Drops what is held, and all that follows until cairn_streams_begin. Call it before the watched
 * tree is freed. */
void cairn_streams_end_output(cairn_streams *streams);

/* Whether the output so far shows that the program has started its own MPI (mpi_family.h). The
 * supervisor looks for that in a standard error that is passed on. Thread-safe. */
bool cairn_streams_show_bypass(const cairn_streams *streams);

/* For cairn_journal_options. The second one delays a program whose output is far ahead of its copy. */
bool cairn_streams_has_file(const cairn_streams *streams, uint64_t device, uint64_t inode);
void cairn_streams_before_change(cairn_streams *streams, const cairn_stream_change *change);
/* The program is about to rename a file or a directory. The paths are real. */
void cairn_streams_before_move(cairn_streams *streams, const char *from, const char *to);

/* Whether a resolved path is that of the file to which a script's output goes. Thread-safe. */
bool cairn_streams_is_log(const cairn_streams *streams, const char *path);
/* The program is about to open a path. If that may be its log, waits until the log has every line
 * that was printed. Returns false if it may still lack some. Thread-safe. */
bool cairn_streams_before_open(cairn_streams *streams, const char *path);
/* The path of the log that gets standard output (0) or standard error (1), or "". */
const char *cairn_streams_log(const cairn_streams *streams, unsigned outlet);

/* Makes the output durable. Thread-safe. */
cairn_status cairn_streams_sync(cairn_streams *streams, cairn_error *error);
/* The same when the program is done. A script leaves it to its supervisor, which is on this host
 * and knows whether the output will be kept (supervisor/output/duplicate.h). */
cairn_status cairn_streams_finish(cairn_streams *streams, cairn_error *error);

#endif
