/* DIR/deadlock: how the processes stood in a deadlock, each in a file (snapshot/part/image.h). They write
 * them themselves (process/snapshot/deadlocked.c), before the job is ended, and have bounded time
 * for it. */
#include "rundir/run_request.h"
#include "supervisor/run.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BEGIN_SECONDS 10.0 /* to answer */
#define WRITE_SECONDS 60.0 /* ... and to have written it */
#define NAMED_MOST    8    /* processes whose state is missing */

/* Of an earlier deadlock; or what was not written to its end. */
static void remove_files(const char *folder, bool unfinished_only)
{
    DIR *dir = opendir(folder);
    struct dirent *item;

    while (dir != NULL && (item = readdir(dir)) != NULL) {
        if (strncmp(item->d_name, "process-", 8) == 0 && (!unfinished_only || strstr(item->d_name, ".tmp") != NULL)) {
            (void)unlinkat(dirfd(dir), item->d_name, 0);
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
    (void)rmdir(folder); /* if nothing is left */
}

bool cairn_run_states_ask(cairn_run *run)
{
    char folder[PATH_MAX];
    cairn_error error = {0};

    if (cairn_run_path(run, folder, sizeof folder, "deadlock")) {
        remove_files(folder, false);
    }
    run->request.states = true;
    if (cairn_run_request_write(run->options.dir, &run->request, &error) != CAIRN_OK) {
        cairn_run_say(run, "%s: the processes cannot be asked how they stand", error.text);
        return false;
    }
    return true;
}

bool cairn_run_states_are_due(const cairn_blocked *now, const bool *stuck, uint32_t count, double seconds)
{
    for (uint32_t i = 0; i < count; i++) {
        const bool is_begun = now[i].serial != 0 && now[i].state == BLOCKED_STATE_BEGUN;
        /* What is being written cannot be read for a moment. */
        const bool is_silent = now[i].serial == 0 ? stuck[i] : now[i].state == BLOCKED_STATE_UNASKED;

        if ((is_begun && seconds < WRITE_SECONDS) || (is_silent && seconds < BEGIN_SECONDS)) {
            return true;
        }
    }
    return false;
}

/* NULL: nothing is missing. */
static const char *why_missing(const cairn_blocked *b)
{
    if (b->serial == 0) {
        return "it does not wait";
    }
    switch ((cairn_blocked_state)b->state) {
    case BLOCKED_STATE_UNASKED:
        return "no answer";
    case BLOCKED_STATE_BEGUN:
        return "not written in time";
    case BLOCKED_STATE_FAILED:
        return cairn_status_text((cairn_status)b->why);
    default:
        return NULL;
    }
}

void cairn_run_states_tell(cairn_run *run, const cairn_blocked *last)
{
    char folder[PATH_MAX];
    char missing[600] = "";
    size_t used = 0;
    uint32_t written = 0;
    uint32_t lost = 0;

    if (!cairn_run_path(run, folder, sizeof folder, "deadlock")) {
        return;
    }
    remove_files(folder, true);
    for (uint32_t i = 0; i < run->launch.count; i++) {
        written += last[i].serial != 0 && last[i].state == BLOCKED_STATE_WRITTEN;
    }
    for (uint32_t i = 0; i < run->launch.count; i++) {
        const char *why = last[i].serial == 0 && written == 0 ? NULL : why_missing(&last[i]);

        if (why != NULL && lost++ < NAMED_MOST && used < sizeof missing) {
            used += (size_t)snprintf(missing + used, sizeof missing - used, "%s%u (%s)", lost == 1 ? "" : ", ", i, why);
        }
    }
    if (written > 0) {
        cairn_run_say(run, "%s has their states in the middle of a step, to look into: cairn show %s", folder, folder);
    }
    if (lost > NAMED_MOST) {
        cairn_run_say(run, "the states of %s and %u more processes are not there", missing, lost - NAMED_MOST);
    } else if (lost > 0) {
        cairn_run_say(run, "the state%s of %s %s not there", lost == 1 ? "" : "s", missing, lost == 1 ? "is" : "are");
    }
}
