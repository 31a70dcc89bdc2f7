/* RUNDIR_STOP: a request to the `cairn run` of DIR, perhaps from another host. `cairn run` checks
 * for it when it starts, and then five times a second.
 *
 * It is one line, "cairn-stop 1 KIND by process PID on HOST at TIME", written by rename. KIND is
 *   stop        take a last snapshot and exit; a batch script is not to start the job again
 *   stop-saved  is a "stop" that the run declines and removes if that snapshot fails
 *   yield       take a last snapshot and exit, because another `cairn run` is waiting for DIR
 * An empty file or a directory is a "stop", so `touch DIR/stop` works. A file with other contents
 * is the user's: it is no request, and is not removed.
 *
 * A "stop" stays after the job has stopped, so that a batch script or a requeued job sees it. It is
 * removed when the user starts the job again, and when the job finishes. */
#ifndef CAIRN_RUNDIR_REQUESTS_STOP_REQUEST_H
#define CAIRN_RUNDIR_REQUESTS_STOP_REQUEST_H

#include "foundation/os/path.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>

typedef enum cairn_stop_kind { CAIRN_STOP_NONE, CAIRN_STOP_FOR_GOOD, CAIRN_STOP_YIELD } cairn_stop_kind;

cairn_status cairn_stop_write(const char *dir, cairn_stop_kind kind, cairn_error *error);
/* Writes a "stop-saved", which is read as CAIRN_STOP_FOR_GOOD. */
cairn_status cairn_stop_write_saved(const char *dir, cairn_error *error);
bool cairn_stop_must_save(const char *dir);
/* If there is a request, `by` gets its author: "process 12 on stone", or "somebody". */
cairn_stop_kind cairn_stop_read(const char *dir, char *by, size_t bytes);
/* Withdraws the request. Returns false, with errno set, if there is one and it cannot be removed. */
bool cairn_stop_clear(const char *dir);

/* Whether an absolute path has the name of a request to stop, of one for a snapshot, or of a file
 * that goes with them. If so, `dir` is the directory that would be their DIR. */
bool cairn_request_dir_of(const char *path, char dir[CAIRN_PATH_BYTES]);

#endif
