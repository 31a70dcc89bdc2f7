/* Runs: groups on disk, for tables that do not fit in memory.
 *
 * This is external sorting (Knuth, The Art of Computer Programming 3, 5.4) and aggregation by it
 * (Graefe, "Query evaluation techniques for large databases", 1993, 4). A table that has become too
 * large is written out in the order of its keys, and begins anew. At the end the runs are read side
 * by side (merge.h). Groups of the same key come together there, and become one.
 *
 * A run is a file. Nobody changes it when it is made. It holds:
 *   - "CRN2" and the shape (groups.h).
 *   - Frames: the number of bytes (u32), a checksum (u64, the low word of the XXH3-128), and the
 *     bytes: packed groups.
 *   - A table of CAIRN_SLICES slices. A slice has the groups whose hash begins with its number. The
 *     table says where it ends, how many groups it has, and a word over the checksums of its frames
 *     in their order (u64 each).
 *
 * Several processes can merge runs, each its own slices of all of them. In a run of another order
 * than that of the hashes the slices mean nothing, and only all of them can be read.
 *
 * The entry that names a run is in the state of its owner. It has the length of the file, the
 * number of groups, and the checksum of the table. So a frame that is damaged, missing, or of
 * another run is noticed, and named. */
#ifndef CAIRN_DATASET_AGGREGATE_RUN_H
#define CAIRN_DATASET_AGGREGATE_RUN_H

#include "extras/scan/aggregate/groups.h"

#include <cairn/status.h>

#define CAIRN_SLICES 64u /* a power of two */

typedef struct cairn_run {
    char *path; /* freed with it */
    uint64_t bytes, groups, table;
    bool durable;
    int sync_failure; /* an errno; it lasts, since the kernel reports lost data only once */
} cairn_run;

typedef struct cairn_runs {
    cairn_run *run; /* [count] */
    uint32_t count, room;
} cairn_runs; /* zeros: none */

void cairn_runs_free(cairn_runs *runs); /* the list; the files stay */
/* run->path is the list's then; on CAIRN_E_NOMEM it is freed. */
CAIRN_MUST_CHECK cairn_status cairn_runs_add(cairn_runs *runs, cairn_run run);
/* All of `from` to the end of `to`. */
CAIRN_MUST_CHECK cairn_status cairn_runs_move(cairn_runs *to, cairn_runs *from);
/* All of `from` once more, to the end of `to`. */
CAIRN_MUST_CHECK cairn_status cairn_runs_copy(cairn_runs *to, const cairn_runs *from);
void cairn_runs_remove_files(const cairn_runs *runs);
/* fsync of those that were not yet. */
CAIRN_MUST_CHECK cairn_status cairn_runs_sync(cairn_runs *runs, cairn_error *error);

/* Names in `folder` are packed without it, so that it can be moved. unpack adds to the list:
 * CAIRN_E_CORRUPT, CAIRN_E_NOMEM. */
void cairn_runs_pack(const cairn_runs *runs, const char *folder, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_runs_unpack(cairn_runs *runs, const char *folder, cairn_unpack *unpack);
/* Each file is there and as long as it was. CAIRN_E_CORRUPT, naming the file. */
CAIRN_MUST_CHECK cairn_status cairn_runs_check(const cairn_runs *runs, cairn_error *error);

/* CAIRN_E_VERSION if the file is a run of a newer format; CAIRN_OK for anything else. */
CAIRN_MUST_CHECK cairn_status cairn_run_check_version(const char *path, cairn_error *error);

/* A magic number is three letters and a version: 1 to 9, then A for 10. Returns the version of
 * `magic` if it has the letters of `own`, and else 0. */
static inline unsigned cairn_magic_version(uint32_t magic, uint32_t own)
{
    unsigned last = magic >> 24;

    return ((magic ^ own) & 0xffffff) != 0 || last < '0' ? 0 : last >= 'A' ? last - 'A' + 10 : last - '0';
}

/* ---------------------------------------------------------------- writing */

typedef struct cairn_slice {
    uint64_t end, groups, chain;
} cairn_slice;

typedef struct cairn_run_writer {
    int fd;
    cairn_run run;
    cairn_slice slice[CAIRN_SLICES];
    uint32_t at; /* the slice that is being written */
    cairn_pack frame;
} cairn_run_writer;

/* Into an open, empty file; path is copied. After CAIRN_OK one of end and abandon is to be called,
 * and fd is theirs; on failure fd is closed. CAIRN_E_FULL, CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_run_begin(cairn_run_writer *writer, int fd, const char *path, cairn_shape shape,
                                              cairn_error *error);
CAIRN_MUST_CHECK cairn_status cairn_run_put(cairn_run_writer *writer, const cairn_groups *groups,
                                            const cairn_group *group, cairn_error *error);
/* Add it to `runs`; on failure the file is removed. */
CAIRN_MUST_CHECK cairn_status cairn_run_end(cairn_run_writer *writer, cairn_runs *runs, cairn_error *error);
void cairn_run_abandon(cairn_run_writer *writer); /* and remove the file */

/* ---------------------------------------------------------------- reading */

/* Slices [from, to) of a run. */
typedef struct cairn_range {
    uint32_t from, to;
} cairn_range;

static const cairn_range cairn_all_slices = {0, CAIRN_SLICES};

#define CAIRN_RUN_HEAD 12 /* bytes before each frame */

typedef struct cairn_run_reader {
    const cairn_run *run;
    int fd;
    cairn_range range; /* from: the slice that is being read */
    cairn_slice slice[CAIRN_SLICES];
    uint64_t at;
    uint64_t groups, chain;       /* of this slice, so far */
    uint8_t head[CAIRN_RUN_HEAD]; /* of the frame at head_at; 0: of none */
    uint64_t head_at;
    uint8_t *frame;
    size_t room;
    cairn_unpack unpack;
    cairn_groups one; /* what `next` has read */
    void *context;    /* who loads it makes it with malloc; it is freed with the reader */
} cairn_run_reader;

/* run stays as it is until close. Nothing is to be closed on failure. CAIRN_E_CORRUPT,
 * CAIRN_E_NOT_FOUND, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_run_open(cairn_run_reader *reader, const cairn_run *run, cairn_range range,
                                             cairn_shape shape, cairn_error *error);
/* The next group into reader->one; *any false: there is none, and all of the range was as it was
 * written. */
CAIRN_MUST_CHECK cairn_status cairn_run_next(cairn_run_reader *reader, bool *any, cairn_error *error);
void cairn_run_close(cairn_run_reader *reader);

#endif
