/* Appends output to a regular file exactly once, also if the supervisor is killed or its host loses
 * power at any instant.
 *
 * RUNDIR_BATCH is a redo log. A batch is synced there with its text, the place where it will go and
 * the state that follows it. Only then is it written to the file, which is synced before the next
 * batch. So only the last batch is ever in doubt, and the file itself tells how much of it has
 * arrived. What another process has read of the file comes back with the same bytes. Text that may
 * be another job's (neighbours.h) does not count as arrived. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_BATCH_H
#define CAIRN_SUPERVISOR_OUTPUT_BATCH_H

#include "command/supervisor/output/pieces.h"
#include "foundation/base/pack.h"
#include "foundation/os/path.h"

/* Set the first three members, and leave the rest zero. Close `fd` in the end. */
typedef struct cairn_batch_log {
    char path[CAIRN_PATH_BYTES];
    bool is_private;               /* the file lies in DIR, so nothing else writes to it */
    int fd;                        /* -1 at first; the log stays open between batches */
    uint64_t sequence;             /* of the newest batch; 0: the log does not exist */
    uint64_t body_start, body_end; /* of that batch, in the log */
    uint64_t offset;               /* in the file; its text begins there or later */
    uint64_t text_bytes;
    uint64_t place;  /* where its text begins, once that is known; until then `offset` */
    bool may_double; /* the file has text like the missing one, which may be another job's */
} cairn_batch_log;

/* Records durably that `text` is about to be written to `fd`, at `offset` or later. */
cairn_status cairn_batch_record(cairn_batch_log *log, int fd, uint64_t offset, const cairn_pack *state,
                                const cairn_pack *text, cairn_error *error);

typedef enum cairn_batch_progress {
    CAIRN_BATCH_IN_DOUBT,
    CAIRN_BATCH_WRITTEN,
    CAIRN_BATCH_SYNCED
} cairn_batch_progress;

/* Notes what has become of the batch just recorded, and its place. The first mark must precede the
 * write. Marks matter if the file is moved or emptied later, and if others print the same. */
void cairn_batch_mark(const cairn_batch_log *log, cairn_batch_progress progress, bool is_durable);

/* Appends the newest batch's state to `state`, and what its file lacks to `missing`. The rest of
 * the batch is durable afterwards. Its file is taken to be `fd` if that is a regular one, since the
 * run may have moved. CAIRN_E_NOT_FOUND: there is no batch. */
cairn_status cairn_batch_recover(cairn_batch_log *log, int fd, cairn_piece_list *pieces, cairn_pack *state,
                                 cairn_pack *missing, cairn_error *error);
/* Call it once the state is stored elsewhere. */
void cairn_batch_remove(cairn_batch_log *log);

#endif
