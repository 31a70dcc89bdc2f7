/* Which processes keep this one's copy. Every rank computes that from the map of hosts
 * (recovery/partner/placement.h), so it takes no messages. Partners follow the hosts of the current
 * view. Groups follow those of the launch, and stay as they are. */
#include "protocols/recovery/partner/placement.h"
#include "rank/recovery/partner/parts.h"
#include "rank/recovery/recover_parts.h"

#include <stdlib.h>
#include <string.h>

typedef struct placing {
    pl_hosts hosts;
    uint32_t *host;   /* of each process; it owns the memory of the other arrays */
    uint32_t *result; /* [count] */
} placing;

/* With the hosts of the launch. If there is no memory, this sets p->fatal and returns false. */
static bool begin_placing(cairn_process *p, placing *out)
{
    const size_t count = p->count;
    uint32_t *host = malloc(((2 * count) + pl_scratch_count(p->count, p->peers)) * sizeof *host);

    if (host == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "placing the copies of %u ranks", p->count);
        return false;
    }
    memcpy(host, p->hosts, count * sizeof *host);
    *out = (placing){.hosts = {.count = p->count, .host = host, .limit = p->peers, .scratch = host + (2 * count)},
                     .host = host,
                     .result = host + count};
    return true;
}

void place_in_group(cairn_process *p)
{
    copies *c = p->copies;
    placing all;

    if (c->group_size == 0 || c->members != 0 || p->self >= p->count || !begin_placing(p, &all)) {
        return;
    }
    pl_groups(&all.hosts, c->group_size, all.result);
    for (uint32_t i = 0; i < p->count && c->members < PC_GROUP_MAX; i++) {
        if (all.result[i] == all.result[p->self]) {
            c->group[c->members++] = i;
        }
    }
    free(all.host);
    (void)copies_step(p, &(pc_event){.kind = PC_GROUPED, .processes = c->group, .process_count = c->members});
}

static void place_at_partner(cairn_process *p)
{
    placing all;

    if (!begin_placing(p, &all)) {
        return;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        all.host[i] = cairn_host_of(p, i);
    }
    pl_partners(&all.hosts, all.result);
    const uint32_t holder = all.result[p->self];

    free(all.host);
    (void)copies_step(p, &(pc_event){.kind = PC_PLACED, .peer = holder, .rank = p->ranks[holder]});
}

void place_copies(cairn_process *p)
{
    copies *c = p->copies;
    uint32_t carriers[PC_GROUP_MAX];

    c->placed = true;
    if (c->group_size == 0) {
        place_at_partner(p);
    } else {
        for (uint32_t i = 0; i + 1 < c->members; i++) {
            carriers[i] = p->ranks[pc_holder(c->core, i)];
        }
        (void)copies_step(p, &(pc_event){.kind = PC_PLACED, .carriers = carriers});
    }
    if (cairn_cut_kept(p) != NULL && pc_is_held(c->core, cairn_cut_kept(p)->head.number)) {
        cairn_beat_set_held(p, cairn_cut_kept(p)->head.number);
    }
}

static bool rank_list_has(const rank_list *list, uint32_t rank)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->ranks[i] == rank) {
            return true;
        }
    }
    return false;
}

/* The moves of a view are the history of the launch, so they give the hosts in each earlier view. */
static void list_earlier_partners(cairn_process *p, rank_list *partners)
{
    const rc_view *view = rc_current(&p->recovery->core);
    bool has_changed = true;
    uint32_t next = 0;
    placing all;

    if (!begin_placing(p, &all)) {
        return;
    }
    for (uint32_t earlier = 0; earlier < view->number; earlier++) {
        for (; next < view->move_count && view->moves[next].view == earlier; next++) {
            const rc_move *move = &view->moves[next];

            has_changed = has_changed || all.host[move->process] != p->hosts[move->rank];
            all.host[move->process] = p->hosts[move->rank];
        }
        if (has_changed) {
            pl_partners(&all.hosts, all.result);
        }
        if (has_changed && !rank_list_has(partners, all.result[p->self])) {
            rank_list_add(p, partners, all.result[p->self]);
        }
        has_changed = false;
    }
    free(all.host);
}

void place_want(cairn_process *p, uint64_t number)
{
    rank_list partners = {0};

    if (p->copies->group_size == 0) {
        list_earlier_partners(p, &partners);
    }
    (void)copies_step(
        p,
        &(pc_event){.kind = PC_WANT, .number = number, .processes = partners.ranks, .process_count = partners.count});
    free(partners.ranks);
}
