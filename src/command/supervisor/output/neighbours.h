/* Other jobs may append to the file that a stream goes to, and may print the very same lines. These
 * functions keep their bytes safe. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_NEIGHBOURS_H
#define CAIRN_SUPERVISOR_OUTPUT_NEIGHBOURS_H

#include "command/supervisor/output/pieces.h"

/* Declares that Slurm has opened standard output and standard error for this job alone. */
void cairn_neighbours_declare_own_log(void);
/* Whether a regular file is open for appending, and is not known to be this job's own log. */
bool cairn_neighbours_may_append(int fd);
/* Whether appends from two hosts may overwrite each other there. */
bool cairn_neighbours_may_collide(int fd);

/* All runs write to a file under a lock on a byte far beyond its end. That keeps an append from
 * falling between another run's check and its truncation, and makes it atomic on NFS. Returns false
 * if another process has held the lock for `seconds`; a file system without locks counts as locked.
 * Closing any descriptor of the file releases it too. */
bool cairn_neighbours_lock(int fd, double seconds);
void cairn_neighbours_unlock(int fd);
#define CAIRN_NEIGHBOURS_LOCK_SECONDS 2.0

/* Keeps others from appending until the next call, so that the file can be checked and shortened.
 * False: that is impossible, and nothing is held. The file must not be open twice in this process,
 * and must not be opened in between. */
bool cairn_neighbours_exclude(int fd);
void cairn_neighbours_admit(int fd);

/* Whether a text has only lines in which Slurm or Cairn report on a job. */
bool cairn_neighbours_are_notices(const char *text, size_t bytes);

/* Text that was found where a batch in doubt may have gone. */
typedef struct cairn_found_text {
    uint64_t recorded; /* the size of the file when the batch was recorded */
    uint64_t offset, bytes;
    bool was_written; /* the write is known to have returned with this offset */
    bool is_shared;   /* cairn_neighbours_may_append */
} cairn_found_text;

/* Whether the file, which is open for reading, shows that no other job has printed this text. */
bool cairn_neighbours_rule_out(int fd, cairn_piece_list *pieces, const cairn_found_text *found);

#endif
