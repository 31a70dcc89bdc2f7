/* The lane between hosts, as one rank sees it: pieces that travel through a network which no
 * snapshot contains (docs/internals/direct.md). A pure core; the caller owns all memory.
 *
 * Two rules make any set of recorded ranks consistent. The sender keeps a piece until the receiver
 * has acknowledged it, so none is lost. Every frame carries the last attempt that its sender has
 * recorded, and stays unread until the receiver has recorded it too, so neither a piece nor an
 * acknowledgement comes from after the cut.
 *
 * A pair exchanges addresses through the companions, and uses the network only after frames have
 * passed it both ways. When the endpoint is gone, the kept pieces are repeated through the
 * companions before any newer piece, and the receiver drops those that it has taken already.
 *
 * A network may lose frames without an error, as when a connection is reset while it is idle. So a
 * sender that gets no acknowledgement sends reminders through the companions. A receiver that
 * replies is polling: if it still takes nothing, the pair has failed. After an error a rank sends a
 * reminder at once. The reply proves that the peer's endpoint was open, so the pair has failed too.
 *
 * Only a closed endpoint is sure to touch no buffer. So a failure ends the present generation of
 * endpoints: the rank closes its own and withdraws its address, and whoever had that does the same.
 * The pairs then shake hands again in the next generation, which has another key. A pair that
 * cannot connect, or has failed too often, stays with the companions. */
#ifndef CAIRN_PORT_KEPT_H
#define CAIRN_PORT_KEPT_H

#include <stdbool.h>
#include <stdint.h>

#define KEPT_PIECE_COST 128U /* beside its bytes */

enum {
    KEPT_HEARD = 1, /* a frame of the receiver has reached the sender */
    KEPT_ASKS = 2,
    KEPT_LENT = 4 /* a send waits for the acknowledgement of this piece */
};

/* The start of every frame. A piece may follow. */
typedef struct kept_frame {
    uint64_t key; /* kept_key */
    uint64_t stamp;
    uint32_t from;
    uint32_t taken; /* the receiver's pieces that the sender has taken */
    uint32_t asked; /* with KEPT_ASKS: the sender waits until this many of its own are acknowledged */
    uint32_t flags;
} kept_frame;

typedef struct kept_piece {
    struct kept_piece *next;
    uint32_t number;
    uint32_t bytes;
    bool is_lent; /* its bytes stay in the program's buffer */
} kept_piece;

/* The first four are in bytes, with KEPT_PIECE_COST for each piece. One piece may exceed them. */
typedef struct kept_limits {
    uint64_t pair;        /* kept for one receiver */
    uint64_t copies;      /* kept for all receivers, without lent bytes */
    uint64_t reserve;     /* kept for one receiver, however much the others have */
    uint64_t unasked;     /* kept for one receiver before it is asked to acknowledge */
    uint32_t failures;    /* of a pair, after which it is not tried again */
    uint32_t generations; /* in a launch, after which no endpoint is opened */
} kept_limits;

/* What the pairs of a rank share. */
typedef struct kept_rank {
    kept_limits limits;
    uint32_t rank;
    uint32_t generation; /* the caller sets it to 0 after a restore */
    bool is_finishing;   /* no more pieces are kept */
    uint64_t copied, unasked;
    uint64_t pieces;
} kept_rank;

/* Zero at first. */
typedef struct kept_pair {
    kept_piece *first, *last;
    kept_piece *unsent;
    uint64_t bytes, unasked;
    uint32_t acknowledged; /* pieces, if has_acknowledged */
    uint32_t asked;        /* pieces, if asks */
    uint32_t awaited;      /* the peer's `asked`, if is_asked */
    bool has_acknowledged, asks, is_asked;
    bool owes_address, has_told, has_address, has_heard, is_open;
    bool owes_frame, owes_withdrawal, repeats;
    bool owes_reminder, awaits_reply, owes_reply;
    bool is_doubted; /* there was an error */
    bool is_probed;  /* the last reminder has left after that */
    uint8_t quiet_ticks, failures;
} kept_pair;

/* ---------------------------------------------------------------- the handshake */

/* The key of the present generation. That of the launch is random, and new after every restore. */
uint64_t kept_key(const kept_rank *own, uint64_t launch_key);
/* Whether the lane may be tried for this pair, or for any if that is NULL. */
bool kept_is_allowed(const kept_rank *own, const kept_pair *pair);
/* The rank has an endpoint, and pieces for this peer. */
void kept_invite(const kept_rank *own, kept_pair *pair);
/* After KEPT_ADDRESS: the rank has an endpoint, which has accepted the peer's address. */
void kept_addressed(const kept_rank *own, kept_pair *pair, uint32_t peer);
/* The endpoint has refused the address instead, so the pair is not tried again. */
void kept_refused(const kept_rank *own, kept_pair *pair);

/* ---------------------------------------------------------------- failures */

/* The endpoint has reported that a message to or from this peer is lost. */
void kept_doubt(kept_pair *pair);
/* This pair has failed, or the endpoint as a whole if it is NULL. Close the endpoint next. */
void kept_failed(kept_rank *own, kept_pair *pair);
/* The endpoint is gone, and touches no buffer any more. Call it for every pair. `withdraws`: it was
 * closed and not lost by a restore, so the peer must be told. That one then closes its own. */
void kept_closed(kept_rank *own, kept_pair *pair, bool withdraws);

/* ---------------------------------------------------------------- sending */

typedef enum kept_way { KEPT_RELAYED, KEPT_DIRECT, KEPT_WAIT } kept_way;

/* The way of the next piece. After KEPT_WAIT the pair may have a new step. */
kept_way kept_choose(kept_rank *own, kept_pair *pair);
/* After KEPT_DIRECT. */
void kept_add(kept_rank *own, kept_pair *pair, kept_piece *piece);
/* Asks the peer to acknowledge all pieces. Call it for every pair when kept_must_ask_all says so,
 * and after setting is_finishing. */
void kept_ask(kept_rank *own, kept_pair *pair);
bool kept_must_ask_all(const kept_rank *own);
/* Whether this piece, or an earlier one, is still kept. */
bool kept_holds(const kept_pair *pair, uint32_t number);

/* Call it for every pair at intervals that are long for the network. false: frames are lost, so
 * call kept_failed. */
bool kept_tick(kept_rank *own, kept_pair *pair);

typedef enum kept_step {
    KEPT_NOTHING,
    KEPT_WITHDRAW, /* through the companions: the earlier generations have ended */
    KEPT_TELL,     /* through the companions: the address */
    KEPT_REMIND,   /* through the companions */
    KEPT_REPLY,    /* through the companions: `taken` */
    KEPT_REPEAT,   /* through the companions: `first` */
    KEPT_SEND,     /* a frame with `unsent` */
    KEPT_SIGNAL,   /* a frame without a piece */
    KEPT_RELEASE   /* `first` is acknowledged */
} kept_step;

/* A step through the companions other than KEPT_REPEAT. */
typedef struct kept_note {
    kept_step step;
    uint32_t taken;
    uint64_t key;
} kept_note;

/* What is to be done next. `taken` counts the peer's pieces that this rank has taken, by any
 * way. */
kept_step kept_next(const kept_pair *pair, uint32_t taken);
/* The frame of KEPT_SEND and KEPT_SIGNAL. Read the stamp after `taken`, and after kept_add. */
kept_frame kept_frame_for(const kept_rank *own, const kept_pair *pair, uint64_t launch_key, uint32_t taken,
                          uint64_t stamp);
kept_note kept_note_for(const kept_rank *own, kept_step step, uint64_t launch_key, uint32_t taken);
/* The step is done, with the same `taken`. Returns a piece that is no longer kept, or NULL. */
kept_piece *kept_done(kept_rank *own, kept_pair *pair, kept_step step, uint32_t taken);

/* ---------------------------------------------------------------- receiving */

/* Where a frame or a piece stands: it is dropped, read now, or left for later. */
typedef enum kept_turn { KEPT_PAST, KEPT_DUE, KEPT_EARLY } kept_turn;

/* Read the rank's stamp before its key: a restore in between changes both. */
kept_turn kept_frame_turn(const kept_rank *own, const kept_frame *frame, uint64_t stamp, uint64_t launch_key);
/* A frame that is due. Frames may be read in any order. */
void kept_read(kept_pair *pair, const kept_frame *frame);
/* The piece of this frame has been taken. */
void kept_took(kept_pair *pair, const kept_frame *frame);
kept_turn kept_piece_turn(uint32_t number, uint32_t taken);

typedef enum kept_news {
    KEPT_NO_NEWS,
    KEPT_OUTDATED, /* a later generation has begun: close the endpoint, and read the note again */
    KEPT_ADDRESS,  /* give the address to the endpoint */
    KEPT_BROKEN    /* call kept_failed for the pair */
} kept_news;

kept_news kept_read_note(kept_rank *own, kept_pair *pair, const kept_note *note, uint64_t launch_key);

#endif
