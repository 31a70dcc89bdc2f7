/* The child processes of the server. All of this blocks, so it belongs on a worker. */
#ifndef CAIRN_SERVE_JOBS_LAUNCH_H
#define CAIRN_SERVE_JOBS_LAUNCH_H

#include "extras/serve/jobs/job.h"

/* Creates the directory of a new job, unless too many run. A retry with the same Idempotency-Key
 * gets the same one. */
bool serve_launch_prepare(serve_request *r, char id[SERVE_JOB_ID_BYTES], char dir[CAIRN_PATH_BYTES]);
/* Whether an earlier attempt of this request has launched its job. `id` is that job's in any case,
 * if the request has an Idempotency-Key. */
bool serve_launch_was_done(const serve_request *r, char id[SERVE_JOB_ID_BYTES]);
/* Starts `cairn run` in the new directory, unless an earlier attempt has. The job outlives the
 * server. `arguments` are its options and then the program, and end with NULL. A failure removes
 * the directory. */
bool serve_launch(serve_request *r, const char *dir, const char *const *arguments);
/* Removes a new directory, unless its job has been launched. */
void serve_launch_abandon(const char *dir);
/* Returns why this server cannot resume a job that has stopped or failed, or NULL. */
const char *serve_resume_obstacle(serve_request *r, const serve_job *job);
/* Starts such a job once more: with the same `cairn run` if a server has started it, and otherwise
 * with `cairn resume`. */
bool serve_relaunch(serve_request *r, const serve_job *job);

/* Runs a program to its end, without the server's CAIRN_* variables. `program` NULL is `cairn`
 * itself. Returns as cairn_child_wait. */
int serve_run_program(const char *program, const char *const *argv, int output, int errors);
/* Returns an empty file in memory that the request owns, or -1. */
int serve_memory_file(serve_request *r);

#endif
