/* The descriptions of jobs that have ended, so that a long list need not read them all again. A new
 * launch of such a job replaces its run record, and one by a server first removes its exit status. */
#ifndef CAIRN_SERVE_JOBS_CACHE_H
#define CAIRN_SERVE_JOBS_CACHE_H

#include "extras/tables/replication/common/map.h"

#include <jansson.h>

/* Begins as zeros. */
typedef struct serve_job_cache {
    tb_map jobs;
} serve_job_cache;

typedef struct serve_job_version {
    uint64_t files[2][5]; /* inode, device, size and times */
    bool settled;         /* any later change of the files gives another version */
} serve_job_version;

/* Take it before reading the files. */
serve_job_version serve_job_version_of(const char *dir);
/* Returns a new reference, or NULL if the cache does not have this version. */
json_t *serve_job_cache_get(const serve_job_cache *cache, const char *id, const serve_job_version *version);
void serve_job_cache_put(serve_job_cache *cache, const char *id, const serve_job_version *version, json_t *job);
void serve_job_cache_clear(serve_job_cache *cache);

#endif
