/* A rank that was spawned learns from its parent what the others know. */
#include "foundation/base/pack.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "rank/recovery/recover_parts.h"

static cairn_status truncated(cairn_process *p)
{
    return cairn_fail(&p->error, CAIRN_E_BUG, "the parent rank's message is truncated");
}

/* The links were opened with the view's numbers, so its moves are not carried out in them. */
static bool unpack_view(cairn_process *p, cairn_unpack *from)
{
    const size_t bytes = RC_VIEW_BYTES(cairn_unpack_u32(from));
    const uint8_t *data = cairn_unpack_bytes(from, bytes);
    rc_view view;
    rc_output out;

    if (data == NULL || !recovery_decode_view(p, data, bytes, &view)) {
        return false;
    }
    rc_step(&p->recovery->core, &(rc_event){.kind = RC_CHOSEN, .view = &view}, &out);
    for (uint32_t i = 0; i < view.move_count; i++) {
        cairn_set_rank(p, view.moves[i].process, view.moves[i].rank);
        cairn_set_rank(p, view.moves[i].rank, CAIRN_NO_RANK);
    }
    p->recovery->moved = view.move_count;
    cairn_set_incarnation(p, p->launch + view.number);
    cairn_attendance_viewed(p); /* ranks are spawned only for a launch that has begun */
    return true;
}

static bool unpack_places(cairn_process *p, cairn_unpack *from)
{
    spawning *s = &p->recovery->spawn;

    s->next = cairn_unpack_u32(from);
    for (uint32_t rank = s->first; rank < s->next && rank < p->peers; rank++) {
        spawn_place *place = spawn_place_of(p, rank);

        place->is_abandoned = cairn_unpack_u32(from) != 0;
        place->born_at = cairn_unpack_u32(from) != 0 ? cairn_monotonic() : 0.0;
        for (uint32_t left = cairn_unpack_u32(from); left > 0 && !from->bad; left--) {
            rank_list_add(p, &place->missing, cairn_unpack_u32(from));
        }
    }
    return s->next <= p->peers;
}

static cairn_status unpack_hosts(cairn_process *p, cairn_unpack *from)
{
    const cairn_status status = cairn_hosts_unpack(p, from);
    const uint32_t host = cairn_host_with_id(p, cairn_place_host());

    if (status == CAIRN_OK && host != CAIRN_NO_RANK) {
        cairn_set_host(p, p->self, host);
    }
    return status;
}

cairn_status cairn_spawned_join(cairn_process *p)
{
    cairn_unpack u = {0};
    size_t length;

    u.data = cairn_link_facts(p->link, &u.bytes);
    const uint32_t launch = cairn_unpack_u32(&u);
    const uint8_t *run = cairn_unpack_text(&u, &length);

    if (u.bad) {
        return truncated(p);
    }
    cairn_join_run(p, launch, (const char *)run, length);
    cairn_status status = unpack_hosts(p, &u);

    status = status == CAIRN_OK ? cairn_recovery_start(p, cairn_unpack_u64(&u)) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    p->recovery->latest = cairn_unpack_u64(&u);
    cairn_set_view_revision(p, cairn_unpack_u64(&u));
    if (!unpack_view(p, &u) || !unpack_places(p, &u)) {
        return truncated(p);
    }
    status = cairn_detector_unpack(p, &u);
    return status == CAIRN_OK ? cairn_consensus_join(p, &u, &p->error) : status;
}
