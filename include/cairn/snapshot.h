/* Protected state, snapshots and restart.
 *
 * A job calls cairn_init, registers its state with cairn_protect_*, calls cairn_restore, and then
 * runs its loop with cairn_safepoint, or cairn_serve.
 *
 * Protected memory is read only at safe points, where the calling thread copies it; a background
 * thread writes the copy. cairn_restore overwrites it. It must stay valid until cairn_finalize, or
 * until it is moved or dropped. */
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
 * It can be restored only on the same number of processes. */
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

/* Give the region a new address with the same type and shape, such as after swapping buffers. */
void cairn_region_move(cairn_region *region, void *data);
/* Stop protecting the region. A restart can load only snapshots of what is protected when
 * cairn_restore is called: the first snapshot with other names, types or shapes prints a
 * warning. */
void cairn_region_drop(cairn_region *region);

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
 * state. */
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
