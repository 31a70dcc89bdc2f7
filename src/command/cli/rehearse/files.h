/* What a rehearsed job has done to the user's files, and the way back. `dir` is the rehearsal's. */
#ifndef CAIRN_CLI_REHEARSE_FILES_H
#define CAIRN_CLI_REHEARSE_FILES_H

#include "command/cli/common.h"
#include "foundation/base/checksum.h"

/* A path that the job has changed. */
typedef struct job_file {
    char *path;
    uint32_t mode; /* 0: the job has removed it */
    uint64_t bytes;
    cairn_digest digest;
    bool existed, is_appended;
    bool is_elsewhere; /* on the own disk of another host */
    bool is_judged;
} job_file;

/* They are sorted by path. */
typedef struct job_files {
    job_file *items;
    size_t count, capacity;
} job_files;

/* Describes the changed paths as they are now. Unless `results` is NULL, their contents are stored
 * in that directory. Free the list after a failure too. */
cairn_status job_files_take(const char *dir, const char *results, job_files *files, cairn_error *error);
const char *job_file_stored(char stored[CAIRN_PATH_BYTES], const char *results, const char *path);
job_file *job_files_find(const job_files *files, const char *path);
void job_files_free(job_files *files);
/* Puts all originals back, and then forgets them. After a failure or a kill it can be repeated. */
cairn_status job_files_restore(const char *dir, cairn_error *error);
bool job_files_have_originals(const char *dir);

#endif
