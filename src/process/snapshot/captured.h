/* Captured state: bytes that their owner copies straight into a snapshot's memory, such as the image
 * of a process. Parts store it compressed. A rank has at most one such state. */
#ifndef CAIRN_PROCESS_SNAPSHOT_CAPTURED_H
#define CAIRN_PROCESS_SNAPSHOT_CAPTURED_H

#include <cairn/snapshot.h>

typedef struct cairn_capture cairn_capture;

/* Memory for the state, which is warm if an earlier snapshot has used it. NULL: there is none. */
void *cairn_capture_reserve(cairn_capture *capture, size_t bytes);

/* None of these may call Cairn. They run in the job's thread, unless their comment says otherwise.
 * The runtime does not report a failure of `begin` or `capture`, which abandons the attempt. */
typedef struct cairn_capturer {
    /* The rank records. This comes before any of its states is saved. */
    cairn_status (*begin)(void *context, uint64_t attempt);
    cairn_status (*capture)(void *context, cairn_capture *capture);
    /* All states are saved, or one has failed. It follows every `begin`. */
    void (*end)(void *context);
    /* All ranks have recorded, or the attempt is over. Once after every `end`, in any thread. */
    void (*all_recorded)(void *context);
    /* In the writer's thread, before the rank's part counts, on any level. */
    cairn_status (*sync)(void *context, cairn_error *error);
    /* No snapshot before this one can be restored any more. In the writer's thread. */
    void (*pruned)(void *context, uint64_t oldest_snapshot);
    /* A snapshot is loaded. The bytes stay valid until the rank next records or recovers. */
    void (*load)(void *context, const void *data, size_t bytes);
} cairn_capturer;

/* `capturer` is kept. Such snapshots restore only on the same number of ranks, and their files have
 * mode 0600. */
CAIRN_MUST_CHECK cairn_status cairn_protect_captured(cairn_process *process, const char *name,
                                                     const cairn_capturer *capturer, void *context);

#endif
