/* A rank that was spawned learns from its parent what the others know. */
#include "base/invariant.h"
#include "base/pack.h"
#include "os/time.h"
#include "process/recovery/recover_parts.h"

#include <string.h>

cairn_status cairn_spawned_join(cairn_process *p)
{
    size_t bytes;
    const void *data = cairn_link_facts(p->link, &bytes);
    cairn_unpack u = {.data = data, .bytes = bytes};
    const uint8_t *at;
    const uint8_t *unborn;
    const uint8_t *parents;
    const uint8_t *speakers;
    size_t length;
    uint32_t launch;
    uint64_t before;
    recovery *r;
    rc_event event = {.kind = RC_CHOSEN};
    rc_event started = {.kind = RC_STARTED};
    rc_output out;
    cairn_group group;
    cairn_status status;

    launch = cairn_unpack_u32(&u);
    at = cairn_unpack_text(&u, &length);
    cairn_join_run(p, launch, at == NULL ? "" : (const char *)at, length);
    at = cairn_unpack_bytes(&u, sizeof group);
    if (at != NULL) {
        memcpy(&group, at, sizeof group);
    }
    before = cairn_unpack_u64(&u);
    if (u.bad) {
        return cairn_fail(&p->error, CAIRN_E_BUG, "the parent rank's message is truncated");
    }
    status = cairn_recovery_start(p, before);
    if (status != CAIRN_OK) {
        return status;
    }
    r = p->recovery;
    r->latest = cairn_unpack_u64(&u);
    cairn_set_view_revision(p, cairn_unpack_u64(&u));
    at = cairn_unpack_bytes(&u, rc_view_bytes(p->count, p->peers));
    if (at == NULL || !rc_view_get(at, rc_view_bytes(p->count, p->peers), p->count, p->peers, &r->seen)) {
        return cairn_fail(&p->error, CAIRN_E_BUG, "the parent rank's message has no view");
    }
    event.view = &r->seen;
    rc_step(r->core, &event, &out);
    rc_step(r->core, &started, &out);
    CAIRN_CHECK_CORE(rc_check, r->core);
    cairn_set_incarnation(p, p->launch + r->seen.number);
    memcpy(r->resumed, r->seen.carrier, p->count * sizeof *r->resumed);
    for (uint32_t i = 0; i < p->peers; i++) {
        bool carries = false;

        for (uint32_t k = 0; k < p->count; k++) {
            carries = carries || r->seen.carrier[k] == i;
        }
        if (i < p->count) {
            cairn_set_rank(p, i, r->seen.carrier[i]);
            cairn_set_ready(p, i);
        } else {
            cairn_set_rank(p, i, carries || r->seen.out[i] ? CAIRN_NO_RANK : i);
        }
    }
    r->spawn.next = cairn_unpack_u32(&u);
    at = cairn_unpack_bytes(&u, (uint64_t)p->peers * p->peers);
    unborn = cairn_unpack_bytes(&u, p->peers);
    parents = cairn_unpack_bytes(&u, p->peers * sizeof(uint32_t));
    speakers = cairn_unpack_bytes(&u, p->peers * sizeof(uint32_t));
    const uint64_t begun = cairn_unpack_u64(&u);
    if (u.bad) {
        return cairn_fail(&p->error, CAIRN_E_BUG, "the parent rank's message is truncated");
    }
    memcpy(r->spawn.connected, at, (size_t)p->peers * p->peers);
    memcpy(r->spawn.unborn, unborn, p->peers);
    memcpy(r->spawn.parents, parents, p->peers * sizeof(uint32_t));
    for (uint32_t i = 0; i < p->peers; i++) { /* who connected before the facts were all here */
        if (p->ranks[i] != RC_NONE && cairn_link_reaches(p->link, i)) {
            r->spawn.connected[(size_t)p->self * p->peers + p->ranks[i]] = 1;
            r->spawn.connected[(size_t)p->ranks[i] * p->peers + p->self] = 1;
        }
    }
    for (uint32_t i = r->spawn.first; i < r->spawn.next; i++) {
        uint32_t parent = r->spawn.parents[i];

        if (parent < p->peers && r->spawn.connected[(size_t)i * p->peers + parent]) {
            r->spawn.whole[i] = cairn_monotonic();
        }
    }
    return cairn_consensus_join(p, &group, speakers, begun, &p->error);
}
