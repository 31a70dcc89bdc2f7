/* What an optional part adds to the cairn command. The core calls it only through these tables,
 * which CMake writes from the parts that are built. */
#ifndef CAIRN_COMMAND_SUPERVISOR_MODULES_H
#define CAIRN_COMMAND_SUPERVISOR_MODULES_H

#include "foundation/usage/usage.h"

#include <sys/types.h>

typedef struct cairn_subcommand {
    const cairn_usage *usage;          /* without rows if the command is a job, which has its own */
    int (*run)(int argc, char **argv); /* argv[0] is its name; returns the exit status */
} cairn_subcommand;

/* The functions may be NULL. */
typedef struct cairn_command_module {
    cairn_subcommand commands[2];
    /* The supervisor calls this now and then while the job in `dir` runs. It must not block, and may
     * start a child, which the supervisor waits for. *child is 0 before. */
    void (*maintain)(const char *dir, pid_t *child);
    /* Writes a page that shows a deadlock (JSON) in the trace of a run. */
    cairn_status (*draw_deadlock)(const char *dir, const char *run, const char *deadlock, const char *path,
                                  cairn_error *error);
} cairn_command_module;

extern const cairn_command_module *const cairn_command_modules[]; /* ends with NULL */
/* Pairs of a command that was left out and what its build needs. It ends with NULL. */
extern const char *const cairn_left_out_commands[];

#endif
