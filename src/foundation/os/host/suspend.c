#include "foundation/os/host/suspend.h"

#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define ROUNDS_MAX 10

static bool has_name(pid_t pid, const char *name)
{
    char path[CAIRN_PATH_BYTES];
    char own[32];

    return cairn_file_read_line(cairn_proc_path(path, pid, "comm"), own, sizeof own) && strcmp(own, name) == 0;
}

/* A process may fork until its signal arrives, so the rounds go on until two find the same. */
void cairn_suspend_below(pid_t pid, const char *spared)
{
    pid_t *before = NULL;
    size_t count_before = 0;
    bool is_same = false;

    for (int round = 0; round < ROUNDS_MAX && !is_same; round++) {
        size_t count = 0;
        pid_t *const pids = cairn_descendants(pid, &count);

        is_same = count == count_before && (count == 0 || memcmp(pids, before, count * sizeof *pids) == 0);
        for (size_t i = 0; i < count && !is_same; i++) {
            if (spared == NULL || !has_name(pids[i], spared)) {
                (void)kill(pids[i], SIGSTOP);
            }
        }
        free(before);
        before = pids;
        count_before = count;
    }
    free(before);
}

void cairn_continue_below(pid_t pid)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(pid, &count);

    while (count > 0) {
        (void)kill(pids[--count], SIGCONT);
    }
    free(pids);
}
