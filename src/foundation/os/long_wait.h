/* Tells the user of a wait for a helper process. Each such wait has a time limit, or follows a
 * SIGKILL, or is reported through this module (docs/internals/helpers.md).
 *
 *     cairn_long_wait wait = {0};
 *     while (!has_ended(pid)) {
 *         cairn_long_wait_tick(&wait, "mpirun", pid, "to exit");
 *     }
 *     cairn_long_wait_end(&wait); */
#ifndef CAIRN_OS_LONG_WAIT_H
#define CAIRN_OS_LONG_WAIT_H

#include <stdbool.h>
#include <sys/types.h>

#define CAIRN_LONG_WAIT_BYTES 256

typedef struct cairn_long_wait {
    bool is_quiet; /* it has a limit, or is often long, so it is shown only by `cairn status` */
    double since;  /* the first tick; 0: there was none */
    bool is_in_file, is_printed;
} cairn_long_wait;

/* Messages go to `fd`, and the file at `path` describes a wait while it lasts. Initially these are
 * standard error and "", which means no file. No thread may be waiting during this call. */
void cairn_long_wait_report_to(int fd, const char *path);

/* Call it about once a second or more often. After 2 s it writes the file, unless another wait is
 * using that. After 30 s it prints one message. */
void cairn_long_wait_tick(cairn_long_wait *wait, const char *program, pid_t pid, const char *purpose);
/* The next tick begins a new wait. */
void cairn_long_wait_end(cairn_long_wait *wait);

#endif
