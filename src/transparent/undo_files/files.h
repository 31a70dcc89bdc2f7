/* --undo-files: the files and the standard output of a program that names its state roll back with
 * its snapshots. The journal (journal/journal.h) watches the rank's own process.
 *
 * A relaunched program repeats its setup, which may truncate its files and write headers. So the
 * files are rolled back up to three times: when the rank joins, in cairn_restore, and at the first
 * safe point if that is the snapshot's. docs/internals/undo-files.md gives the reasons. */
#ifndef CAIRN_PROCESS_FILES_H
#define CAIRN_PROCESS_FILES_H

#include <cairn/process.h>

/* Collective, at the end of cairn_init, with the gate. From then on the calling thread, and the
 * threads and processes that it starts, are recorded. A failure ends the run. */
void cairn_undo_files_join(cairn_process *p);

#endif
