/* Frames go out: into a lane if the peer is on this host, else by MPI. */
#include "channel/link_parts.h"

#include <stdlib.h>
#include <string.h>

/* A process that is paused takes nothing, and what MPI keeps for it fills what MPI has room for in
 * all: with shared memory 512 fragments, and then this process can send to nobody
 * (btl_vader_free_list_max). So every MARK_EVERY-th frame to a peer is a synchronous send, done
 * when the peer has it; with MARKS_MAX of them under way further frames wait here. */
#define MARK_EVERY 32
#define MARKS_MAX  3

#define FITTED_AFTER 256 /* frames in the backlog of a peer */

static inline void wake(const outlet *o)
{
    if (__builtin_expect(atomic_load_explicit(&o->bell->sleeps, memory_order_relaxed) != 0, 0)) {
        cairn_futex_wake(&o->bell->sleeps);
    }
}

/* Give a frame to MPI. *done: its buffer may be used again. last: no marks any more, nobody would wait for them. */
static cairn_status post(cairn_link *link, send_buffer *buffer, bool last, bool *done)
{
    outlet *o = &link->outlets[buffer->to];
    int tested = 0;
    int status;

    if (o->lane.lane != NULL) {
        *done = lane_put(&o->lane, (const cairn_envelope *)(const void *)buffer->bytes,
                         buffer->bytes + sizeof(cairn_envelope), (size_t)buffer->length - sizeof(cairn_envelope), NULL,
                         0, last);
        wake(o);
        return *done ? CAIRN_OK : CAIRN_E_AGAIN;
    }
    buffer->mark = ++o->unmarked >= MARK_EVERY && !last;
    if (buffer->mark) {
        o->unmarked = 0;
        o->marks++;
        status = MPI_Issend(buffer->bytes, buffer->length, MPI_BYTE, o->rank, TAG_FRAME, o->comm, &buffer->request);
    } else {
        status = MPI_Isend(buffer->bytes, buffer->length, MPI_BYTE, o->rank, TAG_FRAME, o->comm, &buffer->request);
    }
    if (status != MPI_SUCCESS) {
        return CAIRN_E_MPI;
    }
    /* Nearly always the bytes are out at once, and the same buffer serves the next message. */
    *done = buffer->request == link->complete;
    if (!*done) {
        MPI_Test(&buffer->request, &tested, MPI_STATUS_IGNORE);
        *done = tested != 0;
    }
    o->marks -= *done && buffer->mark ? 1 : 0;
    return CAIRN_OK;
}

static void keep(cairn_link *link, send_buffer *buffer, bool done)
{
    send_buffer **list = done ? &link->free_sends : &link->busy_sends;

    if (done && buffer->fitted) {
        free(buffer);
        return;
    }
    buffer->next = *list;
    *list = buffer;
}

/* The consensus goes first: its timers run while a peer is slow to take what others have for it. */
static bool is_urgent(const send_buffer *buffer)
{
    return ((const cairn_envelope *)(const void *)buffer->bytes)->kind == CAIRN_KIND_CONSENSUS;
}

static void enqueue(outlet *o, send_buffer *buffer)
{
    bool urgent = is_urgent(buffer);
    send_buffer *before = urgent ? o->urgent : o->last;
    send_buffer **at = before != NULL && o->first != NULL ? &before->next : &o->first;

    buffer->next = *at;
    *at = buffer;
    o->last = buffer->next == NULL ? buffer : o->last;
    o->urgent = urgent ? buffer : o->urgent;
    o->urgent_count += urgent ? 1 : 0;
    o->backlog++;
}

static void dequeue(outlet *o)
{
    send_buffer *buffer = o->first;

    o->first = buffer->next;
    o->urgent = o->urgent == buffer ? NULL : o->urgent;
    o->urgent_count -= is_urgent(buffer) ? 1 : 0;
}

/* What waited for the peer to take something. */
static void post_waiting(cairn_link *link, outlet *o)
{
    while (o->first != NULL && o->marks < MARKS_MAX) {
        send_buffer *buffer = o->first;
        bool done = false;

        if (post(link, buffer, false, &done) != CAIRN_OK) {
            return; /* once more at the next time; whoever waits for it has a deadline */
        }
        dequeue(o);
        o->backlog -= done ? 1 : 0;
        keep(link, buffer, done);
    }
}

/* Frames that had no room in their lanes. */
void link_fill_lanes(cairn_link *link)
{
    link->crowded = false;
    for (uint32_t i = 0; i < link->count; i++) {
        outlet *o = &link->outlets[i];

        if (o->lane.lane != NULL && o->first != NULL) {
            post_waiting(link, o);
            link->crowded = link->crowded || (o->first != NULL && !o->mute);
        }
    }
}

/* All that waits for this peer, or only the newest frame of it. */
void link_post_last(cairn_link *link, outlet *o, bool newest)
{
    while (o->first != NULL) {
        send_buffer *buffer = o->first;
        bool done = o->mute || (newest && buffer->next != NULL);

        dequeue(o);
        if (!done && post(link, buffer, true, &done) != CAIRN_OK) {
            done = true;
        }
        keep(link, buffer, done);
    }
}

/* What was said last may be what a peer waits for. But one that has gone takes nothing, and nothing comes of a send to
 * it: such a buffer stays MPI's. */
void link_send_last(cairn_link *link)
{
    for (int i = 0; link->busy_sends != NULL; i++) {
        send_buffer **at = &link->busy_sends;

        while (*at != NULL) {
            send_buffer *buffer = *at;
            int done = 0;

            if (MPI_Test(&buffer->request, &done, MPI_STATUS_IGNORE) == MPI_SUCCESS && !done && !buffer->mark &&
                i < CLOSE_ROUNDS) {
                at = &buffer->next;
            } else {
                *at = buffer->next;
            }
            if (done) {
                free(buffer);
            }
        }
        if (link->busy_sends != NULL) {
            cairn_sleep(CLOSE_PAUSE_SECONDS);
        }
    }
}

/* Take back the send buffers whose messages are out. */
void link_reap_sends(cairn_link *link)
{
    send_buffer **at = &link->busy_sends;
    bool marked = false;

    while (*at != NULL) {
        send_buffer *buffer = *at;
        int done = 0;

        MPI_Test(&buffer->request, &done, MPI_STATUS_IGNORE);
        if (done) {
            *at = buffer->next;
            link->outlets[buffer->to].backlog--;
            link->outlets[buffer->to].marks -= buffer->mark ? 1 : 0;
            marked = marked || buffer->mark;
            keep(link, buffer, true);
        } else {
            at = &buffer->next;
        }
    }
    for (uint32_t i = 0; marked && i < link->count; i++) {
        if (link->outlets[i].first != NULL) {
            post_waiting(link, &link->outlets[i]);
        }
    }
}

static send_buffer *new_buffer(cairn_link *link)
{
    send_buffer *buffer = link->free_sends;

    if (buffer == NULL && link->busy_sends != NULL) {
        link_reap_sends(link);
        buffer = link->free_sends;
    }
    if (buffer == NULL) {
        buffer = malloc(sizeof *buffer + link->slot_bytes);
        if (buffer != NULL) {
            buffer->fitted = false;
            keep(link, buffer, true);
        }
    }
    return buffer;
}

/* A frame has to wait. Behind many others it gets a buffer of its own length, so that a long backlog
 * of short frames takes little memory. */
static void postpone(cairn_link *link, outlet *o, send_buffer *buffer)
{
    const size_t bytes = offsetof(send_buffer, bytes) + (size_t)buffer->length;
    send_buffer *fitted = o->backlog >= FITTED_AFTER ? malloc(sizeof *fitted + (size_t)buffer->length) : NULL;

    link->crowded = link->crowded || o->lane.lane != NULL;
    if (fitted != NULL) {
        memcpy(fitted, buffer, bytes);
        fitted->fitted = true;
    } else {
        link->free_sends = buffer->next;
    }
    enqueue(o, fitted != NULL ? fitted : buffer);
}

cairn_status cairn_link_send(cairn_link *link, uint32_t to, const cairn_envelope *envelope, const uint64_t *vector,
                             const void *payload)
{
    outlet *o = &link->outlets[to];
    size_t bytes = link_bytes_within(envelope);
    size_t length = sizeof *envelope;
    send_buffer *buffer;
    bool done = false;

    if (__builtin_expect(!o->open || o->mute, 0)) {
        return CAIRN_OK; /* it is lost */
    }
    if (o->lane.lane != NULL) {
        if (__builtin_expect(o->first != NULL, 0)) {
            post_waiting(link, o);
        }
        if (o->first == NULL && lane_put(&o->lane, envelope, vector, link->vector_bytes, payload, bytes, false)) {
            wake(o);
            return CAIRN_OK;
        }
    }
    buffer = new_buffer(link);
    if (buffer == NULL) {
        return CAIRN_E_NOMEM;
    }
    memcpy(buffer->bytes, envelope, sizeof *envelope);
    if (link->vector_bytes != 0 && vector != NULL) {
        memcpy(buffer->bytes + length, vector, link->vector_bytes);
        length += link->vector_bytes;
    }
    if (bytes != 0) {
        memcpy(buffer->bytes + length, payload, bytes);
        length += bytes;
    }
    buffer->length = (int)length;
    buffer->to = to;
    if (__builtin_expect(o->first != NULL || o->marks == MARKS_MAX || o->lane.lane != NULL, 0)) {
        postpone(link, o, buffer);
        return CAIRN_OK;
    }
    if (post(link, buffer, false, &done) != CAIRN_OK) {
        return CAIRN_E_MPI;
    }
    if (!done) {
        link->free_sends = buffer->next;
        o->backlog++;
        keep(link, buffer, false);
    }
    return CAIRN_OK;
}

uint32_t cairn_link_backlog(const cairn_link *link, uint32_t to)
{
    return link->outlets[to].backlog;
}

uint32_t cairn_link_urgent_backlog(const cairn_link *link, uint32_t to)
{
    return link->outlets[to].urgent_count;
}
