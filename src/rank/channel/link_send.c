/* Frames go out: into a lane if the peer is on this host, else by MPI. */
#include "rank/channel/link_parts.h"

#include <stdlib.h>
#include <string.h>

/* A process that is paused takes nothing, and what MPI keeps for it fills what MPI has space for in
 * all: with shared memory 512 fragments, and then this process can send to nobody
 * (btl_vader_free_list_max). So after MARK_EVERY messages without an answer a frame is a synchronous
 * send, done when the peer has it; with MARKS_MAX of them under way further frames wait here. */
#define MARK_EVERY 32
#define MARKS_MAX  3

#define FREE_MAX 8 /* send buffers that are kept */

/* What follows the envelope and the vector. */
typedef struct frame_body {
    const announcement *announcement; /* or NULL */
    const void *data;
    size_t bytes;
} frame_body;

/* The flags are read after the frame is written, but relaxed and without a fence, which each
 * message would pay for. link_poll.c and cairn_link_rest allow for that. */
static inline void notify(const cairn_link *link, const link_peer *peer, const cairn_envelope *sent)
{
    atomic_signal_fence(memory_order_seq_cst);
    if (__builtin_expect(!atomic_load_explicit(&peer->out.lane->is_polled, memory_order_relaxed), 0)) {
        link_knock(link, peer);
    }
    const uint32_t sleeps = atomic_load_explicit(&peer->bell->sleeps, memory_order_relaxed);

    if (__builtin_expect(sleeps != 0, 0) && (sleeps != CAIRN_FUTEX_DOZES || (sent->flags & CAIRN_FLAG_ROUTINE) == 0)) {
        cairn_futex_wake(&peer->bell->sleeps);
    }
}

static void recycle(cairn_link *link, send_buffer *buffer)
{
    if (buffer->fitted || link->free_count >= FREE_MAX) {
        free(buffer);
        return;
    }
    buffer->next = link->free_sends;
    link->free_sends = buffer;
    link->free_count++;
}

/* Gives a frame to MPI. false: MPI still has its buffer, which is then among the busy ones. */
static inline __attribute__((always_inline)) bool post(cairn_link *link, send_buffer *buffer, bool may_mark)
{
    link_peer *peer = buffer->to;
    const char *bytes = (const char *)&buffer->envelope + ENVELOPE_UNSENT;
    const int length = buffer->length - ENVELOPE_UNSENT;
    int done = 0;

    buffer->mark = ++peer->unmarked >= MARK_EVERY && may_mark;
    if (__builtin_expect(buffer->mark, 0)) {
        peer->unmarked = 0;
    }
    int code = link_start_send(link, peer, bytes, length, TAG_FRAME, buffer->mark, &buffer->request);

    /* Nearly always the bytes are out at once, and the same buffer serves the next message. */
    if (code == MPI_SUCCESS && buffer->request == link->complete) {
        return true;
    }
    if (code == MPI_SUCCESS && !buffer->mark) {
        code = MPI_Test(&buffer->request, &done, MPI_STATUS_IGNORE);
    }
    if (code != MPI_SUCCESS) {
        link_fail(link, peer);
    }
    if (code != MPI_SUCCESS || done) {
        return true;
    }
    peer->marks += buffer->mark ? 1 : 0;
    peer->backlog++;
    buffer->next = link->busy_sends;
    link->busy_sends = buffer;
    return false;
}

/* ---------------------------------------------------------------- frames that wait */

/* The consensus goes first: its timers run while a peer is slow to take what others have for it. */
static bool is_urgent(const send_buffer *buffer)
{
    return buffer->envelope.kind == CAIRN_KIND_CONSENSUS;
}

static void enqueue(cairn_link *link, link_peer *peer, send_buffer *buffer)
{
    const bool urgent = is_urgent(buffer);
    send_buffer *before = urgent ? peer->urgent : peer->last;
    send_buffer **at = before != NULL && peer->first != NULL ? &before->next : &peer->first;

    buffer->next = *at;
    *at = buffer;
    peer->last = buffer->next == NULL ? buffer : peer->last;
    peer->urgent = urgent ? buffer : peer->urgent;
    peer->urgent_count += urgent ? 1 : 0;
    peer->backlog++;
    link->crowded = link->crowded || peer->out.lane != NULL;
    if (!peer->is_listed) {
        peer->is_listed = true;
        peer->next_waiting = link->waiting;
        link->waiting = peer;
    }
}

static send_buffer *dequeue(link_peer *peer)
{
    send_buffer *buffer = peer->first;

    peer->first = buffer->next;
    peer->urgent = peer->urgent == buffer ? NULL : peer->urgent;
    peer->urgent_count -= is_urgent(buffer) ? 1 : 0;
    peer->backlog--;
    return buffer;
}

/* Sends the first frame that waits. false: its lane is full. last: nobody would wait for a mark. */
static bool post_first(cairn_link *link, link_peer *peer, bool last)
{
    const send_buffer *first = peer->first;

    if (peer->out.lane != NULL) {
        const bool has_space = lane_put(&peer->out, &first->envelope, first + 1,
                                        (size_t)first->length - sizeof(cairn_envelope), NULL, 0, last);

        notify(link, peer, &first->envelope);
        if (!has_space) {
            return false;
        }
    }
    send_buffer *buffer = dequeue(peer);

    if (peer->out.lane != NULL || post(link, buffer, !last)) {
        free(buffer);
    }
    return true;
}

static void post_waiting(cairn_link *link, link_peer *peer)
{
    while (peer->first != NULL && peer->takes && peer->marks < MARKS_MAX && post_first(link, peer, false)) {
    }
}

void link_post_waiting(cairn_link *link)
{
    link->crowded = false;
    for (link_peer **at = &link->waiting; *at != NULL;) {
        link_peer *peer = *at;

        post_waiting(link, peer);
        peer->is_listed = peer->first != NULL && peer->takes;
        if (peer->is_listed) {
            link->crowded = link->crowded || peer->out.lane != NULL;
            at = &peer->next_waiting;
        } else {
            *at = peer->next_waiting;
        }
    }
}

/* All that waits for this peer, or only the newest frame of it. */
static void post_last(cairn_link *link, link_peer *peer, bool newest)
{
    while (peer->first != NULL) {
        if (!peer->takes || (newest && peer->first->next != NULL) || !post_first(link, peer, true)) {
            free(dequeue(peer));
        }
    }
}

/* ---------------------------------------------------------------- frames that MPI has */

void link_reap_sends(cairn_link *link)
{
    bool has_mark = false;

    for (send_buffer **at = &link->busy_sends; *at != NULL;) {
        send_buffer *buffer = *at;
        int done = 0;

        if (MPI_Test(&buffer->request, &done, MPI_STATUS_IGNORE) != MPI_SUCCESS) {
            link_fail(link, buffer->to);
        } else if (!done) {
            at = &buffer->next;
            continue;
        }
        *at = buffer->next;
        buffer->to->backlog--;
        buffer->to->marks -= buffer->mark ? 1 : 0;
        has_mark = has_mark || buffer->mark;
        recycle(link, buffer);
    }
    if (has_mark && link->waiting != NULL) {
        link_post_waiting(link);
    }
}

void link_forget_sends(cairn_link *link, link_peer *peer)
{
    post_last(link, peer, true);
    link_post_waiting(link); /* takes it off that list */
    for (send_buffer **at = &link->busy_sends; *at != NULL;) {
        if ((*at)->to == peer) {
            *at = (*at)->next;
        } else {
            at = &(*at)->next;
        }
    }
    peer->backlog = peer->marks = 0;
}

static bool awaits_send(const cairn_link *link)
{
    const send_buffer *buffer = link->busy_sends;

    while (buffer != NULL && (buffer->mark || !buffer->to->takes)) {
        buffer = buffer->next;
    }
    return buffer != NULL;
}

/* What was sent last may be what a peer waits for. But one that has gone takes nothing, and nothing
 * comes of a send to it: such a buffer stays MPI's. */
void link_close_sends(cairn_link *link)
{
    for (int i = 0; link->crowded && i < CLOSE_ROUNDS; i++) {
        link_post_waiting(link);
        cairn_sleep(CLOSE_PAUSE_SECONDS);
    }
    for (uint32_t i = 0; i < link->peer_count; i++) {
        post_last(link, &link->peers[i], false);
    }
    link_reap_sends(link);
    for (int i = 0; awaits_send(link) && i < CLOSE_ROUNDS; i++) {
        cairn_sleep(CLOSE_PAUSE_SECONDS);
        link_reap_sends(link);
    }
    while (link->free_sends != NULL) {
        send_buffer *next = link->free_sends->next;

        free(link->free_sends);
        link->free_sends = next;
    }
}

/* ---------------------------------------------------------------- new frames */

static inline size_t length_of(const cairn_link *link, const frame_body *body)
{
    return sizeof(cairn_envelope) + link->vector_bytes + (body->announcement != NULL ? sizeof(announcement) : 0) +
           body->bytes;
}

static inline __attribute__((always_inline)) void fill(const cairn_link *link, send_buffer *buffer, link_peer *to,
                                                       const cairn_envelope *envelope, const uint64_t *vector,
                                                       const frame_body *body)
{
    char *at = (char *)(buffer + 1);

    buffer->to = to;
    buffer->length = (int)length_of(link, body);
    buffer->envelope = *envelope;
    if (link->vector_bytes != 0) {
        memcpy(at, vector, link->vector_bytes);
        at += link->vector_bytes;
    }
    if (body->announcement != NULL) {
        memcpy(at, body->announcement, sizeof(announcement));
        at += sizeof(announcement);
    }
    cairn_copy_payload(at, body->data, body->bytes);
}

/* A frame that has to wait gets a buffer of its own length, so that a long backlog takes little memory. */
static cairn_status postpone(cairn_link *link, link_peer *to, const cairn_envelope *envelope, const uint64_t *vector,
                             frame_body body)
{
    send_buffer *buffer = malloc(offsetof(send_buffer, envelope) + length_of(link, &body));

    if (buffer == NULL) {
        return CAIRN_E_NOMEM;
    }
    buffer->fitted = true;
    fill(link, buffer, to, envelope, vector, &body);
    enqueue(link, to, buffer);
    return CAIRN_OK;
}

static bool add_free_buffer(cairn_link *link)
{
    send_buffer *buffer = malloc(offsetof(send_buffer, envelope) + link->buffer_bytes);

    if (buffer != NULL) {
        buffer->fitted = false;
        recycle(link, buffer);
    }
    return buffer != NULL;
}

static inline __attribute__((always_inline)) cairn_status
send_by_mpi(cairn_link *link, link_peer *to, const cairn_envelope *envelope, const uint64_t *vector, frame_body body)
{
    if (__builtin_expect(link->free_sends == NULL || to->marks == MARKS_MAX, 0)) {
        if (to->backlog < 2 * MARK_EVERY * MARKS_MAX || to->backlog % MARK_EVERY == 0) {
            link_reap_sends(link);
        }
        if (link->free_sends == NULL && !add_free_buffer(link)) {
            return CAIRN_E_NOMEM;
        }
    }
    if (__builtin_expect(to->first != NULL || to->marks == MARKS_MAX || !to->takes, 0)) {
        return to->takes ? postpone(link, to, envelope, vector, body) : CAIRN_OK;
    }
    send_buffer *buffer = link->free_sends;
    send_buffer *next = buffer->next;

    fill(link, buffer, to, envelope, vector, &body);
    if (!post(link, buffer, true)) {
        link->free_sends = next;
        link->free_count--;
    }
    return CAIRN_OK;
}

cairn_status link_send_announcement(cairn_link *link, link_peer *to, const cairn_envelope *envelope,
                                    const uint64_t *vector, const announcement *a, const void *data)
{
    return send_by_mpi(link, to, envelope, vector, (frame_body){.announcement = a, .data = data, .bytes = a->lead});
}

cairn_status cairn_link_send(cairn_link *link, uint32_t to, const cairn_envelope *envelope, const uint64_t *vector,
                             const void *payload)
{
    link_peer *peer = link_peer_of(link, to);
    const frame_body body = {.data = payload, .bytes = link_bytes_within(envelope)};

    if (__builtin_expect(!peer->takes, 0)) {
        return CAIRN_OK;
    }
    if (peer->out.lane == NULL) {
        if (__builtin_expect((envelope->flags & CAIRN_FLAG_LONG) != 0, 0)) {
            return link_send_announcement(link, peer, envelope, vector, &(announcement){.bytes = envelope->bytes},
                                          NULL);
        }
        return send_by_mpi(link, peer, envelope, vector, body);
    }
    if (__builtin_expect(peer->first != NULL, 0)) {
        post_waiting(link, peer);
    }
    if (peer->first != NULL ||
        !lane_put(&peer->out, envelope, vector, link->vector_bytes, payload, body.bytes, false)) {
        return postpone(link, peer, envelope, vector, body);
    }
    notify(link, peer, envelope);
    return CAIRN_OK;
}
