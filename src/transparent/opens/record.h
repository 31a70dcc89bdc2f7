/* Writes the records of foundation/rundir/input_files/opens.h. These functions keep errno, allocate
 * nothing and take no lock, so that they work wherever the program may open a file.
 *
 * A path is relative to the descriptor `base`, as in openat. NULL stands for that descriptor's file. */
#ifndef CAIRN_OPENS_RECORD_H
#define CAIRN_OPENS_RECORD_H

void cairn_opens_note_read(int base, const char *path);
void cairn_opens_note_change(int base, const char *path);

#endif
