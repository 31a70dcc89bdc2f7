/* The copy of a run that `cairn debug` resumes (docs/internals/debugging.md). RUNDIR_DEBUGGED marks
 * its DIR, and that of the step which is debugged. It holds a line:
 *   cairn-debugged 1 rank R from SNAPSHOT since NANOSECONDS */
#ifndef CAIRN_RUNDIR_DEBUGGING_H
#define CAIRN_RUNDIR_DEBUGGING_H

#include "foundation/os/host.h"
#include "foundation/os/path.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

/* The rank in the mark of a script whose step is debugged. That script stays stopped. */
#define CAIRN_DEBUGGING_NO_RANK UINT32_MAX

/* All zeros is any other run. */
typedef struct cairn_debugging {
    bool is_on;
    uint32_t rank;     /* that gdb gets */
    uint64_t from;     /* the snapshot that a step goes back to; 0: its newest */
    uint64_t since_ns; /* the copy may change temporary files that were created after this time */
} cairn_debugging;

cairn_status cairn_debugging_write(const char *dir, cairn_debugging debugging, cairn_error *error);
cairn_debugging cairn_debugging_read(const char *dir);

/* For a file that the supervisor writes on behalf of a launcher: fails if `dir`, a real path, lies
 * in such a copy, and the file does not. */
cairn_status cairn_debugging_check_output(const char *dir, const char *path, cairn_error *error);

/* RUNDIR_DEBUGGEE: the process that waits for gdb, as "cairn-debuggee 1 PID PLACE HOST", a newline,
 * and the program. */
typedef struct cairn_debuggee {
    uint32_t pid;   /* 0: the rank's program had ended before the snapshot */
    uint64_t place; /* cairn_place() */
    char host[CAIRN_HOST_NAME_BYTES];
    char program[CAIRN_PATH_BYTES]; /* the file that has its symbols; "": unknown */
} cairn_debuggee;

cairn_status cairn_debuggee_write(const char *dir, const cairn_debuggee *debuggee, cairn_error *error);
bool cairn_debuggee_read(const char *dir, cairn_debuggee *debuggee);

#endif
