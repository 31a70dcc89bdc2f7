/* Keeps a repeated setup from emptying the output of a run that has no journal, and any run from overwriting
 * that of a stopped one. These functions do nothing unless the supervisor has made the directory for that
 * (foundation/rundir/input_files/opens.h). Like those of record.h, they work wherever the program may open
 * a file. */
#ifndef CAIRN_OPENS_OUTPUTS_H
#define CAIRN_OPENS_OUTPUTS_H

/* The program is about to empty `path`. It does not return if that would lose output of the run. */
void cairn_outputs_before_emptying(int base, const char *path);
/* These two do not return if the file is a stopped run's. `flags` is O_NOFOLLOW or 0. */
void cairn_outputs_before_overwriting(int base, const char *path, int flags);
void cairn_outputs_before_writing(int fd);
/* The program has opened a file in order to add to it. */
void cairn_outputs_note_continued(int fd);

#endif
