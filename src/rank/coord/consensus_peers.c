/* Which peer speaks for which member of the group, and what each peer has sent of a long message.
 * Both are lists of exceptions: a member is normally its own peer, and most messages fit a frame. */
#include "rank/coord/consensus_parts.h"

#include "foundation/base/array.h"

#define ANNOUNCE_US UINT64_C(250000)

/* ---------------------------------------------------------------- speakers */

uint32_t cairn_consensus_speaker(const cairn_process *p, uint32_t member)
{
    const consensus *c = p->consensus;

    for (uint32_t i = 0; i < c->speaker_count; i++) {
        if (c->speakers[i].member == member) {
            return c->speakers[i].peer;
        }
    }
    return member;
}

/* Without memory the member's messages are lost until it sends the next one. */
void consensus_set_speaker(consensus *c, uint32_t member, uint32_t peer)
{
    for (uint32_t i = 0; i < c->speaker_count; i++) {
        if (c->speakers[i].member == member) {
            c->speakers[i] = c->speakers[--c->speaker_count];
            break;
        }
    }
    if (peer != member && CAIRN_RESERVE(c->speakers, c->speaker_capacity, (size_t)c->speaker_count + 1)) {
        c->speakers[c->speaker_count++] = (speaker){.member = member, .peer = peer};
    }
}

uint32_t consensus_next_member(const cairn_process *p, uint32_t peer, uint32_t *cursor)
{
    const consensus *c = p->consensus;

    while (*cursor < c->speaker_count) {
        const speaker *one = &c->speakers[(*cursor)++];

        if (one->peer == peer) {
            return one->member;
        }
    }
    return (*cursor)++ == c->speaker_count && cairn_consensus_speaker(p, peer) == peer ? peer : CAIRN_NO_RANK;
}

bool cairn_consensus_votes(const cairn_process *p, uint32_t peer)
{
    const cairn_group *group = &p->consensus->group;

    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        if (cairn_consensus_speaker(p, group->acceptors[i]) == peer) {
            return true;
        }
    }
    return false;
}

/* A spare's number is its rank. Only one that the sender still takes for a spare needs a search. */
uint32_t cairn_consensus_peer_of(const cairn_process *p, uint32_t peer, uint32_t rank)
{
    if (peer >= p->peers || rank >= p->peers) {
        return CAIRN_NO_RANK;
    }
    if (p->ranks[peer] == rank || p->ranks[rank] == rank) {
        return p->ranks[peer] == rank ? peer : rank;
    }
    for (uint32_t process = 0; peer >= p->count && process < p->count; process++) {
        if (p->ranks[process] == rank) {
            return process;
        }
    }
    return CAIRN_NO_RANK;
}

/* ---------------------------------------------------------------- announcements */

/* The other ranks must learn where an acceptor is even if they lack the view, which they may get
 * only through it. A failure can cut off a subtree, so the announcement is repeated. */
void consensus_announce(cairn_process *p, uint64_t now)
{
    consensus *c = p->consensus;
    const cairn_outgoing frame = {.kind = CAIRN_KIND_CONSENSUS,
                                  .number = cairn_fragment_sequence(c->self, 0),
                                  .payload = &p->ranks[p->self],
                                  .bytes = sizeof p->ranks[p->self]};

    if (now < c->announce_at || now >= c->announce_until) {
        return;
    }
    c->announce_at = now + ANNOUNCE_US;
    for (uint32_t i = 0; i < c->group.acceptor_count; i++) {
        (void)cairn_send_frame(p, cairn_consensus_speaker(p, c->group.acceptors[i]), &frame);
    }
    (void)cairn_send_frame(p, CAIRN_SPREAD_ALL, &frame);
}

/* One from before the current view may be that of a stand-in which the view has relieved. */
void consensus_take_announcement(cairn_process *p, const cairn_frame *frame)
{
    uint32_t rank;

    if (frame->envelope->bytes != sizeof rank || frame->envelope->incarnation < p->incarnation) {
        return;
    }
    memcpy(&rank, frame->payload, sizeof rank);
    const uint32_t peer = cairn_consensus_peer_of(p, frame->from, rank);

    if (peer != CAIRN_NO_RANK) {
        consensus_set_speaker(p->consensus, cairn_fragment_origin(frame->envelope), peer);
    }
}

/* ---------------------------------------------------------------- long messages */

/* An entry is used again once its message is complete, so there are as many as were under way at once. */
const void *consensus_reassemble(consensus *c, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    assembly *found = NULL;

    if (e->bytes == e->tag) {
        return frame->payload;
    }
    for (uint32_t i = 0; i < c->assembly_count && (found == NULL || found->peer != frame->from); i++) {
        if (c->assemblies[i].peer == frame->from || c->assemblies[i].message.total == 0) {
            found = &c->assemblies[i];
        }
    }
    if (found == NULL) {
        if (!CAIRN_RESERVE_ZEROED(c->assemblies, c->assembly_capacity, (size_t)c->assembly_count + 1)) {
            return NULL;
        }
        found = &c->assemblies[c->assembly_count++];
    }
    found->peer = frame->from;
    return cairn_reassemble(&found->message, e, frame->payload);
}

void consensus_drop_fragments(consensus *c, uint32_t peer)
{
    for (uint32_t i = 0; i < c->assembly_count; i++) {
        if (peer == CAIRN_TO_ALL || c->assemblies[i].peer == peer) {
            c->assemblies[i].message.total = 0;
        }
    }
}

void consensus_free_peers(consensus *c)
{
    for (uint32_t i = 0; i < c->assembly_count; i++) {
        free(c->assemblies[i].message.received.data);
    }
    free(c->assemblies);
    free(c->speakers);
}
