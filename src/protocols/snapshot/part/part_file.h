/* Part files of format 3, which hold the parts of one or more processes and may take unchanged
 * blocks from older files. docs/internals/parts.md has the format and its rules; part.h has the
 * functions that read a part.
 *
 * The processes of a file write it together, and one of them, the leader, manages it:
 *
 *   each     cairn_part_describe   -> a description, for the leader
 *   leader   cairn_part_lay_out    -> a place for each; creates PATH.tmp and links the older files
 *   each     cairn_part_fill       -> a receipt, for the leader; its bytes are durable, or in the
 *                                     cache that the leader syncs
 *   leader   cairn_part_finish     -> the seal; PATH is durable
 *
 * Descriptions, places and receipts are opaque, and are sent as they lie in memory. The seal of a
 * file binds all its parts and the older files, so it is the seal of each of its parts. All
 * functions are thread-safe, and their errors are those of cairn_part_write. */
#ifndef CAIRN_SNAPSHOT_PART_FILE_H
#define CAIRN_SNAPSHOT_PART_FILE_H

#include "protocols/snapshot/part/part.h"

/* A file links at most so many older ones, and none that is more generations older. */
#define CAIRN_OLDER_MAX 31

/* Which blocks of an image are compressed. */
typedef enum cairn_write_goal {
    CAIRN_WRITE_BALANCED, /* those for which it saves time, or most of their bytes */
    CAIRN_WRITE_FASTEST,  /* only the former */
    CAIRN_WRITE_SMALLEST  /* all */
} cairn_write_goal;

/* What a process writes. All that it points to stays unchanged until the draft is freed, unless
 * head->unwanted is set first. */
typedef struct cairn_part_contents {
    const cairn_part_head *head;
    const cairn_state *states;
    size_t state_count;
    const cairn_in_flight *messages;
    size_t message_count;
    cairn_write_goal goal;
    bool incremental; /* the part uses `base`, and can be the base of a later one */
    bool needs_half;  /* a long state uses `base` only if at least half of it seems unchanged */
    /* The file with this process's previous part on the same file system, or NULL. Any path is
     * safe: blocks are matched by their digests, and without a usable base all are written. */
    const char *base;
    /* Of each state's blocks, share `index` of `count` is read back where it would stay in an older
     * file; with count 0, none. If one is damaged, *damage is set and all blocks are written. */
    struct {
        uint32_t index, count;
        cairn_error *damage;
    } scrub;
} cairn_part_contents;

typedef struct cairn_part_draft cairn_part_draft;
typedef struct cairn_part_file cairn_part_file;

typedef struct cairn_part_description {
    const void *data;
    size_t bytes;
} cairn_part_description;

typedef struct cairn_part_place {
    uint64_t offset, capacity;
    uint64_t cache;                     /* that the leader's sync writes out (draft.h); 0: each syncs for itself */
    uint64_t is_in_memory;              /* the file is on a tmpfs */
    uint8_t older[CAIRN_OLDER_MAX + 1]; /* for each older file of the description: its number here, or 0 */
} cairn_part_place;

typedef struct cairn_part_receipt {
    uint64_t bytes; /* that the process has written */
    uint64_t manifest_bytes;
    cairn_digest manifest_digest;
} cairn_part_receipt;

typedef struct cairn_part_outcome {
    cairn_part_seal seal;
    uint64_t written_bytes; /* of the file without its holes */
    /* Its status is CAIRN_OK, or it says why blocks were written again although they are unchanged:
     * CAIRN_E_CORRUPT or CAIRN_E_NOT_FOUND for an older file, any other if hard links fail. */
    cairn_error warning;
} cairn_part_outcome;

/* With a base this hashes the states, so it belongs in the writer's thread. The description is
 * valid until the draft is freed, and takes about 50 bytes, the base's path and 60 an older file. */
cairn_status cairn_part_describe(cairn_part_draft **draft, const cairn_part_contents *contents,
                                 cairn_part_description *description, cairn_error *error);
/* The bytes that the part will take with CAIRN_WRITE_SMALLEST, if its older files can be linked. It
 * hashes and compresses as writing does, and releases nothing of a source. */
cairn_status cairn_part_measure(const cairn_part_contents *contents, uint64_t *bytes, cairn_error *error);
/* The descriptions are of different processes, in any order; places[i] answers descriptions[i].
 * The directory is created if it is missing. After an error nothing is left in it. */
cairn_status cairn_part_lay_out(cairn_part_file **file, const char *path, const cairn_part_description *descriptions,
                                size_t count, cairn_part_place *places, cairn_error *error);
/* Once for a draft. It never creates a file: CAIRN_E_NOT_FOUND if the leader has abandoned it. */
cairn_status cairn_part_fill(cairn_part_draft *draft, const char *path, const cairn_part_place *place,
                             cairn_part_receipt *receipt, cairn_error *error);
void cairn_part_draft_free(cairn_part_draft *draft); /* NULL-safe */
/* receipts[i] answers places[i]. It frees `file`, and after an error nothing is left of it. */
cairn_status cairn_part_finish(cairn_part_file *file, const cairn_part_receipt *receipts, cairn_part_outcome *outcome,
                               cairn_error *error);
/* Removes PATH.tmp and the links, and frees `file`. Both arguments may be NULL. */
void cairn_part_abandon(cairn_part_file *file, cairn_unfreed *unfreed);

/* All four steps for a file with one part, which HDF5 tools then also find at the root. */
cairn_status cairn_part_write_alone(const char *path, const cairn_part_contents *contents, cairn_part_outcome *outcome,
                                    cairn_error *error);

/* The functions below take part files of any format. `expected` may be NULL, except for a copy. */

typedef struct cairn_part_file_info {
    uint32_t format;
    cairn_part_seal seal;
    uint64_t written_bytes, older_bytes; /* of the file and of the older ones that it links, without holes */
    uint32_t older_count;
    uint32_t *processes; /* ascending; the caller frees them. NULL before format 3, whose seal names none */
    uint32_t process_count;
} cairn_part_file_info;

/* Checks the seals of the file and of its older files, and its index; no part is read. A missing
 * older file is CAIRN_E_CORRUPT. `info` may be NULL. To check every byte, open each of its parts
 * with CAIRN_PART_ALL. */
cairn_status cairn_part_file_check(const char *path, const cairn_part_seal *expected, cairn_part_file_info *info,
                                   cairn_error *error);
/* Copies a file and its older files durably, as they are, and checks what it copies. An older file
 * that the directory `previous` (or NULL) has is linked from there instead. After an error nothing
 * is left of the copy. */
cairn_status cairn_part_file_copy(const char *source, const char *path, const char *previous,
                                  const cairn_part_seal *expected, const atomic_bool *unwanted, cairn_error *error);
/* Removes a finished file and its links to older ones, which other files of its directory may
 * share: so only when the whole snapshot goes. `unfreed` may be NULL. */
void cairn_part_file_remove(const char *path, cairn_unfreed *unfreed);

#endif
