/* The login, terminal, container or start of a batch job in which this process runs. It has begun
 * with the oldest ancestor that is in the same session of the kernel, and in the same batch job. */
#ifndef CAIRN_CLI_RUNS_SESSION_H
#define CAIRN_CLI_RUNS_SESSION_H

#include "foundation/base/string_list.h"

#include <stdbool.h>
#include <stdint.h>

typedef struct runs_session {
    uint64_t id;     /* at most INT64_MAX */
    bool has_script; /* that ancestor runs the batch system's copy of the job's script */
    /* The variables with which it has begun, sorted. It has failed if they are unknown. The caller frees it. */
    cairn_strings environment;
} runs_session;

runs_session runs_session_find(void);
/* Whether the session has begun with this "NAME=VALUE". It is true if that is unknown. */
bool runs_session_has_inherited(const runs_session *session, const char *variable);

#endif
