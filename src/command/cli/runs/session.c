#include "command/cli/runs/session.h"

#include "foundation/base/checksum.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/scheduler/scheduler.h"

#include <stdlib.h>
#include <unistd.h>

static bool is_in_session(pid_t pid, const char *job)
{
    char path[CAIRN_PATH_BYTES];

    if (pid <= 0 || getsid(pid) != getsid(0)) {
        return false;
    }
    return job != NULL ? cairn_proc_has_env(pid, cairn_scheduler_variable_name(SCHEDULER_JOB_ID), job)
                       : access(cairn_proc_path(path, pid, "environ"), R_OK) == 0;
}

/* Every batch system has the job's id in the path of its copy, which an interpreter gets as its
 * first operand. */
static bool runs_script_of(pid_t pid, const char *job)
{
    size_t bytes = 0;
    char *const words = cairn_proc_read(pid, "cmdline", &bytes);

    if (words == NULL) {
        return false;
    }
    size_t at = strlen(words) + 1;

    while (at < bytes && words[at] == '-') {
        at += strlen(words + at) + 1;
    }
    const bool runs = at < bytes && words[at] == '/' && strstr(words + at, job) != NULL;

    free(words);
    return runs;
}

/* The kernel's leader is known also where it is another user's process, or no ancestor any more.
 * One outside this pid namespace has no id here, so the namespace's first process stands for it. */
static uint64_t identify(const char *job)
{
    const pid_t leader = getsid(0) > 0 ? getsid(0) : 1;
    cairn_proc_stat about = {0};

    (void)cairn_proc_read_stat(leader, leader, &about);
    const uint64_t identity[] = {cairn_place(), (uint64_t)leader, about.started,
                                 job != NULL ? cairn_digest_of(job, strlen(job)).low : 0,
                                 cairn_scheduler_number(SCHEDULER_RESTARTS)};

    return cairn_digest_of(identity, sizeof identity).low >> 1;
}

runs_session runs_session_find(void)
{
    const char *const job = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    pid_t first = getpid();

    for (pid_t parent = getppid(); is_in_session(parent, job); parent = cairn_proc_parent(parent)) {
        first = parent;
    }
    runs_session session = {.id = identify(job),
                            .has_script = job != NULL && first != getpid() && runs_script_of(first, job)};

    size_t bytes = 0;
    char *const text = cairn_proc_read(first, "environ", &bytes);

    session.environment.has_failed = text == NULL;
    for (size_t at = 0; text != NULL && at < bytes; at += strlen(text + at) + 1) {
        cairn_strings_add(&session.environment, "%s", text + at);
    }
    cairn_strings_sort(&session.environment);
    free(text);
    return session;
}

bool runs_session_has_inherited(const runs_session *session, const char *variable)
{
    const char *const inherited = cairn_strings_search(&session->environment, variable);

    return session->environment.has_failed || (inherited != NULL && strcmp(inherited, variable) == 0);
}
