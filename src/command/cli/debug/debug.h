/* The parts of `cairn debug` (docs/internals/debugging.md). */
#ifndef CAIRN_CLI_DEBUG_DEBUG_H
#define CAIRN_CLI_DEBUG_DEBUG_H

#include "foundation/os/child.h"
#include "foundation/os/path.h"

#include <stdint.h>

#define DEBUG_NOT_GIVEN UINT32_MAX

typedef struct debug_session {
    uint32_t step; /* of a job script; 0: the run's own ranks are debugged */
    uint32_t rank;
    uint64_t from; /* 0: the newest snapshot */
    bool shares_temporary;
    char **gdb_arguments;
    bool is_in_slurm;

    /* Real paths. */
    char dir[CAIRN_PATH_BYTES], workdir[CAIRN_PATH_BYTES];
    char home[CAIRN_PATH_BYTES]; /* RUNDIR_DEBUGGER_COPY, which holds the next two */
    char copy_dir[CAIRN_PATH_BYTES], copy_workdir[CAIRN_PATH_BYTES];
    char copy_part[CAIRN_PATH_BYTES]; /* copy_dir, or the directory of the step in it */
} debug_session;

/* copy.c: these need the lock in `home`. A signal to the command interrupts the first. */
cairn_status debug_copy_make(debug_session *s, cairn_error *error);
cairn_status debug_copy_remove(const debug_session *s, cairn_error *error);

/* session.c: resumes the copy, runs gdb, and ends the copy's job. Returns the exit status. */
int debug_session_run(const debug_session *s);

#endif
