/* A run with a journal may have been moved or copied with its working directory while it was
 * stopped. docs/internals/moving.md explains how it then continues. */
#ifndef CAIRN_SUPERVISOR_RESTART_MOVE_H
#define CAIRN_SUPERVISOR_RESTART_MOVE_H

#include "command/supervisor/record.h"
#include "foundation/rundir/workdir.h"

/* All zeros before cairn_move_begin. */
typedef struct cairn_move {
    cairn_workdir workdir;
    char view[CAIRN_PATH_BYTES], local[CAIRN_PATH_BYTES]; /* the run's options point to these */
    int *held;                                            /* descriptors that tell other copies of this one */
    size_t held_count, held_capacity;
    bool is_top; /* it is no step */
} cairn_move;

/* Finds the run's working directory, enters it if it has moved, records it, and adapts the options.
 * CAIRN_E_CORRUPT: the run cannot continue there, and the error says what to do. */
cairn_status cairn_move_begin(cairn_move *move, const cairn_run *run, cairn_run_options *options, cairn_error *error);
/* When the ranks are gone, and before DIR is released: removes the mount points that were made. */
void cairn_move_end(cairn_move *move);

/* Fills in what the last start tells of a run that has no RUNDIR_WORKDIR. */
void cairn_move_recall(cairn_workdir *last, const cairn_invocation *invocation);
/* Sets `place` to the working directory of the run whose DIR has the real path `dir` now. Returns
 * false if that is the old one only for lack of evidence. `beside` is the directory in which DIR has
 * its old relative path, or "". */
bool cairn_move_follow(const cairn_workdir *last, const char *dir, char place[CAIRN_PATH_BYTES],
                       char beside[CAIRN_PATH_BYTES]);
/* Without a view: makes `place` the last name, to which the journal translates the others. */
cairn_status cairn_move_assume(cairn_workdir *workdir, const char *place, const char *dir, cairn_error *error);
/* For a stopped run, of which nothing is changed: its working directory as if it were resumed
 * where it is now, with a link under each old name. Free it in any case. */
cairn_status cairn_move_foresee(const char *dir, cairn_workdir *workdir, cairn_error *error);
/* Sets the path of CAIRN_VIEW_TOOL. */
cairn_status cairn_move_find_tool(char path[CAIRN_PATH_BYTES], cairn_error *error);

#endif
