/* The link to each peer. It is made at its first use, by either side and without a handshake, so a
 * rank has memory and connections only for those that it talks to. */
#include "rank/channel/link_parts.h"

#include <stdlib.h>

cairn_status link_make_room(cairn_link *link, bool vectors, cairn_error *error)
{
    link->vector_bytes = vectors ? link->processes * sizeof(uint64_t) : 0;
    link->frame_bytes = FRAME_BYTES + (link->vector_bytes > FRAME_BYTES / 2 ? link->vector_bytes : 0);
    link->frame_bytes = (link->frame_bytes + LANE_LINE - 1) / LANE_LINE * LANE_LINE;
    link->transport = link->is_alone ? (transport){0} : link_find_transport();
    link->buffer_bytes = link->frame_bytes;
    if (link->buffer_bytes < link->transport.eager_here || link->buffer_bytes < link->transport.eager_elsewhere) {
        link->buffer_bytes += FRAME_BYTES_MAX;
    }
    link->peers = calloc(link->count, sizeof *link->peers);
    link->by_number = (link_peer **)calloc(link->count, sizeof(link_peer *));
    link->by_rank = (link_peer **)calloc(link->count, sizeof(link_peer *));
    link->polled = (link_peer **)calloc(link->count, sizeof(link_peer *));
    link->heard = (link_peer **)calloc(link->count, sizeof(link_peer *));
    link->heads = (MPI_Request *)calloc(link->count, sizeof(MPI_Request));
    if (link->peers == NULL || link->by_number == NULL || link->by_rank == NULL || link->polled == NULL ||
        link->heard == NULL || link->heads == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "links to %u ranks", link->count);
    }
    return CAIRN_OK;
}

void link_free_peers(cairn_link *link)
{
    free(link->peers);
    free((void *)link->by_number);
    free((void *)link->by_rank);
    free((void *)link->polled);
    free((void *)link->heard);
    free((void *)link->heads);
}

link_peer *link_add_peer(cairn_link *link, uint32_t number)
{
    link_peer *peer = &link->peers[link->peer_count++];

    *peer = (link_peer){.number = number, .rank = MPI_PROC_NULL, .payload_max = (uint32_t)cairn_link_frame_max(link)};
    link->by_number[number] = peer;
    link->by_rank[number] = peer;
    if (number == link->own_rank) {
        return peer;
    }
    peer->is_open = peer->takes = true;
    peer->rank = (int)number;
    const bool is_here = link_attach_lanes(link, peer);

    if (peer->out.lane == NULL) {
        peer->eager = (uint32_t)(is_here ? link->transport.eager_here : link->transport.eager_elsewhere);
    }
    if (peer->eager > link->frame_bytes) {
        peer->payload_max += peer->eager - (uint32_t)link->frame_bytes;
    }
    return peer;
}

void link_mute(cairn_link *link, link_peer *peer)
{
    peer->takes = false;
    link->transfers -= peer->transfers;
    peer->transfers = 0;
}

void link_fail(cairn_link *link, link_peer *peer)
{
    if (peer->takes) {
        link_mute(link, peer);
        peer->failed_at = cairn_monotonic();
        link->has_failures = true;
    }
}

uint32_t cairn_link_failed(cairn_link *link, double seconds)
{
    bool has_failures = false;

    for (const link_peer *peer = link->peers; link->has_failures && peer < link->peers + link->peer_count; peer++) {
        if (peer->failed_at > 0.0 && peer->number < link->processes && cairn_monotonic() - peer->failed_at >= seconds) {
            return peer->number;
        }
        has_failures = has_failures || peer->failed_at > 0.0;
    }
    link->has_failures = has_failures;
    return UINT32_MAX;
}

void cairn_link_mute(cairn_link *link, uint32_t number)
{
    link_peer *peer = link_peer_of(link, number);

    link_mute(link, peer);
    peer->failed_at = 0.0;
}

void cairn_link_suspect(cairn_link *link, uint32_t number)
{
    if (link->transport.sends_stick && link_peer_of(link, number)->out.lane == NULL) {
        cairn_link_mute(link, number);
    }
}

bool cairn_link_takes(const cairn_link *link, uint32_t number)
{
    return link->by_number[number] != NULL ? link->by_number[number]->takes : number != link->own_rank;
}

uint32_t cairn_link_backlog(const cairn_link *link, uint32_t to)
{
    return link->by_number[to] != NULL ? link->by_number[to]->backlog : 0;
}

uint32_t cairn_link_urgent_backlog(const cairn_link *link, uint32_t to)
{
    return link->by_number[to] != NULL ? link->by_number[to]->urgent_count : 0;
}

size_t cairn_link_frame_max(const cairn_link *link)
{
    return link->frame_bytes - sizeof(cairn_envelope) - link->vector_bytes;
}

cairn_link_use cairn_link_usage(const cairn_link *link)
{
    return (cairn_link_use){.links = link->peer_count, .receives = link->slots, .lanes = link->polled_count};
}
