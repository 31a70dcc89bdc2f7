/* The resources of jobs. They are read from the jobs' directories, so they outlive the jobs. */
#ifndef CAIRN_SERVE_JOBS_HANDLERS_H
#define CAIRN_SERVE_JOBS_HANDLERS_H

#include "extras/serve/http/request.h"

serve_handler serve_jobs_get, serve_job_get, serve_job_delete, serve_summary_get, serve_processes_get; /* jobs.c */
serve_handler serve_output_get;                                                                        /* output.c */
serve_handler serve_timeline_get;                                                                      /* timeline.c */
serve_handler serve_programs_get, serve_jobs_post, serve_job_post;                                     /* start.c */
serve_handler serve_snapshots_get, serve_snapshots_post, serve_snapshot_get, serve_snapshot_delete;    /* snapshots.c */
serve_handler serve_operation_get; /* operations.c */
serve_handler serve_trace_get;     /* trace.c */

/* Responds with the operation "snapshot-ID". */
void serve_snapshot_operation(serve_request *r, const char *id);

#endif
