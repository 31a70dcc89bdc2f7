/* A process's part of a snapshot, as an HDF5 file: writing it durably, and reading it without trust.
 *
 * DIR/snapshots/000007/process-000003.h5 (format 1); any HDF5 tool opens it:
 *   bytes 0..511   user block: the seal (seal.h). Text: "cairn part 1", the bytes of the file, XXH3-128 of
 *   everything behind the block, and last an XXH64 of the block itself. So a flipped bit anywhere in the file is
 *   seen. / attributes   format (u32), job, run (string), number, process, count, incarnation, step (u64; all ones =
 *   unaligned), lamport (u64), vector (u64[count], only with vector clocks), written (string, UTC time) /state/NAME
 *   the array: little-endian type and shape as protected, contiguous. Attributes: kind ("array", "replicated",
 *   "slab", "bytes"), for slabs global_shape and offset (u64[rank]), flags (u32) /channels/in/0001/envelope
 *   u64[messages][5]: sequence, lamport, tag, bytes, stream; stream 0 the job's own, 1 collectives
 *   /channels/in/0001/vector    u64[messages][count]: their vector clocks (absent without, and in older files)
 *   /channels/in/0001/payload   u8[sum of bytes], one message after the other (absent when 0 bytes). There is a
 *   group for every sender with messages in flight, named by its number in at least four digits /channels/sent,
 *   /channels/received   u64[count][2]: messages sent to / consumed from each process per stream, up to the cut
 *   Every dataset has an attribute xxh3: 32 hex digits, XXH3-128 of its elements as they lie in the file.
 *
 * A part with captured state has format 2 and mode 0600, and two more groups: /captured/NAME is the
 * state, compressed, and /chunks/NAME the table of its chunks (sealed/chunked.h). Release 0.2.0
 * wrote it. Cairn only reads it, and tests/support/format_2.c writes it for the tests.
 *
 * Format 3, for several parts in a file and for incremental ones, is written by part_file.h and
 * read by the functions here.
 *
 * DIR/deadlock/process-000003.h5 is how a process stood in a deadlock, in the middle of a step: to look into, and
 * not to go on from. So its seal says "cairn deadlock 1", and whoever reads parts refuses it. It has the same
 * contents, number 0, and two more attributes of /: waits, what for, and left_out, the names of the states that
 * could not be read there. */
#ifndef CAIRN_SNAPSHOT_PART_H
#define CAIRN_SNAPSHOT_PART_H

#include "foundation/base/byte_source.h"
#include "foundation/base/limits.h"
#include "foundation/sealed/seal.h"
#include "foundation/sealed/unfreed.h"

#include <cairn/collective.h>
#include <cairn/snapshot.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_STREAMS 2 /* the job's own messages, and those of collectives */

/* A part has at most one of kind CAIRN_STATE_CAPTURED, which is stored compressed. */
typedef struct cairn_state {
    char name[CAIRN_NAME_MAX + 1];
    cairn_state_kind kind;
    cairn_type type;
    uint32_t flags; /* CAIRN_REDIVIDE */
    uint32_t rank;  /* 0 = scalar     */
    uint64_t shape[CAIRN_DIMENSIONS_MAX];
    uint64_t global_shape[CAIRN_DIMENSIONS_MAX]; /* slabs only */
    uint64_t offset[CAIRN_DIMENSIONS_MAX];
    const void *data; /* borrowed for writing; NULL from a reader */
    uint64_t bytes;   /* product of shape times element size      */
    /* If this is not NULL, a writer takes the bytes from it, and not from `data`. With both, the
     * source's bytes are a copy at `data`, which the program cannot change. */
    const cairn_byte_source *source;
} cairn_state;

typedef struct cairn_in_flight {
    uint32_t from;
    uint32_t stream; /* < CAIRN_STREAMS */
    uint32_t tag;
    uint64_t sequence, lamport, bytes;
    const void *payload;    /* borrowed for writing; owned by the reader when read */
    const uint64_t *vector; /* the same: its sender's clock, as many entries as processes; or NULL */
} cairn_in_flight;

/* The messages of each stream that a process had sent to a peer, and consumed from it, at the cut. */
typedef struct cairn_channel_counts {
    uint32_t peer;
    uint64_t sent[CAIRN_STREAMS], received[CAIRN_STREAMS];
} cairn_channel_counts;

/* An array of them that grows (base/array.h). */
typedef struct cairn_channel_list {
    cairn_channel_counts *items;
    size_t count, capacity;
} cairn_channel_list;

static inline bool cairn_channel_is_used(const cairn_channel_counts *channel)
{
    uint64_t any = 0;

    for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
        any |= channel->sent[s] | channel->received[s];
    }
    return any != 0;
}

/* Who and when a part is. */
typedef struct cairn_part_head {
    char job[128];
    char run[CAIRN_RUN_BYTES];
    uint64_t number;
    uint32_t process, count, incarnation;
    uint64_t step;
    uint64_t lamport;
    const uint64_t *vector;               /* count entries, or NULL            */
    const cairn_channel_counts *channels; /* by ascending peer; the counts of all other peers are 0 */
    size_t channel_count;
    const atomic_bool *unwanted; /* writing: true = nobody wants it any more; it ends with CAIRN_E_STOPPED. Or NULL */
    const atomic_uint_least64_t *rests_until; /* writing: as cairn_sealed_writer has it */
    cairn_unfreed *unfreed;                   /* the same */
    const char *waits;    /* NULL: it is a part of a snapshot. Else it is of a process in a deadlock ... */
    const char *left_out; /* ... and is without these states; "": it has all */
} cairn_part_head;

/* Write dir/process-NNNNNN.h5 durably: temporary name, fsync, seal, fsync, rename, fsync of dir (which is made, with
 * its parents, if missing). messages are in channel order for each sender. On error nothing is left under either
 * name, and the error names the file. CAIRN_E_FULL, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM.
 * Thread-safe. No state may be a captured one, which needs format 3 (part_file.h). */
cairn_status cairn_part_write(const char *dir, const cairn_part_head *head, const cairn_state *states,
                              size_t state_count, const cairn_in_flight *messages, size_t message_count,
                              cairn_part_seal *seal, cairn_error *error);

typedef struct cairn_part cairn_part;
#define CAIRN_WAITS_BYTES    160
#define CAIRN_LEFT_OUT_BYTES 1024

/* How much of a part is checked. */
typedef enum cairn_part_depth {
    CAIRN_PART_SEAL, /* the 512 bytes of the seal are trusted: for who has checked the part just before, or seen it written */
    CAIRN_PART_FILE, /* the checksum of the whole file: for who goes on to cairn_part_read, which checks what it reads */
    CAIRN_PART_USED, /* and those of the states: all that a rank reads to resume */
    CAIRN_PART_ALL   /* and the padding and HDF5's metadata of format 3 */
} cairn_part_depth;
/* Open a part and check it: seal against `expected` (NULL: only against itself), format version, head,
 * shapes, checksums of every state and channel. Every count and size in it is checked before it is used. Damage is
 * CAIRN_E_CORRUPT, and error names file and dataset; CAIRN_E_VERSION; CAIRN_E_NOT_FOUND; CAIRN_E_IO; CAIRN_E_ACCESS;
 * CAIRN_E_NOMEM. */
cairn_status cairn_part_open_depth(cairn_part **out, const char *path, const cairn_part_seal *expected,
                                   cairn_part_depth depth, cairn_error *error);
/* The same for a file that may hold several parts (part_file.h), of which the functions above open
 * the first. Only the part's own bytes are read, also those in older files; CAIRN_PART_ALL of the
 * first part adds what belongs to no part, and at any depth all that is read later is checked.
 * Before format 3 `process` is ignored. */
#define CAIRN_PART_FIRST UINT32_MAX
cairn_status cairn_part_open_of(cairn_part **out, const char *path, uint32_t process, const cairn_part_seal *expected,
                                cairn_part_depth depth, cairn_error *error);
/* Returns how many of `wanted` bytes may be resident, if `present` are. It is asked again when
 * these are used up. */
typedef size_t cairn_memory_grant(size_t present, size_t wanted);
/* The same at CAIRN_PART_FILE, but the check keeps a process image in memory
 * (read/held_image.h). */
cairn_status cairn_part_open_to_load(cairn_part **out, const char *path, uint32_t process,
                                     const cairn_part_seal *expected, cairn_memory_grant *grant, cairn_error *error);
/* Opens the file that says how a process stood in a deadlock. *bytes: of the file. */
cairn_status cairn_part_open_deadlock(cairn_part **out, const char *path, uint64_t *bytes, cairn_error *error);
void cairn_part_close(cairn_part *part); /* NULL-safe */
/* Removes the part's bytes from the page cache. The kernel ranks pages that were checked and then
 * loaded above the copies that it may discard, so it would take those first. */
void cairn_part_drop_cache(const cairn_part *part);

/* Owned by the part. */
const cairn_part_head *cairn_part_get_head(const cairn_part *part);
/* What the part takes in its file, and in older ones (`older_bytes` may be NULL). */
uint64_t cairn_part_bytes(const cairn_part *part, uint64_t *older_bytes);
size_t cairn_part_state_count(const cairn_part *part);
const cairn_state *cairn_part_state(const cairn_part *part, size_t index);
/* NULL when there is none of that name. */
const cairn_state *cairn_part_find(const cairn_part *part, const char *name);
/* The captured state, or NULL. *stored_bytes (may be NULL) is what it takes in the file. */
const cairn_state *cairn_part_captured(const cairn_part *part, uint64_t *stored_bytes);
size_t cairn_part_message_count(const cairn_part *part);
const cairn_in_flight *cairn_part_message(const cairn_part *part, size_t index);

/* Read state->bytes bytes. */
cairn_status cairn_part_read(cairn_part *part, const cairn_state *state, void *data, cairn_error *error);
/* Read the piece of a slab state that lies in the box [offset, offset + shape) of the global array into `data`,
 * which holds that whole box; elements outside this part's slab are left alone. *elements gets how many were
 * written. */
cairn_status cairn_part_read_slab(cairn_part *part, const cairn_state *state, const uint64_t *offset,
                                  const uint64_t *shape, void *data, uint64_t *elements, cairn_error *error);

#endif
