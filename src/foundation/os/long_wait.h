/* Tells the user of a long wait. A wait for a helper process has a time limit, or follows a SIGKILL,
 * or is reported through this module. So is each wait of a resume that can last for more than a few
 * seconds (docs/internals/helpers.md).
 *
 *     cairn_long_wait wait = {0};
 *     while (!has_ended(pid)) {
 *         cairn_long_wait_tick(&wait, "mpirun", pid, "to exit");
 *     }
 *     cairn_long_wait_end(&wait); */
#ifndef CAIRN_OS_LONG_WAIT_H
#define CAIRN_OS_LONG_WAIT_H

#include <cairn/status.h>
#include <stdbool.h>
#include <sys/types.h>

#define CAIRN_LONG_WAIT_BYTES 400
/* The one wait of a resume that comes after the programs have been continued. */
#define CAIRN_LONG_WAIT_FOR_HOOK "the hook's `restore`"

typedef struct cairn_long_wait {
    bool is_quiet;   /* it has a limit, or is often long, so there is no late message about it */
    double since;    /* the first tick; 0: there was none */
    double tried_at; /* when it last tried to write the file */
    bool is_in_file, is_noted, is_printed;
} cairn_long_wait;

/* Messages go to `fd`, and the file at `path` describes a wait while it lasts. Initially these are
 * standard error and "", which means no file. No thread may be waiting during this call. */
void cairn_long_wait_report_to(int fd, const char *path);

/* Call it about once a second or more often. After 2 s it writes the file, unless another wait is
 * using that. After 30 s it prints one message. */
void cairn_long_wait_tick(cairn_long_wait *wait, const char *program, pid_t pid, const char *purpose);
/* The same for a rank that cannot restore its program yet. The format continues "waiting for".
 * There is a note after 2 s, and a warning after 15 s. Only the rank that has the file prints them,
 * since all may wait for the same thing. The file also lets a stop end the launch at once. */
void cairn_long_wait_in_resume(cairn_long_wait *wait, const char *format, ...) CAIRN_PRINTF(2, 3);
/* Sleeps for so long, as a quiet wait of a resume. */
void cairn_long_wait_sleep(double seconds, const char *awaited);
/* The next tick begins a new wait. */
void cairn_long_wait_end(cairn_long_wait *wait);

#endif
