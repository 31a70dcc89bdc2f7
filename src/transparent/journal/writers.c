/* Ends the earlier writers before an undo. One whose segment has not ended may be alive, and a call
 * that it has allowed may be running. */
#include "foundation/os/long_wait.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <signal.h>
#include <unistd.h>

#define KILL_TIMEOUT 30.0 /* seconds; a killed process may be waiting for a file server */

static cairn_status kill_writer(void *context, const jn_entry *entry, const char *payload, uint64_t pid_space,
                                cairn_error *error)
{
    const int64_t pid = (int64_t)entry->offset;
    const double deadline = cairn_monotonic() + KILL_TIMEOUT;
    cairn_long_wait wait = {0};
    cairn_pid_handle handle;
    cairn_proc_stat about;

    (void)context, (void)payload, (void)pid_space;
    if (entry->kind != JN_PROCESS || pid <= 1 || pid > INT32_MAX || pid == getpid() || !cairn_pid_open(&handle, pid)) {
        return CAIRN_OK;
    }
    bool is_alive = cairn_proc_read_stat(pid, pid, &about) == CAIRN_OK && about.started == entry->length &&
                    cairn_pid_signal(&handle, SIGKILL);

    while (is_alive && (is_alive = !cairn_pid_has_ended(&handle)) && cairn_monotonic() < deadline) {
        cairn_long_wait_in_resume(&wait, "process %d to end, which may still change the program's files", (int)pid);
        cairn_sleep(0.001);
    }
    cairn_long_wait_end(&wait);
    cairn_pid_close(&handle);
    return is_alive ? cairn_fail(error, CAIRN_E_TIMEOUT,
                                 "process %d may still change the program's files, and does not end", (int)pid)
                    : CAIRN_OK;
}

cairn_status jn_stop_writers(const jn_sources *sources, uint64_t boot, cairn_error *error)
{
    const uint64_t here = cairn_place();
    char path[CAIRN_PATH_BYTES];
    bool must_wait = false;

    for (size_t i = 0; i < sources->count; i++) {
        if (sources->items[i].is_ended || sources->uses[i] != JN_USE_ALL) {
            continue;
        }
        if (sources->headers[i].boot == boot) { /* the undo must not rest on entries that may yet be lost */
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
