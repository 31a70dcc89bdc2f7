/* Tells the moments at which a job script should be saved, and waits then (image/pause.h). A wrong
 * guess only costs a snapshot, and a missed one the work since the last snapshot. */
#include "transparent/image/agent/pause.h"

#include "foundation/base/array.h"
#include "foundation/os/rank/container_runtime.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/shield.h"

#include <string.h>

#define NAP_NS     10000000
#define LASTING_MS 1000 /* the owner finds no obstacle that is gone sooner */

/* A program on a GPU opens many devices, and is an obstacle from the first one on. */
static _Atomic pid_t opener;

static bool is_offered(uint32_t occasion)
{
    const cairn_tree_control *const control = cairn_self.control;

    return control != NULL && (control->pauses.offered & occasion) != 0;
}

/* The tree cannot be stopped before the agent has started, in a deferral, or while a child of vfork
 * keeps its parent waiting. */
static bool can_wait(void)
{
    return cairn_shown_process.entry != 0 && cairn_this_thread.deferrals == 0 && cairn_agent_pid() == cairn_self.pid;
}

static void wait_for_snapshot(void)
{
    if (!can_wait()) {
        return;
    }
    cairn_pauses *const pauses = &cairn_self.control->pauses;

    cairn_agent_defer();
    const uint32_t restores = cairn_self.restores;
    const uint32_t turn = ++pauses->asked;
    cairn_agent_allow();
    while (restores == cairn_self.restores && (int32_t)(pauses->served - turn) < 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_ppoll, NULL, 0, &(struct timespec){.tv_nsec = NAP_NS});
    }
}

static bool is_device(const char *path)
{
    static const char *const harmless[] = {"null", "zero", "full", "random", "urandom",   "tty",     "ptmx",
                                           "std",  "fd/",  "shm",  "mqueue", "hugepages", "pts/ptmx"};
    const size_t start = strlen("/dev/");

    if (strncmp(path, "/dev/", start) != 0) {
        return false;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(harmless); i++) {
        if (strncmp(path + start, harmless[i], strlen(harmless[i])) == 0) {
            return false;
        }
    }
    return CAIRN_SYSTEM_CALL(SYS_faccessat, AT_FDCWD, path, R_OK) == 0;
}

void cairn_pause_before_obstacle(void)
{
    if (is_offered(CAIRN_PAUSE_BEFORE_OBSTACLE)) {
        wait_for_snapshot();
    }
}

void cairn_pause_before_open(const char *path)
{
    if (is_offered(CAIRN_PAUSE_BEFORE_OBSTACLE) && opener != cairn_self.pid && is_device(path)) {
        opener = cairn_self.pid;
        wait_for_snapshot();
    }
}

void cairn_pause_before_exec(const char *path, bool searches)
{
    if (is_offered(CAIRN_PAUSE_BEFORE_OBSTACLE) && can_wait() && cairn_is_readable(path, 1) &&
        cairn_is_static(path, searches)) {
        wait_for_snapshot();
    }
}

void cairn_pause_at_start(void)
{
    if (is_offered(CAIRN_PAUSE_BEFORE_OBSTACLE) && cairn_is_container_runtime(program_invocation_short_name)) {
        wait_for_snapshot();
    }
}

static int64_t now_ms(void)
{
    struct timespec now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return (now.tv_sec * 1000) + (now.tv_nsec / 1000000);
}

int64_t cairn_pause_before_child_ends(void)
{
    return cairn_agent_script_dir() != NULL ? now_ms() : 0;
}

void cairn_pause_after_child(int64_t began)
{
    if (is_offered(CAIRN_PAUSE_AFTER_CHILD) && now_ms() - began >= LASTING_MS) {
        wait_for_snapshot();
    }
}
