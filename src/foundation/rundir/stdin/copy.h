/* The copy of standard input that arrives on a terminal, a pipe or a socket. One writer appends to
 * it, and ranks read it meanwhile (feed.h). The writer is the supervisor, or for a step of a job
 * script the stand-in. The copy is these files of one directory:
 *
 *     stdin         the bytes; those beyond the length in stdin-sums do not count
 *     stdin-sums    a header, and then a line with the checksum of each complete block
 *     stdin-end     empty; it exists once the input has ended
 *     stdin-cut     empty; the input has not ended, but nothing continues it in this start
 *     stdin-wanted  its size is the number of bytes that the job has taken
 *
 * The header is one line of fixed width. It is overwritten once all that it covers is durable:
 *     cairn-input 1 bytes LENGTH typed 0|1 last CHECKSUM sum CHECKSUM
 * "last" covers the incomplete block at the end, and "sum" the line. The stand-in in an image of an
 * earlier release writes no stdin-sums, and its copy is read without a check. */
#ifndef CAIRN_RUNDIR_STDIN_COPY_H
#define CAIRN_RUNDIR_STDIN_COPY_H

#include "foundation/base/limits.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_INPUT_BLOCK_BYTES 65536
#define CAIRN_INPUT_STAMP_BYTES 64
#define CAIRN_INPUT_AHEAD_BYTES ((uint64_t)8 << 20) /* how far a writer reads ahead of the job */

/* What run.json has instead of the input's checksum if the run reads such a copy. */
#define CAIRN_INPUT_IS_COPIED "00000000000000000000000000000001"

typedef struct cairn_input_copy {
    char dir[CAIRN_PATH_BYTES];  /* "": the copy is a plain file that does not grow */
    char path[CAIRN_PATH_BYTES]; /* of the bytes */
    int data, sums;              /* -1: the file does not exist */
    int number;                  /* of the descriptor, if it is a further one and not standard input */
    uint64_t bytes, last_sum;
    bool is_complete;
    bool is_typed;                       /* its last writer was a terminal */
    char stamp[CAIRN_INPUT_STAMP_BYTES]; /* of the user's file, if the copy is a link; or "" */
} cairn_input_copy;

/* The directory of the copy of a run that is no step. Returns `path`. */
const char *cairn_input_copy_dir(char path[CAIRN_PATH_BYTES], const char *dir, const char *run);

/* These three do no I/O, and give an empty copy. */
void cairn_input_copy_init(cairn_input_copy *copy, const char *dir);
void cairn_input_copy_init_file(cairn_input_copy *copy, const char *path);
void cairn_input_copy_init_further(cairn_input_copy *copy, const char *dir, const char *run, int number);
/* Finds out what the copy holds now. Missing files are an empty copy. */
cairn_status cairn_input_copy_refresh(cairn_input_copy *copy, cairn_error *error);
void cairn_input_copy_close(cairn_input_copy *copy);
/* Reads the block that contains `offset`, and sets *bytes to its length. CAIRN_E_CORRUPT: it is
 * damaged. */
cairn_status cairn_input_copy_read(const cairn_input_copy *copy, uint64_t offset,
                                   char block[static CAIRN_INPUT_BLOCK_BYTES], size_t *bytes, cairn_error *error);

/* Makes the plain copy at `path` a link to `original`, which `fd` has open. Its size and time are
 * recorded beside the link, and a read fails once they have changed. */
bool cairn_input_copy_link(const char *path, const char *original, int fd);
/* Removes a plain copy or such a link, and what is recorded beside it. False sets errno. */
bool cairn_input_copy_remove(const char *path);
/* Whether `path` is such a link, and the file that `fd` has open is not as it was then. */
bool cairn_input_copy_is_stale(const char *path, int fd);

/* Compares input that has arrived again with the copy, as far as that reaches, and repairs damaged
 * blocks with it. CAIRN_E_STATE: it differs, or goes beyond the end of a complete copy. */
cairn_status cairn_input_copy_compare(cairn_input_copy *copy, const char *data, size_t bytes, uint64_t offset,
                                      cairn_error *error);
/* The same, and then appends the new bytes durably. `offset` must not be beyond the copy's end. */
cairn_status cairn_input_copy_store(cairn_input_copy *copy, const char *data, size_t bytes, uint64_t offset,
                                    bool is_typed, cairn_error *error);
/* Writes the header of an empty copy. The first store does that too. */
cairn_status cairn_input_copy_create(cairn_input_copy *copy, bool is_typed, cairn_error *error);
/* Marks the copy as complete. The caller syncs the directory. */
cairn_status cairn_input_copy_end(cairn_input_copy *copy, cairn_error *error);

/* Sets or removes the mark of a copy that is cut. */
cairn_status cairn_input_copy_set_cut(const cairn_input_copy *copy, bool is_cut, cairn_error *error);
bool cairn_input_copy_is_cut(const cairn_input_copy *copy);

/* A reader tells the writer how many bytes the job has taken. The number only grows. */
cairn_status cairn_input_copy_report_taken(const cairn_input_copy *copy, uint64_t taken, cairn_error *error);
/* That number, or -1 if no reader has begun. */
int64_t cairn_input_copy_taken(const cairn_input_copy *copy);
/* For the copy of a pipe that has got a new reader: removes that number, and the mark of the
 * end. */
void cairn_input_copy_forget_reader(const cairn_input_copy *copy);

#endif
