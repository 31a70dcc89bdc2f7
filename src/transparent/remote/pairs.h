/* This rank's state in the lane between hosts: a pair of transparent/port/kept.h for each peer, and
 * the steps that these ask for. Only direct.c uses it. */
#ifndef CAIRN_MPI_REMOTE_PAIRS_H
#define CAIRN_MPI_REMOTE_PAIRS_H

#include "transparent/remote/direct.h"

/* After a piece through the companions, waits for any rank expect another until this many are
 * direct. */
#define RELAYED_MEMORY 16U

/* A copy of the body follows, unless it is lent. */
typedef struct outgoing {
    kept_piece kept;
    const void *body;
    fabric_frame frame;
} outgoing;

typedef struct peer {
    kept_pair pair;
    const outgoing *half_sent; /* its bulk has yet to follow its frame */
    struct peer *next_busy;
    bool is_busy;    /* it is in that list */
    bool is_invited; /* a piece for it has come before there was an endpoint */
    uint32_t relayed;
    double addressed_at, retry_at;
} peer;

typedef struct pairs_state {
    direct_user user;
    uint16_t session;
    kept_rank own;
    peer *peers;          /* NULL until the lane is needed */
    uint64_t port_key;    /* as last seen */
    bool is_wanted;       /* the next poll opens the endpoint */
    bool needs_companion; /* a frame waits for this rank to record */
    uint32_t lately_relayed;
    uint64_t releases;
} pairs_state;

extern pairs_state pairs;

/* Each MPI program of a rank has its own key. */
static inline uint64_t pairs_key(uint64_t lane_key)
{
    return lane_key ^ pairs.session;
}

/* Notices a restore or a failure. Returns whether the lane may be used. */
bool pairs_review(void);
/* Opens the endpoint unless it is open. false: it has failed. */
bool pairs_open(void);
/* Reads a PIECE_LANE, whose body has `bytes`. Call it only if the lane may be used. */
void pairs_read_note(const port_piece *piece, uint32_t bytes);
/* Warns that the handshake with this peer does not complete. */
void pairs_warn_silent(const peer *p);

/* Makes the pair's steps, and marks it as busy if one has to wait. Returns whether it made any. */
bool pairs_serve(peer *p);
void pairs_mark_busy(peer *p);
bool pairs_serve_busy(void);
bool pairs_are_busy(void);
void pairs_ask_all(void);
/* Call it after polls that find nothing. It looks for lost frames. */
void pairs_watch(void);

#endif
