/* A call of a launcher that the user has typed behind `cairn`, as opposed to one in a script. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_TYPED_H
#define CAIRN_SUPERVISOR_TRANSLATION_TYPED_H

#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/step.h"

/* If the job has the form `[env NAME=VALUE...] LAUNCHER ARGS`, returns its words from the launcher
 * on, and otherwise NULL. */
const char *const *cairn_typed_launcher(const char *const *job);
/* Finds the executable of such a job's launcher. Returns false if there is none, or if it is not
 * known to speak a dialect: a site's wrapper may do anything, and so must run as a script. */
bool cairn_typed_find(const char *const *job, char path[CAIRN_PATH_BYTES]);
/* Describes the call as this process would make it. Free the request in any case. */
cairn_status cairn_typed_request(const char *const *job, cairn_step_request *request, cairn_error *error);
/* Appends the files of hosts that the options of the job's launcher name, also behind a wrapper. */
void cairn_typed_host_files(const char *const *job, cairn_strings *paths);
/* Whether the record is that of a run of the kind cairn_launcher_run. */
bool cairn_is_launcher_record(const cairn_run_record *record);

#endif
