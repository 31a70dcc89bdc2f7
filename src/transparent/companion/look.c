/* Ranks that wait for each other add up their pauses, so looks are rare: they come at doubling ages
 * of the program, and when its executables or special descriptors have changed or a process is
 * suspended, which shows without a pause. */
#include "transparent/companion/look.h"

#include "foundation/base/checksum.h"
#include "foundation/base/text.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/part.h"

#include <math.h>
#include <stdlib.h>
#include <unistd.h>

#define GAP_SECONDS     2.0
#define GAP_FACTOR      100.0 /* times the duration of a look */
#define CONFIRM_SECONDS 1.0
/* A program may have a socket for a moment, to look up a name for example. */
#define LASTING_FINDINGS   2
#define TEMPORARY_FINDINGS 3

/* Returns 0 for a descriptor of a file or pipe. */
static uint64_t digest_of_link(int directory, const char *name, bool is_descriptor)
{
    char target[CAIRN_PATH_BYTES] = "";
    const ssize_t bytes = readlinkat(directory, name, target, sizeof target - 1);
    const bool is_ordinary =
        target[0] == '/' ? !cairn_starts_with(target, "/dev/") : cairn_starts_with(target, "pipe:");

    return bytes <= 0 || (is_descriptor && is_ordinary) ? 0 : cairn_digest_of(target, (size_t)bytes).low;
}

static uint64_t fingerprint_of(const cairn_tree *tree)
{
    char path[CAIRN_PATH_BYTES];
    size_t count = 0;
    pid_t *pids = cairn_descendants(cairn_tree_keeper(tree), &count);
    uint64_t sum = 0;

    for (size_t i = 0; i < count; i++) {
        sum += digest_of_link(-1, cairn_proc_path(path, pids[i], "exe"), false);
        CAIRN_DIR_EACH(entry, cairn_proc_path(path, pids[i], "fd")) {
            sum += digest_of_link(entry.fd, entry.name, true);
        }
    }
    free(pids);
    return sum;
}

static cairn_status inspect(companion *c, cairn_error *error)
{
    if (part_check_ties(c, 0, error) != CAIRN_OK) {
        return error->status;
    }
    connections_before_stop(c);
    cairn_status status = cairn_tree_stop(c->program.tree, error);

    if (status == CAIRN_OK) {
        cairn_journal_note_stop(c->journal);
        status = program_capture(c, NULL, error);
        cairn_tree_resume(c->program.tree);
    }
    return status;
}

static bool is_inconclusive(cairn_status status)
{
    return status == CAIRN_E_NOMEM || status == CAIRN_E_PEER;
}

cairn_status look_for_obstacle(companion *c, cairn_error *error)
{
    const cairn_status status = inspect(c, error);

    return is_inconclusive(status) ? CAIRN_OK : status;
}

/* An obstacle that has gone with a failed process has not passed: the rollback must know of it. */
static bool has_failed(companion *c)
{
    const program_state state = program_observe(c);

    return state == PROGRAM_KILLED || state == PROGRAM_FAILED || c->program.missed_at > 0;
}

static void look_now(look *l, companion *c)
{
    const double start = cairn_monotonic();
    cairn_error error;
    const cairn_status status = inspect(c, &error);
    const bool is_temporary = status == CAIRN_E_AGAIN || status == CAIRN_E_BUSY;
    const double now = cairn_monotonic();

    l->earliest = now + fmax(GAP_SECONDS, GAP_FACTOR * (now - start));
    l->latest = connections_may_change() ? l->earliest : now + (now - l->began);
    if (is_inconclusive(status) || has_failed(c)) {
        l->latest = l->earliest;
    } else if (status == CAIRN_OK) {
        l->findings = 0;
        l->obstacle.status = CAIRN_OK;
    } else if (++l->findings >= (is_temporary ? TEMPORARY_FINDINGS : LASTING_FINDINGS)) {
        l->obstacle = error;
        l->obstacle.status = status;
        if (obstacles_kind_of(&l->obstacle) == OBSTACLE_IDLE) {
            l->findings = 1; /* a passing obstacle beside it must still be confirmed */
        }
    } else {
        l->earliest = l->latest = now + CONFIRM_SECONDS;
    }
}

bool look_review(look *l, companion *c)
{
    const bool is_suspended = c->program.frozen_samples > 0;
    const bool is_replaced = is_suspended && c->process->recover; /* soon, by program_sample */
    const double now = cairn_monotonic();
    cairn_snapshot_stats stats;

    cairn_snapshot_get_stats(c->process, &stats);
    if (l->began <= 0 || stats.last != l->snapshot) { /* a snapshot is as good as a look */
        const bool may_be_newer = l->began <= 0 || l->findings > 0;

        l->began = l->began > 0 ? l->began : now;
        l->snapshot = stats.last;
        l->findings = 0;
        l->obstacle.status = CAIRN_OK;
        l->earliest = fmax(l->earliest, now + GAP_SECONDS);
        l->latest = may_be_newer ? now : l->latest;
    } else if (c->program.state != PROGRAM_RUNS || c->program.tree == NULL) {
        if (!c->is_ending && !has_failed(c)) {
            l->obstacle.status = CAIRN_OK;
        }
    } else if (now >= l->earliest && !c->is_stopped_for_it && !c->is_ending && !is_replaced) {
        const uint64_t before = l->fingerprint;

        l->fingerprint = fingerprint_of(c->program.tree) + is_suspended;
        l->earliest = now + fmax(GAP_SECONDS, GAP_FACTOR * (cairn_monotonic() - now));
        if (l->fingerprint != before || now >= l->latest || connections_want_look()) {
            look_now(l, c);
        }
    }
    l->earlier_kind = l->kind;
    l->kind = obstacles_kind_of(&l->obstacle);
    return l->kind != l->earlier_kind;
}
