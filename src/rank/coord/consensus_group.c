/* Who votes: all processes agree on the group, and on whether enough of it is left. */
#include "rank/coord/consensus_parts.h"

#include "foundation/os/notify.h"
#include "foundation/rundir/events.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/store.h"

typedef struct group_facts {
    cairn_group group;
    uint64_t status;
    char text[400];
} group_facts;

static void end_if_superseded(const void *process)
{
    cairn_end_if_superseded(process);
}

static cairn_status write_group(const cairn_process *p, const cairn_group *group, cairn_error *error)
{
    return cairn_group_write(p->dir, group, end_if_superseded, p, error);
}

/* The snapshot with which a new run begins has no log yet. */
static bool began_from_snapshot(const char *dir)
{
    cairn_run_record *record = NULL;
    const bool has = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->from != NULL;

    cairn_run_record_free(record);
    return has;
}

/* Whether an earlier launch came so far that it had a group. Without its events it may have. */
static bool has_computed(const cairn_process *p)
{
    cairn_run_events events;
    const bool has = cairn_run_events_read(p->dir, p->run, &events, NULL) != CAIRN_OK ||
                     cairn_run_events_last(&events, RUN_EVENT_COMPUTING) != NULL;

    cairn_run_events_free(&events);
    return has;
}

/* The first group of a DIR. Its record is written before any log, so logs without a record mean
 * that it was lost. */
static cairn_status begin_group(cairn_process *p, const cairn_group *group, cairn_error *error)
{
    if (cairn_group_has_logs(p->dir)) {
        char record[CAIRN_PATH_BYTES];

        (void)cairn_rundir_path(record, p->dir, RUNDIR_GROUP_RECORD, NULL);
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s is missing, but the consensus logs exist: it is unknown what was committed, so nothing "
                          "was changed. Restore that file, or use another --dir",
                          record);
    }
    if ((p->incarnation > 0 && has_computed(p)) ||
        (cairn_store_has_committed(p->dir) && !began_from_snapshot(p->dir))) {
        cairn_notify(CAIRN_WARNING,
                     "%s/consensus is missing, and is created again: the key-value store starts empty, and snapshots "
                     "with an intact commit record count as committed",
                     p->dir);
    }
    return write_group(p, group, error);
}

/* The ranks may be on other hosts than when the group was chosen. */
static bool is_suitable(const cairn_process *p, const cairn_group *old, const cairn_group *fresh)
{
    const uint32_t wanted = consensus_wanted_acceptors(p);

    return old->count == p->peers && (wanted == 0 || wanted == old->acceptor_count) &&
           old->acceptors[old->acceptor_count - 1] < p->count &&
           (!p->survive || cairn_group_outlives_host(old, p->hosts) || !cairn_group_outlives_host(fresh, p->hosts));
}

/* Process 0: the group as it is, or one for this number of processes, with the old one's state. */
static cairn_status find_group(cairn_process *p, cairn_group *group, cairn_error *error)
{
    cairn_group old;
    mp_options options;

    cairn_group_fence(p->dir);
    cairn_status status = cairn_group_read(p->dir, &old, error);

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    *group = (cairn_group){.epoch = status == CAIRN_OK ? old.epoch + 1 : 1};
    cairn_group_choose(group, p->hosts, p->count, consensus_wanted_acceptors(p));
    group->count = p->peers; /* spares learn */
    if (status == CAIRN_OK && is_suitable(p, &old, group)) {
        *group = old;
        return CAIRN_OK;
    }
    if (status == CAIRN_E_NOT_FOUND) {
        return begin_group(p, group, error);
    }
    /* Also when it never formed: what was moved into it is nowhere else. */
    options = consensus_paxos_options(p, &old);
    status = cairn_group_move(p->dir, &old, group, &options, error);
    return status == CAIRN_OK ? write_group(p, group, error) : status;
}

cairn_status consensus_agree_on_group(cairn_process *p, cairn_error *error)
{
    group_facts facts = {0};

    if (p->self == 0) {
        facts.status = (uint64_t)find_group(p, &facts.group, error);
        (void)snprintf(facts.text, sizeof facts.text, "%.399s", error->text);
    }
    cairn_status status = cairn_link_broadcast(p->link, &facts, sizeof facts, p->deadline, "choosing acceptors", error);

    if (status == CAIRN_OK && facts.status != (uint64_t)CAIRN_OK) {
        status = cairn_fail(error, (cairn_status)facts.status, "%s", facts.text);
    }
    p->consensus->group = facts.group;
    return status;
}

/* Each round finds the highest acceptor that has lost its vote and is not counted yet. */
static cairn_status count_voters(cairn_process *p, uint32_t *voters, cairn_error *error)
{
    const consensus *c = p->consensus;
    uint64_t own = c->has_disk && mp_generation(cairn_replica_core(c->replica)) == 0 ? (uint64_t)p->self + 1 : 0;

    for (*voters = c->group.acceptor_count;; --*voters) {
        uint64_t highest = own;
        const cairn_status status = cairn_link_max(p->link, &highest, p->deadline, "opening the consensus logs", error);

        if (status != CAIRN_OK || highest == 0) {
            return status;
        }
        own = highest == own ? 0 : own;
    }
}

cairn_status consensus_count_logs(cairn_process *p, cairn_status opened, cairn_error *error)
{
    const cairn_group *g = &p->consensus->group;
    uint64_t highest = (uint64_t)opened;
    uint32_t voters = 0;
    cairn_status status = cairn_link_max(p->link, &highest, p->deadline, "opening the consensus logs", error);
    const cairn_status worst = (cairn_status)highest;

    if (status == CAIRN_OK && worst == CAIRN_OK) {
        status = count_voters(p, &voters, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (worst != CAIRN_OK) {
        if (opened != CAIRN_OK && opened != worst) {
            cairn_notify(CAIRN_ERROR, "rank %u: %s", p->self, error->text);
        }
        return opened == worst ? opened : cairn_fail(error, worst, "another rank cannot open its consensus log");
    }
    if (voters < px_majority(g->acceptor_count)) {
        return cairn_fail(
            error, CAIRN_E_CORRUPT,
            "%s/consensus: %u of %u acceptors have lost their logs: it is unknown what was committed, so nothing was "
            "changed (move %s/consensus away to resume from the snapshots with an intact commit record)",
            p->dir, g->acceptor_count - voters, g->acceptor_count, p->dir);
    }
    return CAIRN_OK;
}

cairn_status consensus_form_group(cairn_process *p, cairn_status own, cairn_error *error)
{
    consensus *c = p->consensus;
    waiting w = {0};

    while (own == CAIRN_OK && !c->failed && c->has_disk && cairn_replica_writing(c->replica)) {
        own = cairn_pause(p, &w);
    }
    uint64_t worst = (uint64_t)(c->failed ? CAIRN_E_IO : own);
    cairn_status status = cairn_link_max(p->link, &worst, p->deadline, "forming the consensus group", error);

    if (status == CAIRN_OK && worst != (uint64_t)CAIRN_OK) {
        status =
            own != CAIRN_OK ? own : cairn_fail(error, (cairn_status)worst, "the consensus group could not be formed");
    }
    c->group.formed = true;
    if (status == CAIRN_OK && p->self == 0) {
        status = write_group(p, &c->group, error);
        if (status == CAIRN_OK) {
            cairn_group_remove_older(p->dir, &c->group);
        }
    }
    return status;
}
