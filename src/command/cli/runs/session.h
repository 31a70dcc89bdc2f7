/* The login, terminal, container or start of a batch job in which this process runs. It has begun
 * with the oldest ancestor that is in the same session of the kernel, and in the same batch job. */
#ifndef CAIRN_CLI_RUNS_SESSION_H
#define CAIRN_CLI_RUNS_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct runs_session {
    uint64_t id;       /* at most INT64_MAX */
    bool has_script;   /* that ancestor runs the batch system's copy of the job's script */
    char *environment; /* with which it has begun, or NULL; the caller frees it */
    size_t bytes;
} runs_session;

runs_session runs_session_find(void);
/* Whether the session has begun with this "NAME=VALUE". It is true if that is unknown. */
bool runs_session_has_inherited(const runs_session *session, const char *variable);

#endif
