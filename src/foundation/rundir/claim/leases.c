#include "foundation/rundir/claim/leases.h"

#include "foundation/base/string_list.h"
#include "foundation/os/dir.h"
#include "foundation/os/lock.h"
#include "foundation/os/lock/lease.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RENEWAL_SECONDS 3.0 /* more than a live holder of DIR takes */
#define POLL_SECONDS    0.02

static cairn_strings dirs, locks; /* the real paths of those that are watched */

/* DIR's timeout is the longest, so it is safe for every lock. */
static cairn_status probe(const char *lock)
{
    char holder[CAIRN_LOCK_TEXT_BYTES];

    return cairn_lock_probe(lock, CAIRN_LOCK_DIR_TIMEOUT, holder, sizeof holder);
}

/* Watches the locks in the directories that are `depth` levels below `parent`. */
static void watch_below(const char *parent, unsigned depth) // NOLINT(misc-no-recursion): `depth` bounds it
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, parent) {
        char *const suffix = strrchr(cairn_path_join(path, parent, entry.name), '.');

        if (depth > 0) {
            watch_below(path, depth - 1);
        } else if (suffix != NULL && strcmp(suffix, LEASE_DIRECTORY) == 0) {
            *suffix = '\0';
            if (probe(path) == CAIRN_E_AGAIN) {
                cairn_strings_add(&locks, "%s", path);
            }
        }
    }
}

static void watch_logs(const char *part)
{
    char path[CAIRN_PATH_BYTES];
    char journal[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, part, RUNDIR_CONSENSUS, NULL);
    watch_below(path, 2);
    (void)cairn_rundir_path(path, part, RUNDIR_TABLES, NULL);
    watch_below(path, 1);
    (void)cairn_rundir_path(path, part, RUNDIR_TRANSPARENT, NULL);
    CAIRN_DIR_EACH(run, path) {
        (void)cairn_rundir_of_run(journal, part, run.name, RUNDIR_JOURNAL, NULL);
        watch_below(cairn_path_join(journal, journal, "scratch"), 1);
    }
}

static bool is_watched(const char *dir)
{
    for (size_t i = 0; i < dirs.count; i++) {
        if (strcmp(dirs.items[i], dir) == 0) {
            return true;
        }
    }
    return false;
}

void cairn_leases_watch(const char *dir)
{
    char real[CAIRN_PATH_BYTES];
    char steps[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (realpath(dir, real) == NULL || is_watched(real)) {
        return;
    }
    cairn_strings_add(&dirs, "%s", real);
    (void)cairn_rundir_path(path, real, RUNDIR_LOCK, NULL);
    (void)probe(path);
    watch_logs(real);
    (void)cairn_rundir_path(steps, real, RUNDIR_STEPS, NULL);
    CAIRN_DIR_EACH(step, steps) {
        if (cairn_rundir_has(cairn_path_join(path, steps, step.name), RUNDIR_LEASE)) {
            watch_below(path, 0);
            watch_logs(path);
        }
    }
}

void cairn_leases_explain(const char *dir, const char *holder, double waited)
{
    static bool has_explained;

    if (waited > RENEWAL_SECONDS && !has_explained && !cairn_in_batch_job()) {
        has_explained = true;
        cairn_notify(CAIRN_NOTE, CAIRN_LEASE_WAIT_FORMAT, dir, holder[0] != '\0' ? holder : "another process",
                     CAIRN_LOCK_DIR_TIMEOUT);
    }
}

void cairn_leases_free_expired(const char *dir)
{
    char real[CAIRN_PATH_BYTES];

    if (locks.count == 0 || realpath(dir, real) == NULL) {
        return;
    }
    /* They expire a moment after DIR's, unless that was released instead. */
    const double deadline = cairn_monotonic() + RENEWAL_SECONDS;

    for (size_t i = 0; i < locks.count; i++) {
        while (cairn_path_is_within(locks.items[i], real) &&
               cairn_lock_free_expired(locks.items[i], CAIRN_LOCK_DIR_TIMEOUT) == CAIRN_E_AGAIN &&
               cairn_monotonic() < deadline) {
            cairn_sleep(POLL_SECONDS);
        }
    }
    cairn_strings_free(&locks);
}
