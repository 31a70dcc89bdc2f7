/* For tests of what ends a process: it runs in a child. */
#ifndef CAIRN_TESTS_SUPPORT_BROKEN_H
#define CAIRN_TESTS_SUPPORT_BROKEN_H

#include "foundation/base/invariant.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* True when `act` ends its process with CAIRN_EXIT_BUG, after a line on stderr that has `text` in
 * it. */
__attribute__((unused)) static bool is_broken(void (*act)(void), const char *text)
{
    FILE *said = tmpfile();
    char line[600] = "";
    bool found = false;
    int status = 0;
    pid_t child;

    (void)fflush(NULL);
    child = said == NULL ? -1 : fork();
    if (child == 0) {
        (void)dup2(fileno(said), STDERR_FILENO);
        act();
        _exit(0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child) {
        return false;
    }
    rewind(said);
    while (fgets(line, sizeof line, said) != NULL) {
        found = found || (strstr(line, "cairn: internal error: ") == line && strstr(line, text) != NULL);
    }
    (void)fclose(said);
    return found && WIFEXITED(status) && WEXITSTATUS(status) == CAIRN_EXIT_BUG;
}

#endif
