/* Makes sure before an undo that no process of an earlier launch can still change files. If a
 * segment has not been marked as ended, its rank was killed or taken for dead. Its program may be
 * alive, and a call that its journal has allowed may be running.
 *
 * A segment has a PROCESS entry for each process that has changed files. If those ran in this PID
 * namespace, they are killed. Others are out of reach. But the undo has made a fence, a file for
 * which each journal looks at least every JN_FENCE_SECONDS before it allows a call. So the undo
 * waits a little longer than that. */
#include "foundation/os/long_wait.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <signal.h>
#include <unistd.h>

#define KILL_TIMEOUT 30.0 /* seconds; a killed process may be waiting for a file server */

/* Returns false if the killed process has not ended by the deadline. */
static bool await_end(const cairn_pid_handle *handle, int64_t pid, double deadline)
{
    cairn_long_wait wait = {0};
    bool has_ended = cairn_pid_has_ended(handle);

    while (!has_ended && cairn_monotonic() < deadline) {
        cairn_long_wait_in_resume(&wait, "process %d to end, which may still change the program's files", (int)pid);
        cairn_sleep(0.001);
        has_ended = cairn_pid_has_ended(handle);
    }
    cairn_long_wait_end(&wait);
    return has_ended;
}

/* A PROCESS entry has the process's id as its `offset`, and its start time as its `length`. That
 * time tells it from a later process with the same id. */
static cairn_status kill_writer(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                cairn_error *error)
{
    const int64_t pid = (int64_t)entry->offset;
    const double deadline = cairn_monotonic() + KILL_TIMEOUT;
    cairn_pid_handle handle;
    cairn_proc_stat about;

    (void)context, (void)payload, (void)log_offset;
    if (entry->kind != JN_PROCESS) {
        return CAIRN_OK;
    }
    const bool may_be_killed = pid > 1 && pid <= INT32_MAX && pid != getpid();

    if (!may_be_killed || !cairn_pid_open(&handle, pid)) {
        return CAIRN_OK;
    }
    const bool is_writer = cairn_proc_read_stat(pid, pid, &about) == CAIRN_OK && about.started == entry->length;
    const bool survives = is_writer && cairn_pid_signal(&handle, SIGKILL) && !await_end(&handle, pid, deadline);

    cairn_pid_close(&handle);
    if (survives) {
        return cairn_fail(error, CAIRN_E_TIMEOUT, "process %d may still change the program's files, and does not end",
                          (int)pid);
    }
    return CAIRN_OK;
}

cairn_status jn_stop_writers(const jn_sources *sources, uint64_t boot, cairn_error *error)
{
    const uint64_t here = cairn_place(); /* stands for this host and PID namespace */
    char path[CAIRN_PATH_BYTES];
    bool must_wait = false;

    for (size_t i = 0; i < sources->count; i++) {
        /* Only a source that was left open, and that is still to be undone, can have writers. */
        if (sources->items[i].is_ended || sources->uses[i] != JN_USE_ALL) {
            continue;
        }
        /* If this host has written the source, it is synced now. The undo must not rest on entries
         * that may yet be lost. */
        if (sources->headers[i].boot == boot) {
            (void)jn_sync_path(jn_path(path, jn_source_directory(sources, i), sources->origins[i].name));
        }
        must_wait |= sources->headers[i].pid_space != here;
        if (sources->headers[i].pid_space == here &&
            jn_read_source(sources, i, kill_writer, NULL, error) == CAIRN_E_TIMEOUT) {
            return CAIRN_E_TIMEOUT;
        }
    }
    for (const double end = cairn_monotonic() + (1.25 * JN_FENCE_SECONDS); must_wait && cairn_monotonic() < end;) {
        cairn_sleep(end - cairn_monotonic());
    }
    return CAIRN_OK;
}
