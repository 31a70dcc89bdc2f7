#include "command/supervisor/launcher/openmpi/no_sigterm.h"

#include "foundation/os/child.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <stdio.h>
#include <string.h>

bool cairn_no_sigterm_prefix(char prefix[static CAIRN_PATH_BYTES])
{
    const cairn_child env = {.argv = CAIRN_ARGV("env", CAIRN_NO_SIGTERM_OPTION, "true")};
    char program[CAIRN_PATH_BYTES] = "env";

    /* mpirun splits its launch agent at spaces. */
    return (cairn_child_run(&env, false, 0, NULL, NULL) == 0 ||
            (cairn_proc_program(0, program) && strchr(program, ' ') == NULL)) &&
           cairn_path_format(prefix, NULL, "%s " CAIRN_NO_SIGTERM_OPTION, program) == CAIRN_OK;
}

int cairn_no_sigterm_run(char **argv)
{
    static char env[] = "/usr/bin/env";
    cairn_error error;
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    argv[1] = env;
    (void)cairn_exec(env, argv + 1, &error);
    (void)fprintf(stderr, "cairn: %s\n", error.text);
    return CAIRN_EXIT_FAILURE;
}
