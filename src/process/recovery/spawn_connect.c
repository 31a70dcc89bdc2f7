/* A rank that is to spawn another does so, and hands out its ports. The others connect. */
#include "base/pack.h"
#include "os/time.h"
#include "process/recovery/origin.h"
#include "process/recovery/recover_parts.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SPIN_ROUNDS     10
#define FORGIVE_CONNECT 5.0
#define CONNECT_SECONDS 2.0 /* for one to connect, before the child is given up */

static void say_connected(cairn_process *p, uint32_t place)
{
    spawning *s = &p->recovery->spawn;

    cairn_spin_less(p, SPIN_ROUNDS); /* each costs a system call now */
    s->connected[(size_t)place * p->peers + recovery_own_rank(p)] = 1;
    s->connected[(size_t)recovery_own_rank(p) * p->peers + place] = 1;
    cairn_send_control(p, CAIRN_TO_ALL, CONTROL_CONNECTED, place);
    if (p->finishing) {
        /* It was said before this one could hear it. */
        cairn_send_control(p, place, CONTROL_LEAVING, 0);
    }
}

/* What cairn_spawned_join reads. */
static bool pack_facts(const cairn_process *p, cairn_pack *pack)
{
    const recovery *r = p->recovery;
    const cairn_group *group = cairn_consensus_group(p);
    char key[CAIRN_LOST_KEY_BYTES];

    cairn_pack_u32(pack, p->launch);
    cairn_pack_text(pack, p->run, strlen(p->run));
    cairn_pack_bytes(pack, group, sizeof *group); /* the same program on the same kind of machine */
    cairn_pack_u64(pack, r->before);
    cairn_pack_u64(pack, r->latest);
    cairn_pack_u64(pack, cairn_view_key(p, key));
    rc_view_put(r->bytes, rc_current(r->core), p->count, p->peers);
    cairn_pack_bytes(pack, r->bytes, rc_view_bytes(p->count, p->peers));
    cairn_pack_u32(pack, r->spawn.next > r->spawn.place ? r->spawn.next : r->spawn.place + 1);
    cairn_pack_bytes(pack, r->spawn.connected, (size_t)p->peers * p->peers);
    cairn_pack_bytes(pack, r->spawn.unborn, p->peers);
    cairn_pack_bytes(pack, r->spawn.parents, p->peers * sizeof *r->spawn.parents);
    cairn_pack_bytes(pack, cairn_consensus_speakers(p), p->peers * sizeof(uint32_t));
    cairn_pack_u64(pack, cairn_consensus_begun(p));
    return cairn_pack_ok(pack);
}

static void give_up(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;

    s->invites = false;
    s->invited = RC_NONE;
    cairn_send_control(p, CAIRN_TO_ALL, CONTROL_UNBORN, s->place);
    spawn_forget(p, s->place);
}

/* Whose turn it is to connect; when all have, the child begins its work. */
static void invite(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;

    s->invited = RC_NONE;
    for (; s->turn < s->other_count; s->turn++) {
        uint32_t peer = recovery_peer_of(p, s->others[s->turn]);
        port_offer offer = {.place = s->place};

        if (peer != RC_NONE && !cairn_detector_ended(p, peer)) {
            memcpy(offer.port, s->ports[s->turn], sizeof offer.port);
            cairn_link_invite(p->link, s->place, s->turn);
            cairn_send_control_bytes(p, peer, CONTROL_PORT, 0, &offer, sizeof offer);
            s->invited = s->others[s->turn];
            s->invited_at = cairn_monotonic();
            return;
        }
    }
    s->invites = false;
    cairn_link_invite(p->link, s->place, CAIRN_LINK_NO_MORE);
    say_connected(p, s->place);
    s->whole[s->place] = cairn_monotonic();
}

/* The parent, until all have connected. */
static void drive_invitations(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    uint32_t peer = recovery_peer_of(p, s->invited);

    if (s->connected[(size_t)s->place * p->peers + s->invited]) {
        s->turn++;
        invite(p);
    } else if (peer == RC_NONE || cairn_detector_ended(p, peer)) {
        give_up(p);
    } else if (cairn_monotonic() > s->invited_at + CONNECT_SECONDS) {
        if (peer >= p->count && s->invited >= s->first) { /* a spare that hangs is none */
            cairn_send_control(p, CAIRN_TO_ALL, CONTROL_UNBORN, s->invited);
            spawn_forget(p, s->invited);
        }
        give_up(p);
    }
}

static void spawn_one(cairn_process *p)
{
    recovery *r = p->recovery;
    spawning *s = &r->spawn;
    const cairn_origin *origin = cairn_origin_get(p->dir);
    uint32_t *peer_of = calloc(p->peers, sizeof *peer_of);
    cairn_pack facts = {0};
    cairn_error error = {CAIRN_E_NOMEM, "out of memory"};
    cairn_link_birth child = {.slot = s->place, .parent = recovery_own_rank(p), .peer_of = peer_of};
    cairn_status status = CAIRN_E_NOMEM;
    const bool is_spare = p->self >= p->count;

    for (uint32_t i = 0; peer_of != NULL && i < p->peers; i++) {
        uint32_t rank = p->ranks[i];

        if (rank == RC_NONE) {
            continue;
        }
        peer_of[rank] = i;
        if (i != p->self && !s->absent[rank] && cairn_link_reaches(p->link, i)) {
            s->others[child.others++] = rank;
        }
    }
    if (peer_of != NULL && pack_facts(p, &facts) && origin != NULL) {
        child.program = origin->words[0];
        child.folder = origin->folder;
        child.arguments = origin->words + 1;
        child.facts = facts.data;
        child.facts_bytes = facts.bytes;
        /* Open MPI may never come back from this. A spare that has ended is better than one that
         * every new leader hopes for. A process may have an alarm of its own. */
        if (is_spare) {
            (void)alarm((unsigned)SPAWN_SECONDS);
        }
        status = cairn_link_spawn(p->link, &child, s->ports, &error);
        if (is_spare) {
            (void)alarm(0);
        }
    }
    s->other_count = child.others;
    s->turn = 0;
    s->invites = status == CAIRN_OK;
    if (status == CAIRN_OK) {
        invite(p);
    } else {
        fprintf(stderr, "cairn: process %u: no spare rank could be spawned: %s\n", p->self, error.text);
        give_up(p);
    }
    free(peer_of);
    free(facts.data);
}

static void connect_one(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    cairn_error error;

    if (cairn_link_connect(p->link, s->offer.place, recovery_own_rank(p), s->offer.port, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: process %u: %s\n", p->self, error.text);
        return;
    }
    say_connected(p, s->offer.place);
}

void spawn_drive(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;

    if (s->invites) {
        drive_invitations(p);
    } else if (s->due) {
        s->due = false;
        spawn_one(p);
    }
    if (s->has_offer) {
        s->has_offer = false;
        connect_one(p);
    }
}

static void told_to_spawn(cairn_process *p, uint32_t place, uint32_t rank, const cairn_frame *frame)
{
    spawning *s = &p->recovery->spawn;
    double now = cairn_monotonic();

    if (place < s->first || place >= p->peers || frame->envelope->bytes != p->peers) {
        return;
    }
    s->next = place + 1 > s->next ? place + 1 : s->next;
    s->until = now + SPAWN_SECONDS;
    s->orders_to = rank;
    s->parents[place] = rank;
    s->whole[place] = 0.0;
    for (uint32_t i = 0; i < p->peers; i++) {
        s->forgiven[i] = now + FORGIVE_CONNECT;
    }
    if (rank == recovery_own_rank(p) && !p->finishing && !s->invites) {
        s->due = true;
        s->place = place;
        memcpy(s->absent, frame->payload, p->peers);
    }
}

void cairn_spawn_told(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    recovery *r = p->recovery;
    uint32_t from = r == NULL ? RC_NONE : p->ranks[frame->from];

    if (from == RC_NONE) {
        return;
    }
    if (e->tag == CONTROL_SPAWN) {
        told_to_spawn(p, (uint32_t)(e->sequence >> 32), (uint32_t)e->sequence, frame);
    } else if (e->tag == CONTROL_PORT && e->bytes == sizeof r->spawn.offer && !r->spawn.has_offer) {
        memcpy(&r->spawn.offer, frame->payload, sizeof r->spawn.offer);
        r->spawn.has_offer = r->spawn.offer.place >= r->spawn.first && r->spawn.offer.place < p->peers &&
                             memchr(r->spawn.offer.port, '\0', CAIRN_PORT_BYTES) != NULL;
    } else if (e->tag == CONTROL_UNBORN && e->sequence >= r->spawn.first && e->sequence < p->peers) {
        spawn_forget(p, (uint32_t)e->sequence);
    } else if (e->tag == CONTROL_CONNECTED && e->sequence < p->peers) {
        r->spawn.connected[(size_t)e->sequence * p->peers + from] = 1;
        r->spawn.connected[(size_t)from * p->peers + e->sequence] = 1;
        if (from == r->spawn.parents[e->sequence]) {
            r->spawn.whole[e->sequence] = cairn_monotonic();
        }
    }
}
