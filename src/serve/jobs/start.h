/* Jobs that the server starts: `cairn run` on a program of one folder, each job with a folder of its own. */
#ifndef CAIRN_SERVE_START_H
#define CAIRN_SERVE_START_H

#include "os/durable.h"
#include "serve/parts.h"

/* request: {"program": NAME, "arguments": [TEXT ...], "processes": N, "spares": N, "interval":
 * SECONDS, "trace": true, "from": JOB}. id: of the job, which goes on when the server ends. false: refused. */
bool serve_start(serve_request *r, const json_t *request, char id[SERVE_JOB_DIGITS + 1]);

/* The program of this name: one of --programs, which there is, never a path. false: none. Of programs.c. */
bool serve_program_find(const serve_server *server, const char *name, char path[CAIRN_PATH_BYTES]);

/* The job that this POST has started when it came for the first time; false: there is none. */
bool serve_start_known(const serve_request *r, char id[SERVE_JOB_DIGITS + 1]);

/* The same in two steps: a folder for a job, unless too many run; and `cairn run` there, with these
 * options and the program behind them. */
bool serve_start_folder(serve_request *r, char id[SERVE_JOB_DIGITS + 1], char path[CAIRN_PATH_BYTES]);
bool serve_start_run(serve_request *r, char *folder, char *const *options, size_t count);

/* Start `cairn run` in the folder, unless that was done; start it once more, with the same options.
 * Of launch.c. false: refused. */
bool serve_launch(serve_request *r, char *folder, char *const *options, size_t count);
bool serve_launch_again(serve_request *r, char *folder);
/* This POST has done the second when it came for the first time. */
bool serve_launched_again(const serve_request *r, const char *folder);

/* Note in its folder the slot that a job is for, if it is for one; end those that were started for the
 * slot of this request and are in none. other: the job in the other slot, or NULL. Of forgotten.c. */
void serve_start_note(const serve_request *r, const char *folder);
void serve_start_forget(serve_request *r, const char *other);

/* Have the job that will run these arguments in `folder` begin with the newest snapshot of the job
 * that `from` names; NULL: with none. Of begin.c. false: refused. */
bool serve_begin(serve_request *r, const json_t *from, const char *folder, char **arguments, size_t count);

#endif
