/* What a process and the leader of its file share while they write it (part_file.h). */
#ifndef CAIRN_SNAPSHOT_DRAFT_H
#define CAIRN_SNAPSHOT_DRAFT_H

#include "protocols/snapshot/part/stored.h"

/* A description is this head, its older files, and the base's path with its NUL. The older files
 * are those of the base in their order, and then the base itself. */
typedef struct cairn_draft_head {
    uint32_t process, older_count;
    uint64_t is_private;
    uint64_t capacity;    /* that the range needs if all older files are linked */
    uint64_t state_bytes; /* of all states, in memory */
} cairn_draft_head;

typedef struct cairn_draft_older {
    cairn_index_older file;
    uint64_t live_bytes;    /* that the part would use of it */
    uint64_t rewrite_bytes; /* that the range needs more if it is not linked */
} cairn_draft_older;

/* A description in the leader's memory. */
typedef struct cairn_described {
    cairn_draft_head head;
    cairn_draft_older older[CAIRN_OLDER_MAX + 1];
    const char *base;
    size_t position; /* among the caller's descriptions */
} cairn_described;

struct cairn_part_draft {
    cairn_stored_part part; /* its states and messages are sorted copies of the caller's */
    size_t *order;          /* for each of the caller's states: where it is in the part */
    cairn_write_goal goal;
    cairn_pack description;
};

/* draft.c: returns false if the bytes are no description. `out` points into them. */
bool cairn_described_read(cairn_described *out, cairn_part_description description);

/* fill.c: the bytes that the blocks of an image take with CAIRN_WRITE_SMALLEST, except for those in
 * older files. */
cairn_status cairn_image_measure(const cairn_state *state, const cairn_blocks *blocks, const atomic_bool *unwanted,
                                 uint64_t *bytes, cairn_error *error);
/* fill.c: stands for the kernel and the mount that hold the unwritten pages of an open file, or is 0.
 * A sync writes out what any process with the same number has written to the file. */
uint64_t cairn_cache_of(int fd);
/* fill.c: cairn_part_fill, for a leader in the same process if `is_alone`. */
cairn_status cairn_draft_fill(cairn_part_draft *draft, const char *path, const cairn_part_place *place, bool is_alone,
                              cairn_part_receipt *receipt, cairn_error *error);

/* older.c: chooses the older files that are worth keeping, links them into the directory of
 * index->path, and enters them into the index. A file that cannot be linked sets `warning`. The only
 * error is CAIRN_E_NOMEM. */
cairn_status cairn_older_link(cairn_index *index, const cairn_described *parts, size_t count, cairn_error *warning);
/* The number of a file in the index, from 1, or 0. */
uint8_t cairn_older_number(const cairn_index *index, const cairn_index_older *file);

#endif
