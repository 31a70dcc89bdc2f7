/* Starting a program of --programs as a job. It blocks, so it belongs on a worker. */
#ifndef CAIRN_SERVE_JOBS_START_H
#define CAIRN_SERVE_JOBS_START_H

#include "extras/serve/jobs/job.h"

/* `body` is that of POST /v1/jobs. `slot` becomes the job's RUNDIR_JOB_SLOT, unless it is NULL. */
bool serve_start_job(serve_request *r, const json_t *body, const char *slot, char id[SERVE_JOB_ID_BYTES]);

/* 202, with the operation "KIND-JOB". */
void serve_respond_job_operation(serve_request *r, const char *kind, const char *job);

#endif
