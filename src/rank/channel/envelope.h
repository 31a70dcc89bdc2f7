/* What goes before every message on a link.
 *
 * All processes of a job run on machines of one architecture (as MPI_BYTE transfers assume), so the struct is the
 * wire format; its fields are of fixed width and leave no holes. With vector clocks the vector (u64[count]) follows
 * the envelope, then the payload; a long payload follows as separate messages instead (CAIRN_FLAG_LONG). */
#ifndef CAIRN_CHANNEL_ENVELOPE_H
#define CAIRN_CHANNEL_ENVELOPE_H

#include <stdint.h>
#include <string.h>

typedef enum cairn_kind {
    CAIRN_KIND_DATA = 1,   /* a job's message: stream 0 of the channel                                */
    CAIRN_KIND_COLLECTIVE, /* a message of a collective: stream 1 of the channel                      */
    CAIRN_KIND_SNAPSHOT,   /* payload: cl_message, for PART followed by gathered entries              */
    CAIRN_KIND_CONTROL,    /* between runtimes; tag says what, see enum control in rank/runtime/control.h */
    CAIRN_KIND_CONSENSUS,  /* a fragment (fragment.h) between replicas of the coordination service */
    CAIRN_KIND_COPY,       /* of copies of parts in memory: rank/recovery/partner; tag: pc_kind */
    CAIRN_KIND_TABLE,      /* a fragment between replicas of tables */
    CAIRN_KIND_FLOW,       /* credit, and deferred payloads: rank/runtime/messages/flow.c */
    CAIRN_KIND_PIECE,      /* of a frame that is too long for the link: rank/runtime/messages/frames.c */
    CAIRN_KIND_SPREAD      /* another frame on its way down the tree: rank/runtime/messages/frames.c */
} cairn_kind;

enum {
    CAIRN_FLAG_LONG = 1,
    CAIRN_FLAG_PULL = 2, /* with CAIRN_FLAG_LONG: the receiver reads it out of the sender's memory (channel/lane.h) */
    CAIRN_FLAG_DEFERRED = 4, /* with CAIRN_FLAG_LONG, for any length: a later frame brings the payload */
    CAIRN_FLAG_ROUTINE = 8,  /* a heartbeat or its reply, which may wait for the receiver's next look */
    CAIRN_FLAG_PIECES = 16   /* with CAIRN_FLAG_LONG: it is packed while it is sent (channel/link_pieces.c) */
};

typedef struct cairn_envelope {
    uint64_t bytes;       /* of the payload. First, since it is left out where MPI tells it */
    uint64_t lamport;     /* the sender's clock                                             */
    uint64_t sequence;    /* in its stream of its channel, from 1; 0 for what is not a job's */
    uint32_t incarnation; /* a message of an older one is dropped                           */
    uint32_t tag;
    uint8_t kind;
    uint8_t flags;
    uint16_t vector; /* entries of the vector that follows: 0 or count */
    uint32_t magic;  /* CAIRN_MAGIC */
} cairn_envelope;

#define CAIRN_MAGIC 0x4e524943u /* "CIRN" */

_Static_assert(sizeof(cairn_envelope) == 40, "the envelope has no holes");

/* memcpy, without a call for the one or two words that most short messages have. */
static inline void cairn_copy_payload(void *to, const void *from, size_t bytes)
{
    if (bytes - 8 <= 8) {
        memcpy(to, from, 8);
        memcpy((char *)to + bytes - 8, (const char *)from + bytes - 8, 8);
    } else if (bytes != 0) {
        memcpy(to, from, bytes);
    }
}

#endif
