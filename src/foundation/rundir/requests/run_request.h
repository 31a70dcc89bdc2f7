/* What `cairn run` requests from the ranks of a launch, through a file.
 *
 * RUNDIR_REQUEST holds one line of CAIRN_RUN_REQUEST_BYTES, padded with spaces and ended by a
 * newline:
 *   cairn-wish 1 launch L snapshots N stop S from K [states 1]
 * It exists before the ranks do, and is overwritten in place: other hosts see a new name in a
 * directory late. N counts the snapshots that were requested in launch L; S is 1 when the job is to
 * take a last one and stop. S is 2 if it must not stop without that, which only companions are
 * told. A return to 0 withdraws the stop. The rank that coordinates snapshots reads the line. K, of
 * 16 hex digits, counts the requests for stacks (stacks_request.h); programs linked with earlier
 * versions take it for the id of another host, and refuse any new word. "states" asks the ranks in
 * a deadlock to write their state before the job is ended (rank/snapshot/deadlocked.c). The file is
 * opened anew each time, since a network file system shows changes only then. */
#ifndef CAIRN_RUNDIR_REQUESTS_RUN_REQUEST_H
#define CAIRN_RUNDIR_REQUESTS_RUN_REQUEST_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_RUN_REQUEST_BYTES 96

typedef struct cairn_run_request {
    uint32_t launch;
    uint32_t snapshots, stacks;
    bool stop, stop_must_save;
    bool states;
} cairn_run_request;

cairn_status cairn_run_request_write(const char *dir, const cairn_run_request *request, cairn_error *error);
/* CAIRN_E_NOT_FOUND: there is no complete line of this launch. */
cairn_status cairn_run_request_read(const char *dir, uint32_t launch, cairn_run_request *request);

/* Marks this process as one that uses Cairn: /proc/PID/maps then shows CAIRN_RUN_MARK. So `cairn run`
 * can tell a rank that has not joined yet from a program that never will. */
void cairn_run_request_announce(void);
#define CAIRN_RUN_MARK "uses-cairn"

#endif
