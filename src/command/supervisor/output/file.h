/* The regular file that a stream goes to, and the record by which a resumed run knows it. Inode
 * numbers do not survive a copy or another host, so the file is known by its path and contents. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_FILE_H
#define CAIRN_SUPERVISOR_OUTPUT_FILE_H

#include "foundation/os/path.h"

#include <stdint.h>

bool cairn_output_fd_is_file(int fd);
/* A socket counts as a pipe. */
bool cairn_output_fd_is_pipe(int fd);
bool cairn_output_fd_appends(int fd);
bool cairn_output_fds_are_one(int fd, int other);
uint64_t cairn_output_fd_size(int fd);
/* Where the next write will go. */
uint64_t cairn_output_fd_offset(int fd);
/* Does what closing would, and leaves it open: a server of NFS gets what was written. */
bool cairn_output_fd_flush(int fd);
/* Makes a regular file durable, with its name. */
cairn_status cairn_output_fd_sync(int fd, const char *name, cairn_error *error);
/* Opens the file again, without O_APPEND: for writing too if it may. Returns -1 with errno set. */
int cairn_output_fd_reopen(int fd);

/* Some text in a file. */
typedef struct cairn_output_extent {
    uint64_t offset, bytes, hash;
} cairn_output_extent;

cairn_output_extent cairn_output_extent_of(uint64_t offset, const void *text, size_t bytes);
/* Whether the file, which is open for reading, has that text there. */
bool cairn_output_extent_is_in(const cairn_output_extent *extent, int fd);

/* Where a text has gone that was just written to `fd`, since another writer may have got in first.
 * `before` is where it was to go. *file is set if the file had to be opened for reading. */
uint64_t cairn_output_fd_find(int fd, const void *text, size_t bytes, uint64_t before, int *file);

typedef struct cairn_output_file_record {
    /* Relative if the file lies below the working directory, so that it moves with the run. "": no
     * file is recorded. */
    char path[CAIRN_PATH_BYTES];
    bool is_of_other_place;    /* the path is absolute, and the run has been moved or copied since */
    cairn_output_extent first; /* of a run that keeps no exact output: the first that it printed */
    uint64_t pipe;             /* that the stream has gone to since, by cairn_consumers_identify; or 0 */
    bool has_lost_reader;      /* the last start has failed after the reader of its output had left */
} cairn_output_file_record;

/* Returns the path of an open file as a record has it, which lies in `path`. */
char *cairn_output_file_name(int fd, char path[static CAIRN_PATH_BYTES]);
/* A record that is missing or damaged names no file. */
void cairn_output_file_recall(const char *record_path, cairn_output_file_record *record);
bool cairn_output_file_is_recorded(const cairn_output_file_record *record, int fd);
/* No run depends on the record, so a failure is ignored. */
void cairn_output_file_remember(const char *record_path, int fd, cairn_output_extent first);
/* These change one member, and keep the file that is recorded. */
void cairn_output_file_note_pipe(const char *record_path, uint64_t pipe);
void cairn_output_file_note_reader(const char *record_path, bool is_lost);

#endif
