/* Protected state, snapshots and restart.
 *
 * A job calls cairn_init, registers its state with cairn_protect_*, calls cairn_restore, and then
 * runs its loop with cairn_safepoint, or cairn_serve.
 *
 * Protected memory is read only at safe points, where the calling thread copies it; a background
 * thread writes the copy. What does not fit into free memory (with CAIRN_NO_COPY, all) is written
 * while the safe point waits. cairn_restore overwrites it. It must stay valid until cairn_finalize,
 * or until it is moved, resized or dropped. */
#ifndef CAIRN_SNAPSHOT_H
#define CAIRN_SNAPSHOT_H

#include <cairn/api.h>
#include <cairn/channel.h>
#include <cairn/collective.h>

CAIRN_API_BEGIN

#define CAIRN_DIMENSIONS_MAX 8
#define CAIRN_NAME_MAX       63 /* state names: 1..63 of A-Z a-z 0-9 _ - . */

typedef struct cairn_region cairn_region;

/* An array private to this process, contiguous and row-major, with `rank` dimensions (0: a scalar).
 * It can be restored only on the same number of processes. This and the next two functions return
 * CAIRN_E_INVALID for an array whose first or last byte cannot be read, such as one on a GPU. */
CAIRN_MUST_CHECK cairn_status cairn_protect_array(cairn_process *process, const char *name, cairn_type type,
                                                  uint32_t rank, const uint64_t *shape, void *data,
                                                  cairn_region **region);

/* A value that is the same on every process at the safe points of a cut, such as the step. It can
 * be restored on any number of processes. */
CAIRN_MUST_CHECK cairn_status cairn_protect_replicated(cairn_process *process, const char *name, cairn_type type,
                                                       uint32_t rank, const uint64_t *shape, void *data,
                                                       cairn_region **region);

/* This process's block of a global array: data is contiguous and row-major with `shape`, and lies
 * at `offset` in an array of `global_shape` (`rank` entries each). The slabs must tile the array.
 * It can be restored on any number of processes, each of which names the slab that it wants. */
CAIRN_MUST_CHECK cairn_status cairn_protect_slab(cairn_process *process, const char *name, cairn_type type,
                                                 uint32_t rank, const uint64_t *global_shape, const uint64_t *offset,
                                                 const uint64_t *shape, void *data, cairn_region **region);

/* Any other structure. save is called at a safe point, and writes bytes to the sink. load receives
 * the bytes that save wrote on rank old_process of old_count.
 *
 * Without CAIRN_REDIVIDE, load is called once, and a restart needs the same number of ranks. With
 * it, load is called for each old rank j with j % cairn_count == cairn_id (zero, one or several
 * times), and must merge the data. */
typedef struct cairn_sink cairn_sink;
CAIRN_MUST_CHECK cairn_status cairn_sink_write(cairn_sink *sink, const void *data, size_t bytes);
typedef cairn_status (*cairn_save)(void *context, cairn_sink *sink);
typedef cairn_status (*cairn_load)(void *context, const void *data, size_t bytes, uint32_t old_process,
                                   uint32_t old_count);
enum { CAIRN_REDIVIDE = 1 };
CAIRN_MUST_CHECK cairn_status cairn_protect_callbacks(cairn_process *process, const char *name, cairn_save save,
                                                      cairn_load load, void *context, unsigned flags,
                                                      cairn_region **region);

/* Reads in `load` what `save` has written: cairn_cursor cursor = {data, bytes}.
 * CAIRN_E_MISMATCH: fewer bytes are left. Nothing is copied then, and later reads fail too. */
typedef struct cairn_cursor {
    const void *data;
    size_t bytes; /* that are left */
} cairn_cursor;
CAIRN_MUST_CHECK cairn_status cairn_cursor_read(cairn_cursor *cursor, void *data, size_t bytes);

/* The protected region of this name, or NULL. */
cairn_region *cairn_region_named(cairn_process *process, const char *name);
/* Give the region a new address with the same type and shape, such as after swapping buffers. */
void cairn_region_move(cairn_region *region, void *data);
/* Give a private or replicated array a new shape, with as many dimensions, and a new address. */
CAIRN_MUST_CHECK cairn_status cairn_region_resize(cairn_region *region, const uint64_t *shape, void *data);
/* Stop protecting the region.
 *
 * A snapshot is loaded only into regions of its names, types and shapes. So a program that resizes,
 * adds or drops regions after cairn_restore needs cairn_region_track, cairn_stored_layout or
 * cairn_on_restore. Otherwise the first snapshot that it could not load prints a warning. */
void cairn_region_drop(cairn_region *region);

typedef enum cairn_state_kind {
    CAIRN_STATE_ARRAY,
    CAIRN_STATE_REPLICATED,
    CAIRN_STATE_SLAB,
    CAIRN_STATE_BYTES,   /* of callbacks: type CAIRN_U8, rank 1 */
    CAIRN_STATE_CAPTURED /* the process image of a transparent run */
} cairn_state_kind;

typedef struct cairn_layout {
    char name[CAIRN_NAME_MAX + 1];
    cairn_state_kind kind;
    cairn_type type;
    uint32_t rank;
    uint32_t old_count; /* processes that took the snapshot */
    uint64_t shape[CAIRN_DIMENSIONS_MAX];
    uint64_t global_shape[CAIRN_DIMENSIONS_MAX], offset[CAIRN_DIMENSIONS_MAX]; /* of a slab */
} cairn_layout;

/* Make an array or slab follow its owner, such as a std::vector, whose address and shape may change
 * at any time between safe points. Type and rank stay. `locate` must not call Cairn or MPI.
 *
 *   resize false   a snapshot is recorded: set *data and the present shape in *layout
 *   resize true    a snapshot is loaded: reallocate to the shape in *layout, and set *data
 *
 * A slab has its global shape and offset there too. On another number of processes it gets the
 * stored global shape with its present shape and offset, and may change these two. */
typedef cairn_status (*cairn_locate)(void *context, bool resize, cairn_layout *layout, void **data);
CAIRN_MUST_CHECK cairn_status cairn_region_track(cairn_region *region, cairn_locate locate, void *context);

/* Accept a snapshot that lacks this region. Its memory is then left as it is. */
void cairn_region_optional(cairn_region *region);
/* Whether the last cairn_restore or cairn_recover has loaded the region. */
bool cairn_region_loaded(const cairn_region *region);
/* Accept a snapshot that has this state, although it is not protected. It is not loaded. */
CAIRN_MUST_CHECK cairn_status cairn_ignore_stored(cairn_process *process, const char *name);

/* Describe a state that this process has in the snapshot which cairn_restore will load: by its
 * name, or the states in the order of their names, from index 0. The first call is collective,
 * since it chooses and verifies the snapshot. If that was taken by another number of processes, the
 * states are those of its process 0, and a slab has only a global shape.
 *
 * CAIRN_E_NOT_FOUND: there is no such state, or no snapshot. CAIRN_E_STATE: called after
 * cairn_restore, but not from a cairn_prepare function. Other errors as in cairn_restore. */
CAIRN_MUST_CHECK cairn_status cairn_stored_layout(cairn_process *process, const char *name, cairn_layout *out);
CAIRN_MUST_CHECK cairn_status cairn_stored_layout_at(cairn_process *process, size_t index, cairn_layout *out);

/* `prepare` is called whenever a snapshot is about to be loaded, in a restart or a rollback, to
 * make the regions match it. It may call the functions above, and must not communicate. NULL
 * removes it. */
typedef cairn_status (*cairn_prepare)(void *context, cairn_process *process);
void cairn_on_restore(cairn_process *process, cairn_prepare prepare, void *context);

/* Load the newest committed and intact snapshot of this run, if there is one. Collective; call it
 * once, after protecting everything. A damaged snapshot is skipped with a warning.
 *
 * On the same number of ranks, the messages that were in flight are back in their channels. On a
 * different number, all state must be slabs, replicated or CAIRN_REDIVIDE. Messages in flight are
 * then dropped if a CAIRN_REDIVIDE region exists, and otherwise make the restart fail.
 *
 * out may be NULL; out->restored is false if there was no snapshot.
 * CAIRN_E_CORRUPT: snapshots exist, but none is intact.
 * CAIRN_E_MISMATCH: the snapshot does not match the protected state; the error text names the
 * state, and both types and shapes. */
typedef struct cairn_restored {
    bool restored;
    uint64_t number;    /* of the snapshot                       */
    uint32_t old_count; /* processes that took it                */
    uint64_t messages;  /* in flight to this process, put back   */
} cairn_restored;
CAIRN_MUST_CHECK cairn_status cairn_restore(cairn_process *process, cairn_restored *out);

/* In-place recovery (`cairn run --spares S`): a spare replaces a failed rank, and all ranks roll
 * back to the newest committed snapshot. After the failure, cairn_safepoint, cairn_serve and every
 * blocking call return CAIRN_E_ROLLBACK until the job calls this function. It reloads the protected
 * state (from memory if possible) and the messages in flight, and returns when all ranks have done
 * so. Continue as after cairn_restore.
 *
 * All cairn_isend and cairn_irecv requests become invalid. A `load` callback must replace the
 * contents of its structure. The replacement starts by returning from cairn_init, and must call
 * cairn_restore before it communicates. A job that does not call this function exits with status 75
 * and is relaunched. So is one that has no spare or no committed snapshot, or whose other ranks are
 * already in cairn_finalize.
 *
 * Collective. It handles further failures itself, and never returns CAIRN_E_ROLLBACK. out may be
 * NULL. CAIRN_E_STATE: no rollback is pending. CAIRN_E_CORRUPT, CAIRN_E_MISMATCH and CAIRN_E_NOMEM:
 * as in cairn_restore. */
CAIRN_MUST_CHECK cairn_status cairn_recover(cairn_process *process, cairn_restored *out);

/* Request a snapshot at the coming safe points, and return immediately. Any rank may call it, even
 * several at once. CAIRN_E_STATE: this run has no DIR. */
cairn_status cairn_snapshot(cairn_process *process);

typedef struct cairn_snapshot_stats {
    uint64_t attempts;  /* snapshots that this rank took part in */
    uint64_t committed; /* attempts that were committed */
    uint64_t abandoned; /* a rank waited for a held message, the job ended, or a write failed */
    uint64_t failed;    /* abandoned because a write failed */
    uint64_t last;      /* the newest committed snapshot known to this launch; 0: none */
    uint64_t bytes;     /* this rank's share of the last snapshot */
    double blocked;     /* seconds for which the last snapshot blocked this rank */
    double blocked_total;
    double latency; /* seconds from recording to commit, for the last snapshot */
} cairn_snapshot_stats;
void cairn_snapshot_get_stats(const cairn_process *process, cairn_snapshot_stats *out);

CAIRN_API_END

#endif
