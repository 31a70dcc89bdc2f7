/* A copy of a job's store in the server, kept current by a watch. It serves weak reads, and session
 * reads that it is recent enough for, without a message to the job. The first read starts loading
 * it. */
#ifndef CAIRN_SERVE_KV_MIRROR_H
#define CAIRN_SERVE_KV_MIRROR_H

#include "extras/serve/kv/link.h"
#include "extras/tables/replication/common/map.h"

/* Begins as zeros. */
typedef struct serve_mirror {
    serve_call call; /* reads page after page, and then watches; must be first */
    enum { SERVE_MIRROR_EMPTY, SERVE_MIRROR_LOADING, SERVE_MIRROR_WATCHING } state;
    tb_map keys;
    uint64_t revision;                /* all changes up to this one have been applied */
    char last_key[CAIRN_KEY_MAX + 1]; /* of the pages so far */
} serve_mirror;

typedef struct serve_mirrored {
    const cairn_kv *kv; /* NULL: there is no such key. Valid until control returns to the loop. */
    uint64_t revision;
    double age; /* seconds since the job was last known to have a majority */
} serve_mirrored;

/* Returns false if the copy is not loaded yet, or is older than `min_revision`. */
bool serve_mirror_read(serve_mirror *mirror, serve_link *link, double timeout, const char *key, uint64_t min_revision,
                       serve_mirrored *result);

#endif
