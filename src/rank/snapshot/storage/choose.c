/* Coming back in a new launch: which snapshot, and is all of it whole? */
#include "foundation/os/notify.h"
#include "rank/snapshot/captured/parts.h"
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/rundir/config.h"
#include "protocols/snapshot/store/aside.h"
#include "rank/coord/keys.h"
#include "rank/membership/transfer_meter.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

typedef struct candidates {
    uint64_t numbers[256];
    uint32_t count;
    uint32_t refused; /* committed, of this run or nobody knows of which, and not whole */
    uint64_t status;
    uint64_t newer_format; /* the newest one, if a newer Cairn wrote it; 0: none */
    uint64_t latest;       /* the largest number that the log has chosen */
    uint64_t local;        /* number of the newest local one */
    uint64_t local_bytes;  /* of what the log says of it */
    uint64_t missing;      /* this run's newest committed one, if it is no longer in DIR; 0: it is */
    bool undecided;        /* DIR has an uncommitted one that `cairn run` could not judge */
    cairn_run_back back;   /* of run.json */
} candidates;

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

/* A snapshot that is older than a candidate is not worth a message. */
static void refuse(candidates *c, uint64_t number, const char *what, const char *why)
{
    pass_over(number, what, why);
    c->refused++;
    if (c->count == 0) {
        cairn_notify(CAIRN_WARNING, "snapshot %llu not used: %s%s", (unsigned long long)number, what, why);
    }
}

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
    } else if (e->use == CAIRN_USE_YES) {
        if (c->count < sizeof c->numbers / sizeof c->numbers[0]) {
            c->numbers[c->count++] = e->number;
        }
    } else if (e->use != CAIRN_USE_UNCOMMITTED) {
        refuse(c, e->number, "", e->why);
        if (e->use == CAIRN_USE_NEWER && c->count == 0 && c->newer_format == 0) {
            c->newer_format = e->number;
        }
    } else if (chosen != NULL && chosen->lost != NULL) {
        refuse(c, e->number, "its commit record is missing and cannot be rebuilt: ", chosen->lost);
    } else if (e->undecided && p->consensus == NULL) {
        refuse(c, e->number, "", "its commit record is missing, and there is no space for a consensus log");
    } else {
        pass_over(e->number, "", "it was never committed");
    }
}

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

/* A kill may have interrupted going back, and under a plain mpirun nothing else completes it. */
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
    if (c->status == (uint64_t)CAIRN_OK && c->missing != 0) {
        cairn_notify(CAIRN_WARNING, "snapshot %llu was committed, but is no longer in %s/snapshots",
                     (unsigned long long)c->missing, p->dir);
    }
}

/* Resuming from an older snapshot would give up the work that is in this one. */
static cairn_status refuse_newer(cairn_process *p, uint64_t number)
{
    return cairn_fail(
        &p->error, CAIRN_E_VERSION,
        "%s: snapshot %llu was written by a newer Cairn: resume with that version, or begin a new run: %s", p->dir,
        (unsigned long long)number, cairn_config_is_set(CONFIG_RUN) ? "--start-over" : "use another directory");
}

/* `cairn run` has reported the cause. */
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
    if (p->checkpoint->captured != NULL) { /* its owner may yet refuse it */
        memcpy(p->checkpoint->captured->restarted, line, sizeof line);
    } else {
        cairn_notify(CAIRN_NOTE, "%s", line);
    }
}

/* Open one snapshot on all processes: one in DIR, or with what the log says of it a local one.
 * *final: do not try older ones. */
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
        p->checkpoint->storage->chosen = o;
        return CAIRN_OK;
    }
    cairn_snapshot_close(&o);
    if (agreed != CAIRN_OK) {
        return agreed;
    }
    if (worst == (uint64_t)CAIRN_E_VERSION && !*final) {
        *final = true;
        return refuse_newer(p, number);
    }
    if (status == CAIRN_OK && worst != (uint64_t)CAIRN_OK) {
        return cairn_fail(&p->error, *final ? (cairn_status)worst : CAIRN_E_CORRUPT,
                          "snapshot %llu cannot be loaded: another rank has reported why", (unsigned long long)number);
    }
    return status;
}

/* The newest local snapshot, if it is newer than those in DIR and all parts are still there. */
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

/* The coordinator passes the candidates, and the log's value for the local one. */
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
    for (uint32_t i = 0; i < c->count; i++) {
        status = try_snapshot(p, c->numbers[i], NULL, &final);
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

/* Captured state refers to files, which now roll back to before the local snapshot. A later launch
 * on the hosts that still have it must not choose it. Nor must a recovery in place choose one that
 * the run has gone back from. */
static void forget_local(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t number;

    p->checkpoint->level.local = 0;
    if (p->self == COORDINATOR && cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &number) != 0) {
        cairn_forget_key(p, key);
    }
}

/* Collective the first time. Later calls return the same result. */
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
    if (status != CAIRN_OK || o->part_count == 0) {
        return status != CAIRN_OK ? status : cairn_layouts_note(p, NULL, 0, 0);
    }
    const cairn_part *part = o->parts[0].part;

    return cairn_layouts_note(p, cairn_part_state(part, 0), cairn_part_state_count(part), o->summary.count);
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
    if (((own->captured != NULL || own->files != NULL) && c.local > (out->restored ? out->number : 0)) ||
        (p->recover && cairn_run_has_left(&c.back, c.local))) {
        forget_local(p);
    }
    if (out->restored) {
        cairn_set_newest(p, out->number);
    } else if (p->incarnation > 0 && p->self == COORDINATOR && own->regions != NULL &&
               (any_committed || c.undecided || !cairn_config_is_set(CONFIG_RUN))) {
        /* If DIR has no snapshot at all, `cairn run` has reported that. */
        cairn_notify(CAIRN_NOTE, "no snapshot %s: starting from the beginning",
                     any_committed ? "is left" : "was committed yet");
    }
    cairn_schedule_begin(p);
    if (p->recover && own->interval >= 0.0 && !(out->restored && out->old_count == p->count)) {
        /* Without one of as many processes nobody can be replaced. */
        if (p->self == COORDINATOR) {
            CAIRN_DEBUG(DEBUG_SNAPSHOT, "a snapshot is due at once: a recovery in place needs one of these ranks");
        }
        own->next_snapshot = own->attempt_began;
    }
    return CAIRN_OK;
}
