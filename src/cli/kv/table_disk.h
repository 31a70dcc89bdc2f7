/* A copy of a table, read from its log without a job. */
#ifndef CAIRN_CLI_KV_TABLE_DISK_H
#define CAIRN_CLI_KV_TABLE_DISK_H

#include "replication/redo/redo.h"

typedef struct kv_table_loaded {
    void (*lost)(void *context, const tb_loss *loss); /* both are the caller's, and may be NULL */
    void *context;
    const tb_core *core;
    tb_replica *replica; /* the caller closes it */
    uint64_t image_keys; /* of the image alone */
} kv_table_loaded;

cairn_status kv_table_load(const redo_table *table, uint32_t process, kv_table_loaded *copy);

#endif
