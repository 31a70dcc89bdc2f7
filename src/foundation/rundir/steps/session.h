/* A session is the time from a start or a resume of a script to the end of its supervisor. Between
 * two sessions the hosts may have changed, and their own disks may have been cleaned. */
#ifndef CAIRN_RUNDIR_STEPS_SESSION_H
#define CAIRN_RUNDIR_STEPS_SESSION_H

#include "foundation/os/host.h"

#define CAIRN_SESSION_RUN_BYTES 64

typedef struct cairn_script_session {
    uint64_t id;                       /* random, and not 0 */
    char run[CAIRN_SESSION_RUN_BYTES]; /* the id of the script's run */
    char host[CAIRN_HOST_NAME_BYTES];  /* the script's */
} cairn_script_session;

/* `dir` is the script's DIR. Its supervisor calls the first before any part is launched. */
cairn_status cairn_session_begin(const char *dir, const char *run, cairn_error *error);
cairn_status cairn_session_read(const char *dir, cairn_script_session *session, cairn_error *error);

#endif
