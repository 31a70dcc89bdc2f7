/* A job, as its directory describes it. The server has the job of DIR itself, and those that a
 * server has started in DIR/jobs. All of this blocks, so it belongs on a worker. */
#ifndef CAIRN_SERVE_JOBS_JOB_H
#define CAIRN_SERVE_JOBS_JOB_H

#include "command/client/run_steps.h"
#include "extras/serve/http/conditional.h"
#include "extras/serve/http/content.h"
#include "extras/serve/http/response.h"
#include "foundation/base/format.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

/* The id of a started job is the time of its start in microseconds, as 16 hexadecimal digits. */
#define SERVE_JOB_ID_BYTES 17
/* The version of the server's own files in the job's directory (rundir/paths.def). */
#define SERVE_JOB_FORMAT ((cairn_directory_format){"job", 1})

typedef enum serve_job_state {
    SERVE_STARTING,
    SERVE_RUNNING, /* all ranks are past cairn_init */
    SERVE_FINISHED,
    SERVE_STOPPED, /* on request, after a last snapshot */
    SERVE_FAILED,
    SERVE_NEWER, /* a newer Cairn wrote its files; only in lists */
} serve_job_state;

extern const char *const serve_job_state_names[];

typedef struct serve_job {
    const char *id, *dir;
    cairn_run_record *record; /* NULL: it has not been launched yet */
    bool active;              /* see serve_job_is_active */

    /* The rest is missing in a brief job. */
    cairn_run_status status; /* what `cairn status` shows */
    serve_job_state state;   /* the same, but it also covers the server's attempts to start the job */
    bool exiting;            /* it runs, but a rank is on its way out */
    int launch_exit;         /* of the command that a server started last; -1: not known */
    uint64_t done, total;    /* the progress; total 0: not reported */
} serve_job;

/* Fills in all but `id`. Free the job in any case. */
cairn_status serve_job_read(serve_job *job, const char *dir, cairn_error *error);
void serve_job_free(serve_job *job);
/* These return a job that the request owns, or NULL. "current" is the id of the job of DIR too. */
const serve_job *serve_job_find(serve_request *r, const char *id);
const serve_job *serve_requested_job(serve_request *r); /* by the path's {job} */
/* The same without reading its events and snapshots. */
const serve_job *serve_requested_brief_job(serve_request *r);
/* The same with a check of its newest snapshot, which may open a file for each rank. */
const serve_job *serve_requested_checked_job(serve_request *r);
/* Only a job in DIR/jobs. `noun` is what the client takes it for. */
const serve_job *serve_job_find_started(serve_request *r, const char *id, const char *noun);

/* These return their buffer. The empty id stands for DIR/jobs itself. */
const char *serve_job_dir(char dir[CAIRN_PATH_BYTES], const serve_server *server, const char *id);
const char *serve_job_file(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry);
/* One of the files of a launch by a server: in RUNDIR_SERVE_RESUME if that exists, else in `dir`. */
const char *serve_job_launch_file(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry);
bool serve_job_has(const char *dir, cairn_rundir_entry entry);
/* Whether `cairn run` holds the directory, or is about to. */
bool serve_job_is_active(const char *dir);

typedef enum serve_outcome {
    SERVE_OPERATION_IN_PROGRESS,
    SERVE_OPERATION_SUCCEEDED,
    SERVE_OPERATION_FAILED
} serve_outcome;

/* Responds with the path's {operation}. Consumes `members`, an object that is added to it. */
void serve_respond_operation(serve_request *r, json_t *members, serve_outcome outcome);
/* Makes the job take a last snapshot and stop, and responds with that operation. */
void serve_job_respond_stop(serve_request *r, const serve_job *job);
/* Logs an error, since clients are not to see the server's paths, and fails with a summary. */
bool serve_fail_on_files(serve_request *r, const cairn_error *error);
/* Removes the server's directories from the paths in a text, and returns it. */
char *serve_hide_paths(const serve_server *server, char *text);

#endif
