/* Whether the lease of os/lock.h decides who holds DIR. That rests on one promise of the file system:
 * a name can be renamed only once, whatever the hosts have cached. */
#include "command/probe/probe.h"

#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/lock.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define RACES 4

/* ---------------------------------------------------------------- rename */

static int sum(probe *p, int own)
{
    json_t *const all = probe_exchange(p, json_integer(own));
    int total = 0;

    for (size_t i = 0; i < json_array_size(all); i++) {
        total += (int)json_integer_value(json_array_get(all, i));
    }
    json_decref(all);
    return total;
}

/* All hosts have a name in their caches, and then rename it twice. Returns how often that worked. */
static int race(probe *p, int round)
{
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    int wins = 0;

    (void)cairn_path_format(from, NULL, "%s/race-%d", p->dir, round);
    int fd = p->self == 0 ? open(from, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;

    cairn_close(&fd);
    (void)probe_agree(p, true);
    cairn_fs_refresh(AT_FDCWD, p->dir);
    (void)probe_agree(p, access(from, F_OK) == 0);
    for (int attempt = 0; attempt < 2; attempt++) {
        (void)cairn_path_format(to, NULL, "%s-%d-%d", from, p->self, attempt);
        wins += rename(from, to) == 0;
    }
    return sum(p, wins);
}

static bool renames_once(probe *p)
{
    for (int round = 0; round < RACES; round++) {
        if (race(p, round) > 1) {
            SITE_ADD_IMPOSSIBLE(p->results, "lock", "choose a DIR on a file system with atomic rename",
                                "one file could be renamed twice, so two runs could use one DIR at once and damage it");
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the lease */

static bool is_held(cairn_status status)
{
    return status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN;
}

/* Returns NULL after reporting why. */
static cairn_lock *take_free_lock(probe *p, const char *path, const char *which)
{
    const double deadline = cairn_monotonic() + p->timeout;
    cairn_lock *lock = NULL;
    cairn_error error;
    cairn_status status;

    while (is_held(status = cairn_lock_take(&lock, path, CAIRN_LOCK_DIR_TIMEOUT, &error)) &&
           cairn_monotonic() < deadline) {
        cairn_sleep(PROBE_RETRY_SECONDS);
    }
    if (is_held(status)) {
        SITE_ADD_WEAKER(p->results, "lock",
                        "mount DIR's file system with shorter caches, or pause between two runs in one DIR",
                        "a %s lock still appears to be held after %.0f s", which, p->timeout);
    } else if (status != CAIRN_OK) {
        SITE_ADD_IMPOSSIBLE(p->results, "lock", "choose another DIR", "a %s lock cannot be taken: %s", which,
                            error.text);
    }
    return status == CAIRN_OK ? lock : NULL;
}

static bool is_excluded(probe *p, const char *path)
{
    cairn_lock *lock = NULL;
    cairn_error error;
    const cairn_status status = cairn_lock_take(&lock, path, CAIRN_LOCK_DIR_TIMEOUT, &error);

    if (status == CAIRN_OK) {
        SITE_ADD_IMPOSSIBLE(p->results, "lock", "choose another DIR",
                            "a lock that was held could be taken too, so two runs could damage one DIR");
        cairn_lock_release(lock);
    } else if (!is_held(status)) {
        SITE_ADD_IMPOSSIBLE(p->results, "lock", "choose another DIR", "the lock cannot be tested: %s", error.text);
    }
    return is_held(status);
}

/* The first host holds the lease while the others try it. Then the last one takes it. */
static bool passes_lease(probe *p)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_join(path, p->dir, "exclusive");
    cairn_lock *lock = p->self == 0 ? take_free_lock(p, path, "new") : NULL;
    const bool excludes = probe_agree(p, p->self != 0 || lock != NULL) &&
                          probe_agree(p, (p->self == 0 && p->count > 1) || is_excluded(p, path));

    cairn_lock_release(lock);
    if (!probe_agree(p, excludes)) {
        return false;
    }
    lock = p->self == p->count - 1 ? take_free_lock(p, path, "released") : NULL;
    const bool is_passed_on = p->self != p->count - 1 || lock != NULL;

    cairn_lock_release(lock);
    return probe_agree(p, is_passed_on);
}

void probe_lock(probe *p)
{
    probe_step(p, "lock");
    if (renames_once(p) && passes_lease(p)) {
        SITE_ADD_OK(p->results, "lock", "a run's lock on DIR excludes %s, and expires %.0f s after its host dies",
                    p->count > 1 ? "the other hosts" : "a second run", CAIRN_LOCK_DIR_TIMEOUT);
    }
    (void)probe_agree(p, true);
}
