/* Coming back in a new launch: which snapshot, and is all of it whole? */
#include "process/snapshot/captured/parts.h"
#include "process/snapshot/checkpoint_parts.h"

#include "base/parse.h"
#include "base/text.h"
#include "os/time.h"
#include "process/coord/keys.h"
#include "rundir/config.h"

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
} candidates;

static bool may_be_of_this_run(const cairn_process *p, const cairn_entry *e)
{
    const chosen_snapshot *chosen = cairn_commit_chosen(p, e->number);

    if (e->commit != NULL) {
        return e->use != CAIRN_USE_OTHER_RUN;
    }
    return chosen != NULL ? !chosen->foreign : p->incarnation > 0;
}

/* A snapshot that is older than a candidate is not worth a message. */
static void refuse(candidates *c, uint64_t number, const char *what, const char *why)
{
    c->refused++;
    if (c->count == 0) {
        fprintf(stderr, "cairn: snapshot %llu not used: %s%s\n", (unsigned long long)number, what, why);
    }
}

static void consider(cairn_process *p, const cairn_entry *e, candidates *c)
{
    const chosen_snapshot *chosen = cairn_commit_chosen(p, e->number);

    if (!may_be_of_this_run(p, e)) {
        return;
    }
    if (e->use == CAIRN_USE_YES && p->consensus != NULL && (chosen == NULL || chosen->replaced)) {
        c->refused++;
        fprintf(stderr, "cairn: snapshot %llu not used: the consensus log has no commit of it\n",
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
    }
}

static void compare_with_log(const cairn_process *p, uint64_t newest_in_dir, candidates *c)
{
    for (size_t i = 0; i < p->checkpoint->chosen_count; i++) {
        const chosen_snapshot *one = &p->checkpoint->chosen[i];

        c->latest = one->number > c->latest ? one->number : c->latest;
        if (!one->foreign && one->number > newest_in_dir && one->number > c->missing) {
            c->missing = one->number;
        }
    }
}

static void list_candidates(cairn_process *p, candidates *c)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    c->status = (uint64_t)cairn_commit_reconcile(p, &p->error);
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
    if (c->status == (uint64_t)CAIRN_OK && c->missing != 0) {
        fprintf(stderr, "cairn: snapshot %llu was committed, but is no longer in %s/snapshots\n",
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
    if (o->commit->step != CL_NO_STEP) {
        (void)snprintf(step, sizeof step, "step %llu, ", (unsigned long long)o->commit->step);
    }
    if (o->commit->count != p->count) {
        (void)snprintf(counts, sizeof counts, " of %u %s on %u", o->commit->count,
                       cairn_plural_of(o->commit->count, "process", "processes"), p->count);
    }
    (void)snprintf(line, sizeof line, "cairn: restarted from snapshot %llu (%staken %s)%s%s\n",
                   (unsigned long long)o->commit->number, step, o->commit->committed, counts,
                   o->local ? " from node-local storage" : "");
    if (p->checkpoint->captured != NULL) { /* its owner may yet refuse it */
        memcpy(p->checkpoint->captured->restarted, line, sizeof line);
    } else {
        (void)fputs(line, stderr);
    }
}

/* What the job has sent before cairn_restore it has sent in the first launch, too. The snapshot has
 * what was left of that. So these messages are awaited and dropped, or they would come twice. */
static cairn_status drop_messages_of_start(cairn_process *p)
{
    static const char what[] = "the messages that were sent before cairn_restore";
    const double end = cairn_monotonic() + p->deadline;
    uint64_t *balances = calloc(p->peers, sizeof *balances);
    uint64_t on_their_way = 1;
    cairn_status status = balances == NULL ? cairn_fail(&p->error, CAIRN_E_NOMEM, "%s", what) : CAIRN_OK;

    while (balances != NULL && status == CAIRN_OK && on_their_way != 0) {
        cairn_drive(p);
        status = cairn_link_gather(p->link, cairn_channels_balance(p), balances, p->deadline, what, &p->error);
        on_their_way = 0;
        for (uint32_t i = 0; i < p->count; i++) {
            on_their_way += balances[i];
        }
        if (status == CAIRN_OK && on_their_way != 0 && cairn_monotonic() > end) {
            status = cairn_fail(&p->error, CAIRN_E_TIMEOUT, "waited %.3g s for %s", p->deadline, what);
        }
    }
    if (status == CAIRN_OK) {
        cairn_channels_drop_arrived(p);
    }
    free(balances);
    return status;
}

/* Try one snapshot on all processes: one in DIR, or with what the log says of it a local one.
 * *final: do not try older ones. */
static cairn_status try_snapshot(cairn_process *p, uint64_t number, const char *local, cairn_restored *out, bool *final)
{
    opened o = {0};
    cairn_status status = cairn_snapshot_open(p, number, local, &o);
    uint64_t worst = (uint64_t)status;
    cairn_status agreed = cairn_link_max(p->link, &worst, p->deadline, "opening a snapshot", &p->error);

    *final = agreed != CAIRN_OK;
    if (status != CAIRN_OK) {
        fprintf(stderr, "cairn: snapshot %llu not used: %s\n", (unsigned long long)number, p->error.text);
    }
    if (agreed == CAIRN_OK && worst == (uint64_t)CAIRN_OK) {
        *final = true;
        agreed = o.commit->count == p->count ? drop_messages_of_start(p) : CAIRN_OK;
    }
    if (agreed == CAIRN_OK && worst == (uint64_t)CAIRN_OK) {
        status = cairn_snapshot_apply(p, &o, out);
        worst = (uint64_t)status;
        agreed = cairn_link_max(p->link, &worst, p->deadline, "loading a snapshot", &p->error);
        if (agreed == CAIRN_OK && worst == (uint64_t)CAIRN_OK) {
            say_restarted(p, &o);
        }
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
                          "snapshot %llu cannot be loaded: another process has reported why",
                          (unsigned long long)number);
    }
    return status;
}

/* The newest local snapshot, if it is newer than those in DIR and all parts are still there. */
static cairn_status try_local(cairn_process *p, const candidates *c, char *value, cairn_restored *out, bool *final)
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
        status =
            c->count == 0 || c->local > c->numbers[0] ? try_snapshot(p, c->local, all, out, final) : CAIRN_E_NOT_FOUND;
    }
    if (all != value) {
        free(all);
    }
    return status;
}

/* The coordinator passes the candidates, and the log's value for the local one. */
static cairn_status restore(cairn_process *p, candidates *c, char *value, cairn_restored *out)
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
        status = try_local(p, c, value, out, &final);
        if (status == CAIRN_OK || final) {
            return status;
        }
    }
    for (uint32_t i = 0; i < c->count; i++) {
        status = try_snapshot(p, c->numbers[i], NULL, out, &final);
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
    return first;
}

/* Captured state refers to files, which now roll back to before the local snapshot. A later launch
 * on the hosts that still have it must not choose it. */
static void forget_local(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t number;

    p->checkpoint->level.local = 0;
    if (p->self == COORDINATOR && cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &number) != 0) {
        cairn_forget_key(p, key);
    }
}

cairn_status cairn_restore_newest(cairn_process *p, cairn_restored *out)
{
    checkpoint *own = p->checkpoint;
    candidates c = {0};
    char *value = NULL;

    if (p->self == COORDINATOR) {
        list_candidates(p, &c);
        value = cairn_local_value(p);
        c.local = cairn_leading_u64(value, 0);
        c.local_bytes = value == NULL ? 0 : strlen(value);
    }
    const cairn_status status = restore(p, &c, value, out);
    const bool any_committed = c.missing != 0 || c.local != 0;
    free(value);
    if (status != CAIRN_OK) {
        return status;
    }
    if (own->captured != NULL && c.local > (out->restored ? out->number : 0)) {
        forget_local(p);
    }
    if (out->restored) {
        cairn_set_newest(p, out->number);
    } else if (p->incarnation > 0 && p->self == COORDINATOR && own->regions != NULL &&
               (any_committed || c.undecided || !cairn_config_is_set(CONFIG_RUN))) {
        /* If DIR has no snapshot at all, `cairn run` has reported that. */
        fprintf(stderr, "cairn: no snapshot %s: starting from the beginning\n",
                any_committed ? "is left" : "was committed yet");
    }
    cairn_schedule_begin(p);
    if (p->recover && own->interval >= 0.0 && !(out->restored && out->old_count == p->count)) {
        /* Without one of as many processes nobody can be replaced. */
        own->next_snapshot = own->attempt_began;
    }
    return CAIRN_OK;
}
