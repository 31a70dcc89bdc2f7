/* Rebuilds a replica of a table from its image and redo log in DIR, while no job runs. */
#ifndef CAIRN_CLIENT_REPLAY_H
#define CAIRN_CLIENT_REPLAY_H

#include "extras/tables/replication/redo/redo.h"

/* Opens the log of a rank for reading. CAIRN_E_BUSY: a job has it open. */
cairn_status cairn_replay_open(redo **log, const char *dir, uint32_t rank, cairn_error *error);

typedef struct cairn_replay {
    void (*lost)(void *context, const tb_loss *loss); /* set by the caller; may be NULL */
    void *context;
    const tb_core *core;
    tb_replica *replica; /* after success the caller closes it */
    uint64_t image_keys; /* of the image alone */
} cairn_replay;

cairn_status cairn_replay_table(cairn_replay *replay, const redo_table *table, uint32_t rank);

/* What a restart would find of one replica. */
typedef struct cairn_replica_summary {
    uint32_t rank;
    bool has_image;
    uint64_t image_slot, image_bytes, image_keys;
    uint64_t records, record_bytes; /* of the log after the image */
    uint64_t keys, digest;          /* of both together */
} cairn_replica_summary;

/* In the order of ranks. The caller frees *list. After a failure it has the replicas before that. */
cairn_status cairn_replay_summaries(const char *dir, const char *table, cairn_replica_summary **list, size_t *count,
                                    cairn_error *error);

#endif
