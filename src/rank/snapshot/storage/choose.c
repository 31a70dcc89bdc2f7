/* Chooses the snapshot from which a new launch resumes. Begin at cairn_restore_newest, at the end.
 *
 *   1. Rank 0, the coordinator, compares DIR with the consensus log. The snapshots of this run
 *      that the log has committed are the candidates, and it broadcasts their numbers.
 *   2. All ranks try the newest candidate: each opens its part and verifies the checksums.
 *   3. If any rank fails, all try the next older one. Otherwise all load it (resume.c).
 *
 * A "local" snapshot is one on the nodes' own disks. It is tried first if it is newer than those in
 * DIR.
 *
 * Two rules hold. All ranks choose the same snapshot, because they agree on the result of each try.
 * And saved work is never given up in silence: if DIR has committed snapshots and none is usable,
 * the launch fails instead of starting from the beginning. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "protocols/snapshot/store/aside.h"
#include "rank/coord/keys.h"
#include "rank/membership/transfer_meter.h"
#include "rank/runtime/proxy.h"
#include "rank/snapshot/captured/parts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* What the coordinator has found. It is broadcast as it is. A snapshot number of 0 means none. */
typedef struct candidates {
    uint64_t numbers[256]; /* of the snapshots to try, newest first */
    uint32_t count;
    uint32_t refused;      /* how many snapshots may hold work of this run, but are unusable */
    uint64_t status;       /* the cairn_status of the listing */
    uint64_t newer_format; /* the newest snapshot, if a newer Cairn wrote it */
    uint64_t latest;       /* the largest number that the log has chosen */
    uint64_t local;        /* the newest local snapshot */
    uint64_t local_bytes;  /* the length of its description in the log */
    uint64_t missing;      /* this run's newest committed snapshot, if it is no longer in DIR */
    bool undecided;        /* DIR has an uncommitted one that the supervisor could not judge */
    cairn_run_back back;   /* the snapshots that the run has left by going back, as with --from */
} candidates;

/* ---------------------------------------------------------------- rank 0 lists the candidates */

/* DIR may hold snapshots of earlier runs. The commit record names the run, and so does the log. If
 * neither is there, the snapshot may be this run's unless this is its first launch. */
static bool may_be_of_this_run(const cairn_process *p, const cairn_entry *e)
{
    const chosen_snapshot *chosen = cairn_commit_chosen(p, e->number);

    if (e->commit != NULL) {
        return e->use != CAIRN_USE_OTHER_RUN;
    }
    return chosen != NULL ? !chosen->foreign : p->incarnation > 0;
}

static void pass_over(uint64_t number, const char *what, const char *why)
{
    CAIRN_DEBUG(DEBUG_RESTORE, "snapshot %" PRIu64 " is passed over: %s%s", number, what, why);
}

/* Counts a snapshot that cannot be used. The user is warned only if there is no newer candidate. */
static void refuse(candidates *c, uint64_t number, const char *what, const char *why)
{
    pass_over(number, what, why);
    c->refused++;
    if (c->count == 0) {
        cairn_notify(CAIRN_WARNING, "snapshot %llu not used: %s%s", (unsigned long long)number, what, why);
    }
}

static void add_candidate(candidates *c, uint64_t number)
{
    CAIRN_ASSERT(c->count == 0 || number <= c->numbers[c->count - 1]); /* newest first */
    if (c->count < CAIRN_COUNT_OF(c->numbers)) {
        c->numbers[c->count++] = number;
    }
}

/* A snapshot without a commit record is usually an attempt that the failure has interrupted. It is
 * lost work only if the log has committed it, or if there is no log to ask. */
static void consider_without_record(const cairn_process *p, const cairn_entry *e, const chosen_snapshot *chosen,
                                    candidates *c)
{
    if (chosen != NULL && chosen->lost != NULL) {
        refuse(c, e->number, "its commit record is missing and cannot be rebuilt: ", chosen->lost);
        return;
    }
    if (e->undecided && p->consensus == NULL) {
        refuse(c, e->number, "", "its commit record is missing, and there is no space for a consensus log");
        return;
    }
    pass_over(e->number, "", "it was never committed");
}

/* Makes a snapshot in DIR a candidate, refuses it, or passes it over. A commit record alone is not
 * enough: the log must have chosen that very record (commit.c). */
static void consider(cairn_process *p, const cairn_entry *e, candidates *c)
{
    const chosen_snapshot *chosen = cairn_commit_chosen(p, e->number);

    if (!may_be_of_this_run(p, e)) {
        pass_over(e->number, "", "it is not of this run");
        return;
    }
    if (e->use == CAIRN_USE_YES && p->consensus != NULL && (chosen == NULL || chosen->replaced)) {
        pass_over(e->number, "", "the consensus log has no commit of it");
        c->refused++;
        cairn_notify(CAIRN_WARNING, "snapshot %llu not used: the consensus log has no commit of it",
                     (unsigned long long)e->number);
        return;
    }
    if (e->use == CAIRN_USE_YES) {
        add_candidate(c, e->number);
        return;
    }
    if (e->use == CAIRN_USE_UNCOMMITTED) {
        consider_without_record(p, e, chosen, c);
        return;
    }
    refuse(c, e->number, "", e->why);
    if (e->use == CAIRN_USE_NEWER && c->count == 0 && c->newer_format == 0) {
        c->newer_format = e->number;
    }
}

/* Finds the highest committed number, and notices if this run's newest snapshot has been
 * deleted. */
static void compare_with_log(const cairn_process *p, uint64_t newest_in_dir, candidates *c)
{
    for (size_t i = 0; i < p->checkpoint->chosen_count; i++) {
        const chosen_snapshot *one = &p->checkpoint->chosen[i];

        c->latest = one->number > c->latest ? one->number : c->latest;
        if (!one->foreign && one->number > newest_in_dir && one->number > c->missing &&
            !cairn_run_has_left(&c->back, one->number)) {
            c->missing = one->number;
        }
    }
}

/* Going back to an older snapshot sets the newer ones aside. A kill may have interrupted that, and
 * under a plain mpirun there is no supervisor to complete it. */
static cairn_status settle(cairn_process *p, cairn_run_back *back)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(p->dir, &record, NULL) == CAIRN_OK && strcmp(record->run, p->run) == 0) {
        *back = record->back;
    }
    cairn_run_record_free(record);
    return cairn_store_settle(p->dir, back, &p->error);
}

cairn_status cairn_storage_settle(cairn_process *p, cairn_run_back *back)
{
    const cairn_status status = settle(p, back);

    return status == CAIRN_OK ? cairn_commit_reconcile(p, back->to, &p->error) : status;
}

static void list_candidates(cairn_process *p, candidates *c)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    c->status = (uint64_t)cairn_storage_settle(p, &c->back);
    if (c->status == (uint64_t)CAIRN_OK) {
        c->status = (uint64_t)cairn_store_list(p->dir, p->run, CAIRN_DEPTH_SEALS, &entries, &count, &p->error);
    }
    for (size_t i = 0; i < count; i++) {
        consider(p, &entries[i], c);
        c->undecided = c->undecided || entries[i].undecided;
        newest = newest == 0 && cairn_commit_chosen(p, entries[i].number) != NULL ? entries[i].number : newest;
    }
    cairn_store_list_free(entries, count);
    compare_with_log(p, newest, c);
    CAIRN_DEBUG(DEBUG_RESTORE, "snapshots in DIR: %zu, of which %" PRIu32 " may be used; the last commit is %" PRIu64,
                count, c->count, c->latest);
    if (c->status == (uint64_t)CAIRN_OK && c->missing != 0 && !cairn_proxy.is_never_saved) {
        cairn_notify(CAIRN_WARNING, "snapshot %llu was committed, but is no longer in %s/snapshots",
                     (unsigned long long)c->missing, p->dir);
    }
}

/* ---------------------------------------------------------------- all ranks try them */

/* Fails on a snapshot of a newer format. Resuming from an older one would give up intact work. */
static cairn_status refuse_newer(cairn_process *p, uint64_t number)
{
    return cairn_fail(
        &p->error, CAIRN_E_VERSION,
        "%s: snapshot %llu was written by a newer Cairn: resume with that version, or begin a new run: %s", p->dir,
        (unsigned long long)number, cairn_config_is_set(CONFIG_RUN) ? "--start-over" : "use another directory");
}

/* Tells the user where the job continues. The supervisor has already said why it was restarted. */
static void say_restarted(const cairn_process *p, const opened *o)
{
    char step[48] = "";
    char counts[80] = "";
    char line[RESTARTED_BYTES] = "";

    if (p->self != COORDINATOR) {
        return;
    }
    if (o->summary.step != CL_NO_STEP) {
        (void)snprintf(step, sizeof step, "step %llu, ", (unsigned long long)o->summary.step);
    }
    if (o->summary.count != p->count) {
        (void)snprintf(counts, sizeof counts, " of %u %s on %u", o->summary.count,
                       cairn_plural_of(o->summary.count, "rank", "ranks"), p->count);
    }
    (void)snprintf(line, sizeof line, "restarted from snapshot %llu (%staken %s)%s%s",
                   (unsigned long long)o->summary.number, step, o->summary.committed, counts,
                   o->is_local ? " from node-local storage" : "");
    if (p->checkpoint->captured != NULL) { /* printed later, since the image may yet be refused */
        memcpy(p->checkpoint->captured->restarted, line, sizeof line);
    } else {
        cairn_notify(CAIRN_NOTE, "%s", line);
    }
}

/* Collective. Opens and verifies one snapshot, and keeps it open if all ranks have succeeded.
 * `local` is the log's description of a local snapshot, or NULL for one in DIR. After a failure,
 * *final says that no older snapshot may be tried. */
static cairn_status try_snapshot(cairn_process *p, uint64_t number, const char *local, bool *final)
{
    opened o = {0};

    cairn_transfer_checks(number);
    cairn_status status = local != NULL ? cairn_snapshot_open_local(p, local, &o) : CAIRN_OK;
    cairn_status agreed = local != NULL ? CAIRN_OK : cairn_snapshot_open_together(p, number, false, &o, &status);
    uint64_t worst = (uint64_t)status;

    /* Once the ranks have agreed, another one may end the job before this one names the cause. */
    if (status != CAIRN_OK) {
        pass_over(number, "", p->error.text);
        cairn_notify(CAIRN_WARNING, "snapshot %llu not used: %s", (unsigned long long)number, p->error.text);
    }
    if (agreed == CAIRN_OK) {
        agreed = cairn_link_max(p->link, &worst, p->deadline, "opening a snapshot", &p->error);
    }
    *final = agreed != CAIRN_OK;
    if (agreed == CAIRN_OK && worst == (uint64_t)CAIRN_OK) {
        if (p->self == COORDINATOR) {
            CAIRN_DEBUG(DEBUG_RESTORE,
                        "snapshot %" PRIu64 " is chosen: all ranks can open it (%s, taken %s, ranks: %u)", number,
                        local != NULL ? "on the hosts" : "in DIR", o.summary.committed, o.summary.count);
        }
        CAIRN_ASSERT(p->checkpoint->storage->chosen.part_count == 0); /* no other one is open */
        p->checkpoint->storage->chosen = o;
        return CAIRN_OK;
    }
    cairn_snapshot_close(&o);
    if (agreed != CAIRN_OK) {
        return agreed;
    }
    if (worst == (uint64_t)CAIRN_E_VERSION) {
        *final = true;
        return refuse_newer(p, number);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_fail(&p->error, CAIRN_E_CORRUPT, "snapshot %llu cannot be loaded: another rank has reported why",
                      (unsigned long long)number);
}

/* Collective. Tries the local snapshot, if it is newer than those in DIR. Only the coordinator has
 * its description in `value`, so that is broadcast first. */
static cairn_status try_local(cairn_process *p, const candidates *c, char *value, bool *final)
{
    char *all = p->self == COORDINATOR ? value : calloc(1, (size_t)c->local_bytes + 1);
    cairn_status status = CAIRN_E_NOMEM;

    if (all != NULL) {
        status =
            cairn_link_broadcast(p->link, all, (size_t)c->local_bytes, p->deadline, "the local snapshot", &p->error);
    }
    *final = status != CAIRN_OK;
    if (status == CAIRN_OK) {
        p->checkpoint->level.local = c->local;
        cairn_checkpoint_skip(p, c->local);
        status = (c->count == 0 || c->local > c->numbers[0]) && !cairn_run_has_left(&c->back, c->local)
                     ? try_snapshot(p, c->local, all, final)
                     : CAIRN_E_NOT_FOUND;
    }
    if (all != value) {
        free(all);
    }
    return status;
}

/* Tries the candidates in DIR, newest first. If there are none and none was refused, it returns
 * CAIRN_OK without a snapshot. */
static cairn_status try_in_dir(cairn_process *p, candidates *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        bool final = false;
        const cairn_status status = try_snapshot(p, c->numbers[i], NULL, &final);

        p->checkpoint->newest_shared = status == CAIRN_OK ? c->numbers[i] : 0;
        if (status == CAIRN_OK || final) {
            return status;
        }
        c->refused++;
    }
    if (c->refused > 0) {
        return cairn_fail(&p->error, CAIRN_E_CORRUPT,
                          "%s: no snapshot of %u can be used, so the job was not started; to begin a new run: %s",
                          p->dir, c->refused,
                          cairn_config_is_set(CONFIG_RUN) ? "--start-over" : "move the directory `snapshots` away");
    }
    if (p->self == COORDINATOR) {
        CAIRN_DEBUG(DEBUG_RESTORE, "the job starts from the beginning: it has no committed snapshot");
    }
    return CAIRN_OK;
}

/* Collective. Only the coordinator passes the candidates and the local snapshot's description; the
 * other ranks receive them here. */
static cairn_status choose_among(cairn_process *p, candidates *c, char *value)
{
    bool final = false;
    cairn_status status = cairn_link_broadcast(p->link, c, sizeof *c, p->deadline, "choosing a snapshot", &p->error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (c->status != (uint64_t)CAIRN_OK) {
        if (p->self != COORDINATOR || p->error.text[0] == '\0') {
            (void)cairn_fail(&p->error, (cairn_status)c->status, "%s: the snapshots cannot be listed", p->dir);
        }
        return (cairn_status)c->status;
    }
    if (c->newer_format != 0) {
        return refuse_newer(p, c->newer_format);
    }
    /* New snapshots get numbers above all committed ones, even if an older one is restored. */
    p->checkpoint->before = c->latest > c->local ? c->latest : c->local;
    if (c->latest > cairn_checkpoint_latest(p)) {
        cairn_checkpoint_skip(p, c->latest);
    }
    if (c->local != 0) {
        status = try_local(p, c, value, &final);
        if (status == CAIRN_OK || final) {
            return status;
        }
    }
    return try_in_dir(p, c);
}

/* ---------------------------------------------------------------- choosing and loading */

uint64_t cairn_checkpoint_before(const cairn_process *p)
{
    return p->checkpoint->before;
}

bool cairn_restore_begins(cairn_process *p)
{
    bool first = !p->checkpoint->restored_once;

    p->checkpoint->restored_once = true;
    cairn_layouts_forget(p);
    return first;
}

/* Takes the local snapshot out of the log, because the run continues from before it. Once the files
 * have rolled back, it no longer matches them, and a later launch on its hosts must not choose it.
 * Nor must a recovery in place choose one that the run has gone back from. */
static void forget_local(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t number;

    p->checkpoint->level.local = 0;
    if (p->self == COORDINATOR && cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &number) != 0) {
        cairn_forget_key(p, key);
    }
}

/* Makes the choice, and remembers it: a program may ask what the snapshot holds before it loads it.
 * Only the first call is collective. */
static cairn_status choose(cairn_process *p)
{
    storage *own = p->checkpoint->storage;
    char *value = NULL;

    if (own->candidates != NULL) {
        if (own->choice.status != CAIRN_OK) {
            p->error = own->choice;
        }
        return own->choice.status;
    }
    candidates *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "the list of snapshots");
    }
    own->candidates = c;
    if (p->self == COORDINATOR) {
        list_candidates(p, c);
        value = cairn_local_value(p);
        c->local = cairn_leading_u64(value, 0);
        c->local_bytes = value == NULL ? 0 : strlen(value);
    }
    const cairn_status status = choose_among(p, c, value);

    free(value);
    own->choice = p->error;
    own->choice.status = status;
    return status;
}

void cairn_restore_forget_choice(cairn_process *p)
{
    storage *own = p->checkpoint->storage;

    cairn_snapshot_close(&own->chosen);
    free(own->candidates);
    own->candidates = NULL;
}

cairn_status cairn_layouts_of_newest(cairn_process *p)
{
    const opened *o = &p->checkpoint->storage->chosen;
    const cairn_status status = p->dir[0] != '\0' ? choose(p) : CAIRN_OK;

    cairn_reading_done(p);
    if (status != CAIRN_OK) {
        return status;
    }
    if (o->part_count == 0) {
        return cairn_layouts_note(p, NULL, 0, 0);
    }
    const cairn_part *part = o->parts[0].part;

    return cairn_layouts_note(p, cairn_part_state(part, 0), cairn_part_state_count(part), o->summary.count);
}

/* Starts the timer of snapshots. A spare can replace a rank only from a snapshot with the present
 * number of ranks, so one is due at once if there is none. */
static void schedule_snapshots(cairn_process *p, const cairn_restored *from)
{
    checkpoint *own = p->checkpoint;

    cairn_schedule_begin(p);
    if (!p->recover || own->interval < 0.0 || (from->restored && from->old_count == p->count)) {
        return;
    }
    if (p->self == COORDINATOR) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "a snapshot is due at once: a recovery in place needs one of these ranks");
    }
    own->next_snapshot = own->attempt_began;
}

cairn_status cairn_restore_newest(cairn_process *p, cairn_restored *out)
{
    checkpoint *own = p->checkpoint;
    opened *o = &own->storage->chosen;
    cairn_status status = choose(p);

    if (status != CAIRN_OK) {
        return status;
    }
    const candidates c = *own->storage->candidates;
    const bool any_committed = c.missing != 0 || c.local != 0;

    if (o->part_count > 0) {
        status = cairn_snapshot_load_together(p, o, out);
        if (status == CAIRN_OK) {
            say_restarted(p, o);
        }
    }
    cairn_restore_forget_choice(p);
    cairn_reading_done(p);
    if (status != CAIRN_OK) {
        return status;
    }
    const bool rolls_files_back = own->captured != NULL || own->files != NULL;
    const bool is_local_newer = c.local > (out->restored ? out->number : 0);

    if ((rolls_files_back && is_local_newer) || (p->recover && cairn_run_has_left(&c.back, c.local))) {
        forget_local(p);
    }
    if (out->restored) {
        cairn_set_newest(p, out->number);
    } else if (p->incarnation > 0 && p->self == COORDINATOR && own->regions != NULL &&
               (any_committed || c.undecided || !cairn_config_is_set(CONFIG_RUN))) {
        /* If DIR has no snapshot at all, the supervisor has reported that. */
        cairn_notify(CAIRN_NOTE, "no snapshot %s: starting from the beginning",
                     any_committed ? "is left" : "was committed yet");
    }
    schedule_snapshots(p, out);
    return CAIRN_OK;
}
