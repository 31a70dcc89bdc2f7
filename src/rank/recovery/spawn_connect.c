/* A rank that is to spawn another does so, and hands out its ports. The others connect. */
#include "foundation/base/pack.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/recovery/origin.h"
#include "rank/recovery/recover_parts.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SPIN_ROUNDS     10
#define CONNECT_SECONDS 2.0 /* for one rank to connect, before the child is given up */

static void note_connection(cairn_process *p)
{
    cairn_spin_less(p, SPIN_ROUNDS); /* each round costs a system call now */
    cairn_attendance_repeat(p);
}

/* ---------------------------------------------------------------- the parent */

static void pack_places(const cairn_process *p, cairn_pack *pack)
{
    const spawning *s = &p->recovery->spawn;

    cairn_pack_u32(pack, s->next);
    for (uint32_t rank = s->first; rank < s->next; rank++) {
        const spawn_place *place = spawn_place_of(p, rank);

        cairn_pack_u32(pack, place->is_abandoned);
        cairn_pack_u32(pack, place->born_at > 0.0);
        cairn_pack_u32(pack, place->missing.count);
        for (uint32_t i = 0; i < place->missing.count; i++) {
            cairn_pack_u32(pack, place->missing.ranks[i]);
        }
    }
}

static void pack_view(const rc_view *view, cairn_pack *pack)
{
    cairn_pack_u32(pack, view->move_count);
    uint8_t *bytes = cairn_pack_extend(pack, RC_VIEW_BYTES(view->move_count));

    if (bytes != NULL) {
        rc_view_put(bytes, view);
    }
}

/* What cairn_spawned_join reads. */
static bool pack_facts(const cairn_process *p, cairn_pack *pack)
{
    const recovery *r = p->recovery;
    char key[CAIRN_LOST_KEY_BYTES];

    cairn_pack_u32(pack, p->launch);
    cairn_pack_text(pack, p->run, strlen(p->run));
    cairn_hosts_pack(p, pack);
    cairn_pack_u64(pack, r->before);
    cairn_pack_u64(pack, r->latest);
    cairn_pack_u64(pack, cairn_view_key(p, key));
    pack_view(rc_current(&r->core), pack);
    pack_places(p, pack);
    cairn_detector_pack(p, pack);
    cairn_consensus_pack(p, pack);
    return cairn_pack_ok(pack);
}

static void end_invitations(spawn_child *child)
{
    free(child->ports);
    child->ports = NULL;
}

static void give_up(cairn_process *p)
{
    end_invitations(&p->recovery->spawn.child);
    spawn_abandon(p, p->recovery->spawn.child.place);
}

static void note_birth(cairn_process *p, uint32_t rank, const uint32_t *missing, size_t count)
{
    spawn_place *place = spawn_place_of(p, rank);

    place->born_at = cairn_monotonic();
    place->missing.count = 0;
    for (size_t i = 0; i < count; i++) {
        rank_list_add(p, &place->missing, missing[i]);
    }
}

/* The child begins its work. Places that were ordered meanwhile have no connection to it, unless
 * their own parents invite it. */
static void announce_birth(cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;
    spawn_child *child = &p->recovery->spawn.child;

    end_invitations(child);
    cairn_link_invite(p->link, child->place, CAIRN_LINK_NO_MORE);
    note_connection(p);
    for (uint32_t rank = s->first; rank < s->next; rank++) {
        if (rank != child->place && rank != recovery_own_rank(p) && !rank_list_has(&child->others, rank) &&
            !rank_list_has(&child->skipped, rank)) {
            rank_list_add(p, &child->skipped, rank);
        }
    }
    cairn_send_control_bytes(p, CAIRN_TO_ALL, CONTROL_BORN, child->place, child->skipped.ranks,
                             child->skipped.count * sizeof *child->skipped.ranks);
    note_birth(p, child->place, child->skipped.ranks, child->skipped.count);
}

/* Gives the next rank its port. One that has ended meanwhile needs no connection. */
static void invite(cairn_process *p)
{
    spawn_child *child = &p->recovery->spawn.child;

    for (; child->turn < child->others.count; child->turn++) {
        const uint32_t peer = recovery_peer_of(p, child->others.ranks[child->turn]);
        port_offer offer = {.place = child->place, .host = p->hosts[child->place]};

        if (peer != RC_NONE && !cairn_detector_ended(p, peer)) {
            memcpy(offer.port, child->ports[child->turn], sizeof offer.port);
            cairn_link_invite(p->link, child->place, child->turn);
            cairn_send_control_bytes(p, peer, CONTROL_PORT, 0, &offer, sizeof offer);
            child->has_connected = false;
            child->invited_at = cairn_monotonic();
            return;
        }
    }
    announce_birth(p);
}

static void drive_invitations(cairn_process *p)
{
    spawn_child *child = &p->recovery->spawn.child;
    const uint32_t invited = child->others.ranks[child->turn];
    const uint32_t peer = recovery_peer_of(p, invited);

    if (child->has_connected) {
        child->turn++;
        invite(p);
    } else if (peer == RC_NONE || cairn_detector_ended(p, peer)) {
        give_up(p);
    } else if (cairn_monotonic() > child->invited_at + CONNECT_SECONDS) {
        if (peer >= p->recovery->spawn.first) { /* a spawned spare that hangs is none */
            spawn_abandon(p, invited);
        }
        give_up(p);
    }
}

/* Divides the ranks into those that are to connect and those that are skipped. */
static void choose_others(cairn_process *p, uint32_t *peer_of)
{
    spawn_child *child = &p->recovery->spawn.child;

    for (uint32_t peer = 0; peer < p->recovery->spawn.next; peer++) {
        const uint32_t rank = p->ranks[peer];

        if (rank == CAIRN_NO_RANK) {
            continue;
        }
        peer_of[rank] = peer;
        if (peer != p->self && rank != child->place && !rank_list_has(&child->skipped, rank)) {
            rank_list_add(p, cairn_link_reaches(p->link, peer) ? &child->others : &child->skipped, rank);
        }
    }
}

/* Open MPI may never return from this. A spare that has ended is better than one that every new
 * leader waits for. A process may have an alarm of its own. */
static cairn_status start_child(cairn_process *p, const cairn_link_birth *birth, cairn_error *error)
{
    const bool is_spare = p->self >= p->count;
    uint64_t host_id = 0;

    if (is_spare) {
        (void)alarm((unsigned)SPAWN_SECONDS);
    }
    const cairn_status status = cairn_link_spawn(p->link, birth, p->recovery->spawn.child.ports, &host_id, error);

    if (is_spare) {
        (void)alarm(0);
    }
    if (status == CAIRN_OK && cairn_host_with_id(p, host_id) != CAIRN_NO_RANK) {
        cairn_set_host(p, birth->slot, cairn_host_with_id(p, host_id));
    }
    return status;
}

static void spawn_one(cairn_process *p)
{
    spawn_child *child = &p->recovery->spawn.child;
    const cairn_origin *origin = cairn_origin_get(p->dir);
    uint32_t *peer_of = calloc(p->peers, sizeof *peer_of);
    cairn_pack facts = {0};
    cairn_error error = {CAIRN_E_NOMEM, "out of memory"};
    cairn_status status = CAIRN_E_NOMEM;

    if (peer_of != NULL) {
        choose_others(p, peer_of);
        child->ports = calloc(child->others.count + 1, sizeof *child->ports);
    }
    if (child->ports != NULL && pack_facts(p, &facts) && origin != NULL) {
        const cairn_link_birth birth = {.slot = child->place,
                                        .parent = recovery_own_rank(p),
                                        .others = child->others.count,
                                        .peer_of = peer_of,
                                        .program = origin->words[0],
                                        .folder = origin->folder,
                                        .arguments = origin->words + 1,
                                        .facts = facts.data,
                                        .facts_bytes = facts.bytes};

        status = start_child(p, &birth, &error);
    }
    child->turn = 0;
    if (status == CAIRN_OK) {
        invite(p);
    } else {
        cairn_notify(CAIRN_NOTE, "rank %u: no spare rank could be spawned: %s", p->self, error.text);
        give_up(p);
    }
    free(peer_of);
    free(facts.data);
}

/* ---------------------------------------------------------------- the others */

static void connect_one(cairn_process *p, uint32_t parent)
{
    const port_offer *offer = &p->recovery->spawn.offer;
    cairn_error error;

    if (cairn_link_connect(p->link, offer->place, recovery_own_rank(p), offer->port, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "rank %u: %s", p->self, error.text);
        return;
    }
    cairn_set_host(p, offer->place, offer->host);
    note_connection(p);
    if (recovery_peer_of(p, parent) != RC_NONE) {
        cairn_send_control(p, recovery_peer_of(p, parent), CONTROL_CONNECTED, offer->place);
    }
}

void spawn_drive(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    const uint32_t parent = s->offered_by;

    if (s->child.ports != NULL) {
        drive_invitations(p);
    } else if (s->child.is_due) {
        s->child.is_due = false;
        spawn_one(p);
    }
    if (parent != RC_NONE) {
        s->offered_by = RC_NONE;
        connect_one(p, parent);
    }
}

static bool is_place(const cairn_process *p, uint64_t rank)
{
    return rank >= p->recovery->spawn.first && rank < p->peers;
}

static void take_offer(cairn_process *p, uint32_t from, const cairn_frame *frame)
{
    spawning *s = &p->recovery->spawn;

    if (frame->envelope->bytes == sizeof s->offer && s->offered_by == RC_NONE) {
        memcpy(&s->offer, frame->payload, sizeof s->offer);
        if (is_place(p, s->offer.place) && memchr(s->offer.port, '\0', CAIRN_PORT_BYTES) != NULL) {
            s->offered_by = from;
        }
    }
}

void cairn_spawn_told(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    const size_t listed = (size_t)e->bytes / sizeof(uint32_t);

    if (p->recovery == NULL || p->ranks[frame->from] == CAIRN_NO_RANK) {
        return;
    }
    const uint32_t from = p->ranks[frame->from];
    spawning *s = &p->recovery->spawn;

    if (e->tag == CONTROL_SPAWN && is_place(p, e->sequence >> 32)) {
        spawn_note_order(p, (uint32_t)(e->sequence >> 32), (uint32_t)e->sequence, frame->payload, listed);
    } else if (e->tag == CONTROL_PORT) {
        take_offer(p, from, frame);
    } else if (e->tag == CONTROL_CONNECTED && s->child.ports != NULL && e->sequence == s->child.place) {
        s->child.has_connected = s->child.has_connected || from == s->child.others.ranks[s->child.turn];
    } else if (e->tag == CONTROL_BORN && is_place(p, e->sequence)) {
        s->next = e->sequence < s->next ? s->next : (uint32_t)e->sequence + 1;
        note_birth(p, (uint32_t)e->sequence, frame->payload, listed);
    } else if (e->tag == CONTROL_UNBORN && is_place(p, e->sequence)) {
        spawn_forget(p, (uint32_t)e->sequence);
    }
}
