/* Who votes: all processes agree on the group, and on whether enough of it is left. */
#include "process/coord/consensus_parts.h"

#include "os/host.h"
#include "rundir/paths.h"
#include "snapshot/store/store.h"

#include <stdlib.h>

typedef struct group_facts {
    cairn_group group;
    uint64_t status;
    char text[400];
} group_facts;

/* The first group of a DIR. Its record is written before any log, so logs without a record mean
 * that it was lost. */
static cairn_status begin_group(cairn_process *p, const cairn_group *group, cairn_error *error)
{
    if (cairn_group_has_logs(p->dir)) {
        char record[CAIRN_PATH_BYTES];

        (void)cairn_rundir_path(record, p->dir, RUNDIR_GROUP_RECORD, NULL);
        return cairn_fail(
            error, CAIRN_E_CORRUPT,
            "%s is missing, but the consensus logs exist: it is unknown what was committed, so nothing was changed",
            record);
    }
    if (p->incarnation > 0 || cairn_store_has_committed(p->dir)) {
        fprintf(stderr,
                "cairn: %s/consensus is missing, and is created again: the key-value store starts empty, and snapshots "
                "with an intact commit record count as committed\n",
                p->dir);
    }
    return cairn_group_write(p->dir, group, error);
}

/* Process 0: the group as it is, or one for this number of processes, with the old one's state. */
static cairn_status find_group(cairn_process *p, const uint64_t *nodes, cairn_group *group, cairn_error *error)
{
    cairn_group old;
    mp_options options;
    uint32_t wanted = consensus_wanted_acceptors(p);
    cairn_status status = cairn_group_read(p->dir, &old, error);

    *group = old;
    if (status == CAIRN_OK && old.count == p->peers && (wanted == 0 || wanted == old.acceptor_count)) {
        return CAIRN_OK;
    }
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    *group = (cairn_group){.epoch = status == CAIRN_OK ? old.epoch + 1 : 1};
    cairn_group_choose(group, nodes, p->count, wanted);
    group->count = p->peers; /* spares learn */
    if (status == CAIRN_E_NOT_FOUND) {
        return begin_group(p, group, error);
    }
    /* Also when it never formed: what was moved into it is nowhere else. */
    options = consensus_paxos_options(p, &old);
    status = cairn_group_move(p->dir, &old, group, &options, error);
    return status == CAIRN_OK ? cairn_group_write(p->dir, group, error) : status;
}

cairn_status consensus_agree_on_group(cairn_process *p, cairn_error *error)
{
    group_facts facts = {0};
    uint64_t *nodes = calloc(p->peers, sizeof *nodes);
    cairn_status status;

    if (nodes == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the consensus group");
    }
    status = cairn_link_gather(p->link, cairn_place_host(), nodes, p->deadline, "choosing acceptors", error);
    if (status == CAIRN_OK && p->self == 0) {
        facts.status = (uint64_t)find_group(p, nodes, &facts.group, error);
        (void)snprintf(facts.text, sizeof facts.text, "%.399s", error->text);
    }
    free(nodes);
    if (status == CAIRN_OK) {
        status = cairn_link_broadcast(p->link, &facts, sizeof facts, p->deadline, "choosing acceptors", error);
    }
    if (status == CAIRN_OK && facts.status != (uint64_t)CAIRN_OK) {
        status = cairn_fail(error, (cairn_status)facts.status, "%s", facts.text);
    }
    p->consensus->group = facts.group;
    return status;
}

cairn_status consensus_count_logs(cairn_process *p, cairn_status opened, cairn_error *error)
{
    const cairn_group *g = &p->consensus->group;
    uint64_t mine = (uint64_t)opened << 1;
    uint64_t *all = calloc(p->peers, sizeof *all);
    uint32_t voters = 0;
    cairn_status worst = CAIRN_OK;
    cairn_status status;

    if (all == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the consensus group");
    }
    if (opened == CAIRN_OK) {
        mine |= mp_generation(cairn_replica_core(p->consensus->replica)) > 0 ? 1 : 0;
    }
    status = cairn_link_gather(p->link, mine, all, p->deadline, "opening the consensus logs", error);
    for (uint32_t i = 0; i < p->peers; i++) {
        voters += (uint32_t)(all[i] & 1);
        worst = all[i] >> 1 > (uint64_t)worst ? (cairn_status)(all[i] >> 1) : worst;
    }
    free(all);
    if (status != CAIRN_OK) {
        return status;
    }
    if (worst != CAIRN_OK) {
        if (opened != CAIRN_OK && opened != worst) {
            fprintf(stderr, "cairn: process %u: %s\n", p->self, error->text);
        }
        return opened == worst ? opened : cairn_fail(error, worst, "another process cannot open its consensus log");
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

cairn_status consensus_form_group(cairn_process *p, cairn_error *error)
{
    consensus *c = p->consensus;
    waiting w = {0};
    uint64_t worst = (uint64_t)CAIRN_OK;
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && !c->failed && c->has_disk && cairn_replica_writing(c->replica)) {
        status = cairn_pause(p, &w);
    }
    worst = (uint64_t)(c->failed ? CAIRN_E_IO : status);
    status = cairn_link_max(p->link, &worst, p->deadline, "forming the consensus group", error);
    if (status == CAIRN_OK && worst != (uint64_t)CAIRN_OK) {
        status = cairn_fail(error, (cairn_status)worst, "the consensus group could not be formed");
    }
    c->group.formed = true;
    if (status == CAIRN_OK && p->self == 0) {
        status = cairn_group_write(p->dir, &c->group, error);
        if (status == CAIRN_OK) {
            cairn_group_remove_older(p->dir, &c->group);
        }
    }
    return status;
}
