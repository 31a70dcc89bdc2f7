/* The views of primary_eager, PacificA's configurations: what this process is in one, and how it
 * begins. */
#include "extras/tables/replication/primary_eager/primary_eager.h"

bool pe_in_view(const tb_replica *r)
{
    return r->viewed > 0 && r->durable >= r->viewed;
}

bool pe_settled(const tb_replica *r)
{
    return r->role == PE_PRIMARY && pe_in_view(r) && r->table.number >= r->inherited;
}

bool pe_leads(const tb_replica *r, uint64_t now)
{
    return pe_settled(r) && now < r->lease;
}

void pe_drop_peers(tb_replica *r)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        free(r->peers[i].copy.data);
    }
    r->peer_count = 0;
}

static void meet_peers(tb_replica *r)
{
    for (uint32_t i = 0; i < r->view.count; i++) {
        const tb_member *member = &r->view.members[i];

        if (member->id != r->options.self) {
            bool counted = (r->counted >> i & 1) != 0;

            r->peers[r->peer_count++] = (pe_peer){.id = member->id,
                                                  .needed = !member->joining || counted,
                                                  .counted = member->joining && counted ? r->viewed : 0,
                                                  .next = r->list.last + 1};
        }
    }
}

static pe_role role_in(const tb_replica *r, const tb_view *v)
{
    for (uint32_t i = 0; i < v->count; i++) {
        if (v->members[i].id == r->options.self && v->members[i].generation == r->options.generation &&
            v->primary != TB_NOBODY) {
            return v->primary == r->options.self ? PE_PRIMARY : PE_BACKUP;
        }
    }
    return PE_NONE;
}

/* Who waits for a write that this replica cannot see committed any more. */
static void give_up_writes(tb_replica *r)
{
    for (uint64_t i = r->table.number + 1; i <= r->list.last; i++) {
        pe_record *record = pe_at(&r->list, i);

        if (record->open) {
            tb_request request = {.tag = record->tag};

            record->open = false;
            pe_refuse(r, &request, CAIRN_E_PEER, "the primary has changed: the write may be done or not");
        }
    }
}

bool pe_view(tb_replica *r, const tb_view *v, uint64_t now)
{
    if (v->epoch <= r->view.epoch || v->epoch < r->own.epoch) {
        return true;
    }
    if (pe_settled(r) && r->lease > 0) {
        r->fresh = r->fresh_next = now < r->lease ? now : r->lease;
    }
    r->view = *v;
    r->role = role_in(r, v);
    if (v->epoch > r->own.epoch) {
        r->own = (pe_reign){.epoch = v->epoch};
        r->counted = 0;
    }
    r->own.start++;
    pe_log_view(r);
    r->stats.records++;
    r->reign = 0;
    r->matched = r->table.number;
    r->inherited = r->list.last;
    pe_drop_peers(r);
    if (r->role == PE_PRIMARY) {
        meet_peers(r);
    } else {
        give_up_writes(r);
    }
    return r->viewed != UINT64_MAX;
}

bool pe_enter(tb_replica *r, uint64_t now)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (!pe_send_records(r, &r->peers[i], now)) {
            return false;
        }
    }
    pe_say_have(r, 0, true, now);
    return true;
}
