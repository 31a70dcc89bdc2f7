/* The snapshot that --from or --from-finished names, and what follows from it for the run. Nothing
 * here changes a directory. */
#ifndef CAIRN_SUPERVISOR_RESTART_ORIGIN_H
#define CAIRN_SUPERVISOR_RESTART_ORIGIN_H

#include "command/supervisor/record.h"

typedef struct cairn_source {
    char dir[CAIRN_PATH_BYTES]; /* absolute */
    uint64_t snapshot;          /* 0: the newest */
} cairn_source;

/* Parses the value of --from PATH. */
cairn_source cairn_source_of(const char *text);
bool cairn_is_same_directory(const char *a, const char *b);

/* All zeros if there is no such snapshot, or if it cannot be read. */
typedef struct cairn_origin {
    uint32_t ranks;
    bool was_allocated; /* its run was in a Slurm allocation */
    bool undo_files;
} cairn_origin;

/* Whether the command repeats the one that began the unfinished run of this record. */
bool cairn_origin_is_repeated(const cairn_run_options *options, const cairn_run_record *record);
/* The defaults for a command with one of these options. If the command repeats the one that began
 * the unfinished run in DIR, they are those of that run. It needs no lock. */
cairn_origin cairn_origin_of(const cairn_run_options *options);
/* Before a new run begins with the snapshot: refuses if that would destroy the output of its source,
 * and warns if it might. *own is set to the snapshot's number if it is one of DIR, and else to 0. */
cairn_status cairn_origin_check(const cairn_run *run, uint64_t *own, cairn_error *error);

#endif
