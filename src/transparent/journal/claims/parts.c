/* Tells a part of a job script how far the other parts have come, and asks them for snapshots. A
 * call that needs a file which another part has claimed must wait until that part has committed a
 * snapshot (core/claims.h). The parts do not talk to each other, so this file reads the other's
 * directory: its newest snapshot, its floor, and whether it has ended.
 *
 * A snapshot is requested as `cairn snapshot` does it, but so seldom that the other part keeps most
 * of its time. If a step's last snapshot took 2 s, the next is requested 18 s after it. A part that
 * reports a lasting obstacle, or whose snapshots keep failing, is marked as unsavable. The waiting
 * call then proceeds with a warning. What is known of a part is called its *standing*. Parts are
 * numbered, and JN_SCRIPT is the script. */
#include "foundation/base/array.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/ties.h"
#include "transparent/journal/claims/sharing.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define PAUSE_FACTOR       9    /* so that snapshots on request take a tenth of a step's time */
#define RETRY_SECONDS      0.5  /* after a request that has brought no snapshot */
#define REPLY_SECONDS      60.0 /* a supervisor that is killed never replies */
#define OWN_SECONDS        10.0 /* before a part asks itself; its snapshot is mostly under way */
#define OBSTRUCTED_SECONDS 3.0  /* an obstacle that lasts so long is not waited for */
#define FAILURES_MAX       3

static const char *dir_of(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint64_t part)
{
    if (part == JN_SCRIPT) {
        return sharing->dir;
    }
    (void)cairn_rundir_numbered(path, sharing->dir, RUNDIR_STEP, part, NULL);
    return path;
}

const char *jn_part_name(char name[static JN_PART_NAME_BYTES], uint32_t part)
{
    (void)snprintf(name, JN_PART_NAME_BYTES, "step %" PRIu32, part);
    return part == JN_SCRIPT ? "the job script" : name;
}

/* Whether the directory has this entry. It bypasses the cache of NFS. */
static bool holds(const char *directory, cairn_rundir_entry entry, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, directory);
    return cairn_rundir_child(path, directory, entry, number, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

bool jn_part_has_ended(const jn_sharing *sharing, uint32_t part)
{
    char path[CAIRN_PATH_BYTES];

    return part != JN_SCRIPT && holds(dir_of(path, sharing, part), RUNDIR_STEP_RESULT, 0);
}

bool jn_part_is_tied(const jn_sharing *sharing, uint32_t part)
{
    char path[CAIRN_PATH_BYTES];

    if (part == JN_SCRIPT) {
        return cairn_ties_find_unfinished(sharing->dir) != 0;
    }
    return cairn_tie_read(dir_of(path, sharing, part)) != 0;
}

bool jn_step_exists(const jn_sharing *sharing, uint64_t step)
{
    char path[CAIRN_PATH_BYTES];

    return access(dir_of(path, sharing, step), F_OK) == 0 || errno != ENOENT;
}

static const char *snapshot_of(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint32_t part,
                               cairn_rundir_entry entry, uint64_t snapshot)
{
    char dir[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir_of(dir, sharing, part), entry, snapshot, NULL);
    return path;
}

uint64_t jn_newest_snapshot(const jn_sharing *sharing, uint32_t part)
{
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    (void)cairn_rundir_path(path, dir_of(dir, sharing, part), RUNDIR_SNAPSHOTS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_SNAPSHOT, &numbers, &count, NULL);
    for (size_t i = 0; i < count && newest == 0; i++) { /* the newest comes first */
        if (holds(snapshot_of(path, sharing, part, RUNDIR_SNAPSHOT, numbers[i]), RUNDIR_COMMIT, 0)) {
            newest = numbers[i];
        }
    }
    free(numbers);
    return newest;
}

/* Adds the part if it is new. Returns NULL without memory. */
static jn_part *find_part(jn_sharing *sharing, uint32_t number)
{
    const uint32_t index = jn_table_get(&sharing->by_number, number, 0);

    if (index != 0) {
        return &sharing->parts[index - 1];
    }
    if (!CAIRN_RESERVE(sharing->parts, sharing->part_capacity, sharing->part_count + 1) ||
        !jn_table_set(&sharing->by_number, number, 0, (uint32_t)sharing->part_count + 1)) {
        return NULL;
    }
    sharing->parts[sharing->part_count] = (jn_part){.number = number};
    return &sharing->parts[sharing->part_count++];
}

static void end_request(jn_part *part)
{
    if (part->reply != NULL) {
        (void)unlink(part->reply);
    }
    free(part->reply);
    part->reply = NULL;
}

static void forget_request(jn_part *part)
{
    end_request(part);
    part->needed_since = part->obstructed_since = 0;
    part->failures = 0;
    part->standing.is_unsavable = false;
}

int jn_read_standing(void *context, uint32_t number, jn_standing *standing)
{
    jn_sharing *sharing = context;
    jn_part *part = find_part(sharing, number);
    char path[CAIRN_PATH_BYTES];

    if (part == NULL) {
        return ENOMEM;
    }
    jn_standing *known = &part->standing;

    /* What was read is used until the claims are listed again. */
    if (!known->has_ended && part->read_in != sharing->round) {
        const uint64_t committed = jn_newest_snapshot(sharing, number);

        if (committed != known->committed) {
            forget_request(part);
        }
        known->committed = committed;
        /* A floor that seems too low only makes this part wait, or raise it again. */
        (void)cairn_provisional_floor(dir_of(path, sharing, number), &known->floor, NULL);
        known->has_ended = jn_part_has_ended(sharing, number);
        known->goes_back_too = jn_part_is_tied(sharing, sharing->claimer.part) && jn_part_is_tied(sharing, number);
        part->read_in = sharing->round;
    }
    *standing = *known;
    return 0;
}

int jn_raise_floor(void *context, uint32_t number, uint64_t snapshot)
{
    jn_sharing *sharing = context;
    jn_part *part = find_part(sharing, number);
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_floor_raise(dir_of(path, sharing, number), snapshot, NULL);

    if (status != CAIRN_OK) {
        if (jn_part_has_ended(sharing, number)) {
            return 0; /* it will not roll back */
        }
        return status == CAIRN_E_FULL ? ENOSPC : EIO;
    }
    if (part != NULL) {
        part->standing.floor = jn_max(part->standing.floor, snapshot);
    }
    return 0;
}

/* Puts the next request off in proportion to the time that the part's last snapshot took, from its
 * cut to its commit. Those times are the file system's. If this host's clock differs, the pause is
 * at worst counted from now. */
static void pause_after_snapshot(const jn_sharing *sharing, jn_part *part, double now)
{
    const uint64_t snapshot = part->standing.committed;
    char path[CAIRN_PATH_BYTES];

    if (snapshot == part->paused_for) {
        return;
    }
    const uint64_t cut = jn_time_of(jn_cut_mark(path, sharing, part->number, snapshot));
    const uint64_t commit = jn_time_of(snapshot_of(path, sharing, part->number, RUNDIR_COMMIT, snapshot));
    /* A script mostly waits, so its snapshots may take more of its time. */
    const uint64_t factor = part->number == JN_SCRIPT ? 1 : PAUSE_FACTOR;
    const uint64_t pause = cut != 0 && commit > cut ? factor * (commit - cut) : 0;
    const uint64_t passed = jn_max(cairn_wall_ns(), commit) - commit;

    part->paused_for = snapshot;
    part->next_request = now + ((double)(pause - jn_min(pause, passed)) / 1e9);
}

/* Whether the part's present launch reports something that keeps it from being saved. */
static bool is_obstructed(const char *dir)
{
    cairn_run_record *record = NULL;
    char text[8] = "";

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->launches > 0) {
        cairn_obstacle_read(dir, record->launches - 1, text, sizeof text);
    }
    cairn_run_record_free(record);
    return text[0] != '\0';
}

/* Looks for the reply to the request under way, and decides whether the part is unsavable. A part
 * that is queued, is being relaunched or has been stopped will take a snapshot later. So only an
 * obstacle of a part that runs, or failed writes, end the waiting. */
static void read_reply(jn_part *part, const char *dir, double now)
{
    cairn_snapshot_reply reply = {0};
    const bool is_read = cairn_snapshot_reply_read(part->reply, &reply);
    const bool is_answered = is_read && reply.result != CAIRN_REPLY_PENDING;

    if (is_answered || now > part->next_request + OBSTRUCTED_SECONDS) {
        const bool has_obstacle = reply.result < CAIRN_REPLY_RELAUNCHED && is_obstructed(dir);

        if (!has_obstacle) {
            part->obstructed_since = 0;
        } else if (part->obstructed_since <= 0) {
            part->obstructed_since = now;
        }
    }
    part->failures += is_answered && reply.result == CAIRN_REPLY_FAILED;
    part->standing.is_unsavable = part->failures >= FAILURES_MAX ||
                                  (part->obstructed_since > 0 && now > part->obstructed_since + OBSTRUCTED_SECONDS);
    if (is_answered || now > part->next_request + REPLY_SECONDS) {
        end_request(part);
        part->next_request = now + RETRY_SECONDS;
    }
}

/* Is called at each try of a claim that waits for this part. It follows the request that is under
 * way, or makes one if that is due. */
void jn_ask_part(void *context, uint32_t number)
{
    jn_sharing *sharing = context;
    jn_part *part = find_part(sharing, number);
    char path[CAIRN_PATH_BYTES];
    char reply[CAIRN_PATH_BYTES];
    const char *dir = dir_of(path, sharing, number);
    const double now = cairn_monotonic();

    if (part == NULL) {
        return;
    }
    part->asked_at = now;
    part->needed_since = part->needed_since > 0 ? part->needed_since : now;
    if (part->reply != NULL) {
        read_reply(part, dir, now);
        return;
    }
    pause_after_snapshot(sharing, part, now);
    const bool awaits_own = number == sharing->claimer.part && now < part->needed_since + OWN_SECONDS;

    if (now < part->next_request || awaits_own) {
        return;
    }
    part->reply = cairn_snapshot_request_make(dir, reply, NULL) == CAIRN_OK ? jn_copy(reply) : NULL;
    part->next_request = now + (part->reply != NULL ? 0 : RETRY_SECONDS);
}

void jn_forget_requests(jn_sharing *sharing, double before)
{
    for (size_t i = 0; i < sharing->part_count; i++) {
        if (sharing->parts[i].asked_at < before) {
            forget_request(&sharing->parts[i]);
        }
    }
}
