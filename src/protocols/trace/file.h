/* A trace on disk: DIR/trace/PROCESS.INCARNATION.h5, one file a process, and a new one after each
 * recovery.
 *
 *   /pieces   [capacity][bytes of a piece] u8: a ring of pieces of packed events (packed.h)
 *   /labels   [256] texts that local events name by their place; 0 is empty
 *   /state    one cairn_trace_state
 *   /sums     [capacity + 1] u64, of a file that was ended in order: of each piece, and of the state
 *             with the labels. Files that are older than these sums have none.
 *   attributes of the root: cairn_trace (version of this layout), run (id), job (name)
 *
 * The newest events of a file that was not ended are in its tail (tail.h).
 *
 * Version 2 had no tail, and no events from TRACE_PAXOS_SEND on. It is still read.
 *
 * Version 1 had, instead of pieces, /events [capacity] of cairn_trace_event, a ring of which event
 * i (from 0) was at i % capacity, and /vectors [capacity][processes] u64. It is still read.
 *
 * HDF5 only makes the frame. All elements have their place before the first event is written, by
 * pwrite. So the file is whole at any time, also when the process is killed, and takes as much of
 * the disk as was written. */
#ifndef CAIRN_TRACE_FILE_H
#define CAIRN_TRACE_FILE_H

#include "protocols/trace/event.h"

#include <cairn/status.h>

#define TRACE_VERSION      3
#define TRACE_RING_PIECES  4  /* in memory, before they are written */
#define TRACE_LABEL_BYTES  48 /* TRACE_NAME_MAX of trace.h */
#define TRACE_INCARNATIONS 16 /* files that are kept of one process */

typedef struct cairn_trace_state {
    uint64_t written;  /* bytes of pieces, also those that were overwritten since; version 1: events */
    uint64_t snapshot; /* that this incarnation began from; 0: from nothing */
    uint32_t process, incarnation;
    uint32_t processes;
    uint32_t piece; /* version 1: so many of the oldest events may be half overwritten */
    uint32_t ended; /* 1: nothing is missing at the end */
    /* From version 2 on. */
    uint32_t vectors;     /* 1: events have vectors */
    uint64_t steps, time; /* when this was written, as in cairn_trace_piece */
} cairn_trace_state;

#define TRACE_STATE_BYTES_1 offsetof(cairn_trace_state, steps) /* of version 1 */

/* What all files of a job have in common, made once: a file in memory, which is sparse. */
typedef struct cairn_trace_frame {
    int memory;
    uint64_t bytes;
    uint64_t capacity;                    /* pieces */
    uint64_t pieces, labels, state, sums; /* where they are in the file */
} cairn_trace_frame;

typedef struct cairn_trace_names {
    const char *run, *job;
} cairn_trace_names;

/* folder: that the traces will be in. */
CAIRN_MUST_CHECK cairn_status cairn_trace_frame_make(cairn_trace_frame *frame, const char *folder,
                                                     const cairn_trace_names *names, uint64_t piece_bytes,
                                                     uint64_t capacity, cairn_error *error);
/* A new file of this frame, in place of what was there. */
CAIRN_MUST_CHECK cairn_status cairn_trace_frame_copy(const cairn_trace_frame *frame, const char *path, int *fd,
                                                     cairn_error *error);

typedef char cairn_trace_label_text[TRACE_LABEL_BYTES];

uint64_t cairn_trace_sum(const void *data, size_t bytes);
/* labels: [TRACE_LABELS]. */
uint64_t cairn_trace_state_sum(const cairn_trace_state *state, const cairn_trace_label_text *labels);

/* Reads and checks the version of an open trace. `file` is an hid_t. */
cairn_status cairn_trace_read_version(int64_t file, const char *path, uint32_t *version, cairn_error *error);
/* CAIRN_E_VERSION if the file is a trace of a newer version; CAIRN_OK whatever else it is. */
cairn_status cairn_trace_check_version(const char *path, cairn_error *error);

/* The tail of the trace `path`, whose name ends with ".h5". tail: [CAIRN_PATH_BYTES], returned. */
const char *cairn_trace_tail_path(char *tail, const char *path);
/* "2.0.h5": false when a name is none of a trace. */
bool cairn_trace_name_read(const char *name, uint32_t *process, uint32_t *incarnation);

#endif
