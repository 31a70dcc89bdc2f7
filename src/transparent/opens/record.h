/* Writes the records of foundation/rundir/input_files/opens.h. These functions work wherever the program
 * may open a file: they keep errno, take no lock, call no allocator, and need little stack.
 *
 * A path is relative to the descriptor `base`, as in openat. */
#ifndef CAIRN_OPENS_RECORD_H
#define CAIRN_OPENS_RECORD_H

#include <stdint.h>

/* What a call changes under a name. */
typedef enum cairn_opens_reach {
    CAIRN_OPENS_CONTENTS, /* the file that the name leads to */
    CAIRN_OPENS_NAME,     /* the name of a file or a symbolic link */
    CAIRN_OPENS_TREE      /* the same, or that of a directory with all below it */
} cairn_opens_reach;

/* The program has opened `path` as `fd`. Returns whether that is a file with any bytes. */
bool cairn_opens_note_read(int base, const char *path, int fd);
/* The program lists this directory. */
void cairn_opens_note_listing(int base, const char *path);
/* Does nothing if there is no such file. */
void cairn_opens_note_change(int base, const char *path, cairn_opens_reach reach);
/* The program writes to this descriptor's file. */
void cairn_opens_note_write(int fd);
/* A digest of the name that a record would give this file, or 0 if it is not a regular file of the user's. */
uint64_t cairn_opens_key_of(int fd);

#endif
