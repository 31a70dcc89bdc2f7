/* Captured state: bytes that a snapshot reads from their owner, such as the image of a process.
 * Parts store it compressed. A rank has at most one such state. */
#ifndef CAIRN_PROCESS_SNAPSHOT_CAPTURED_H
#define CAIRN_PROCESS_SNAPSHOT_CAPTURED_H

#include "foundation/base/byte_source.h"

#include <cairn/snapshot.h>

typedef struct cairn_capture cairn_capture;

typedef struct cairn_captured_state {
    cairn_byte_source source; /* its `release` is not used */
    uint64_t bytes;
    uint64_t late_bytes; /* at the end: they are read only when all ranks have recorded */
} cairn_captured_state;

/* Copies the end of the state, as far as memory allows; call it once in `capture`. The first
 * *lent_bytes are read when the part is written. After CAIRN_OK the state must stay as it is until
 * `returned`, which may come before this function returns. The errors are CAIRN_E_NOMEM and those
 * of the source. */
cairn_status cairn_capture_give(cairn_capture *capture, const cairn_captured_state *state, uint64_t *lent_bytes,
                                cairn_error *error);

typedef struct cairn_refusal {
    uint32_t rank;
    uint64_t attempt;
    uint64_t newest; /* committed snapshot; 0: none */
    bool is_last;    /* the attempt is for a stop */
    cairn_error cause;
} cairn_refusal;

/* None of these may call Cairn. They run in the job's thread, unless their comment says otherwise.
 *
 * A failure of `begin` or `capture` abandons the attempt, after all ranks have recorded it.
 * CAIRN_E_AGAIN is temporary: another attempt follows soon, without a message. So is CAIRN_E_BUSY,
 * for which a stop waits as long as it may. Any other status is lasting: attempts become rarer, and
 * a stop goes ahead without a last snapshot and reports what is lost. The owner prints the cause. */
typedef struct cairn_capturer {
    /* The rank is about to record. This runs without the gate, so it may take any time while the
     * heartbeats go on. It may be repeated, and in rare cases `begin` comes without it. May be NULL. */
    void (*prepare)(void *context, bool is_last);
    /* The rank records. This comes before any of its states is saved. */
    cairn_status (*begin)(void *context, uint64_t attempt);
    /* Runs after the states of callbacks are saved. After CAIRN_OK it must have given its own. */
    cairn_status (*capture)(void *context, cairn_capture *capture);
    /* All states are saved, or one has failed. It follows every `begin`. */
    void (*end)(void *context);
    /* All ranks have recorded and the late bytes are copied, or the attempt is over. Once after
     * every `end`, in any thread. */
    void (*all_recorded)(void *context);
    /* The state that was given is not read any more. In any thread, before the next `begin`. */
    void (*returned)(void *context);
    /* In the writer's thread, before the rank's part counts, on any level. */
    cairn_status (*sync)(void *context, cairn_error *error);
    /* No snapshot before this one can be restored any more. In the writer's thread. */
    void (*pruned)(void *context, uint64_t oldest_snapshot);
    /* A snapshot is loaded, and its file has matched its checksums. The source stays valid until
     * cairn_captured_unload, or until the rank next records or recovers. What it has given counts
     * once `release`, if it has one, has accepted all bytes. */
    void (*load)(void *context, const cairn_byte_source *source, size_t bytes);
    /* About how many bytes a capture would take now, or 0 if that is unknown. It is called very
     * often, in any thread. May be NULL. */
    size_t (*estimate)(void *context);
    /* Brings the estimate up to date, before `begin`. May be NULL. */
    void (*measure)(void *context);
    /* Why `begin` or `capture` has just failed, or NULL. The coordinator gets that in `refused`, in
     * any thread, before the attempt ends. Both may be NULL. */
    const cairn_error *(*cause)(void *context);
    void (*refused)(void *context, const cairn_refusal *refusal);
    /* On the coordinator, in any thread: this attempt could not be written, and the one before has
     * failed too. `newest` is the newest committed snapshot, or 0. May be NULL. */
    void (*keeps_failing)(void *context, uint64_t attempt, uint64_t newest);
} cairn_capturer;

/* `capturer` is kept, and is used until cairn_finalize returns. Such snapshots restore only on the
 * same number of ranks, and their parts have mode 0600. */
CAIRN_MUST_CHECK cairn_status cairn_protect_captured(cairn_process *process, const char *name,
                                                     const cairn_capturer *capturer, void *context);

/* For the functions of a capturer that run in the job's thread: whether the job is known to stop
 * once a snapshot is committed. */
bool cairn_captured_is_last(const cairn_process *process);
/* For the same functions: the newest committed snapshot, or 0. */
uint64_t cairn_captured_newest(const cairn_process *process);

/* Whether an attempt is under way or about to begin, which this rank has not recorded. The caller
 * holds the gate. */
bool cairn_captured_is_awaited(const cairn_process *process);

/* For rank 0, which holds the gate: makes the next periodic snapshot due now, if there are any.
 * Returns false if an attempt is under way. */
bool cairn_captured_advance(cairn_process *process);

/* The source that `load` got is not needed any more. A new launch reports only now that it has
 * restarted. */
void cairn_captured_unload(cairn_process *process);

#endif
