/* The state of sim_kept; main.c has its properties. Each function that returns bool is one event,
 * and returns false if that cannot happen now. */
#ifndef CAIRN_TESTS_SIM_KEPT_WORLD_H
#define CAIRN_TESTS_SIM_KEPT_WORLD_H

#include "../chance.h"
#include "../seeds.h"
#include "transparent/port/kept.h"

#define RANKS_MAX   4U
#define PIECES_MAX  24U /* of a pair, with the final one */
#define BUFFERS_MAX 4U
#define QUEUE_MAX   48U
#define FRAME_BYTES 200U /* a longer piece is a bulk */
#define PIECE_BYTES 400U

/* What passes the companions. A piece is KEPT_SEND or KEPT_REPEAT, and a marker KEPT_NOTHING. */
typedef struct relayed {
    kept_step kind;
    uint32_t from;
    uint32_t number; /* of a piece; a reply's count; an endpoint */
    uint64_t value;  /* a piece's content; the key; an attempt */
} relayed;

typedef struct queue {
    uint32_t count;
    relayed items[QUEUE_MAX];
} queue;

typedef struct outgoing {
    kept_piece kept;
    uint64_t content; /* overwritten when the piece is no longer kept */
} outgoing;

typedef struct packet {
    enum { PACKET_SIGNAL, PACKET_PIECE, PACKET_HEADER, PACKET_BULK } kind;
    kept_frame head;
    uint32_t number;
    uint32_t endpoint; /* the receiver's */
    uint64_t content;
    const uint64_t *source; /* the sender's memory, until the network has read it */
} packet;

typedef enum arrival_state {
    ARRIVAL_FREE,
    ARRIVAL_FILLED, /* the completion is still to come */
    ARRIVAL_UNREAD,
    ARRIVAL_READ,
    ARRIVAL_LANDING,
    ARRIVAL_WRITTEN, /* the same for its bulk */
    ARRIVAL_LANDED
} arrival_state;

typedef struct arrival {
    arrival_state state;
    packet packet;
} arrival;

typedef struct peer {
    kept_pair pair;
    outgoing pieces[PIECES_MAX];
    const outgoing *half_sent;
    uint32_t sent, taken;
    uint32_t endpoint;
    uint32_t failures; /* in this launch */
    bool is_invited;
    bool has_asked; /* for a handshake, with the present endpoint */
} peer;

/* A call of the driver that is half done: a cut may fall here. */
typedef struct pending {
    enum { PENDING_NONE, PENDING_STEP, PENDING_READ, PENDING_NOTE } kind;
    uint32_t index; /* of a peer, or of an arrival */
    kept_step step;
    uint32_t taken;
    kept_frame head;
    uint64_t stamp;
    relayed note;
} pending;

/* All that a snapshot has of a rank. A restore copies it back to the same address. */
typedef struct image {
    kept_rank own;
    peer peers[RANKS_MAX];
    arrival arrivals[BUFFERS_MAX];
    pending pending;
    queue down;
    uint64_t key;      /* as last seen */
    uint32_t endpoint; /* 0: none is open */
    bool has_failed, is_given_up, has_ended;
} image;

typedef struct rank {
    image image;
    uint64_t stamp;
    uint32_t endpoint; /* the one that really exists */
    uint32_t asleep;   /* ticks for which the program computes */
} rank;

/* From one rank to another. */
typedef struct way {
    uint32_t base, pieces; /* the first number, and how many the program sends */
    queue channel;
    packet packets[QUEUE_MAX];
    uint32_t packet_count;
    bool is_recording;
    bool is_near;     /* on one host in this launch */
    bool is_filtered; /* no frame ever passes */
    bool is_stuck;    /* none passes any more */
    bool has_broken;  /* a packet was lost with an error */
    bool has_error;   /* which the sender's endpoint has yet to report */
    uint32_t carried; /* the generations before this one have had frames, or have ended */
} way;

typedef struct totals {
    uint64_t events, direct, relayed, repeats, duplicates, early, waits;
    uint64_t snapshots, abandoned, restores, failures, losses, timeouts, foreign;
    uint64_t errors, broken, renewed;
} totals;

typedef struct world {
    uint32_t count, buffers, capacity;
    uint32_t lent_one_in, busy_one_in;
    bool bulks_block; /* nothing overtakes a bulk that has no buffer yet */
    bool filter_drops;
    bool reuses_ports; /* a rank's new endpoint has the address of its old one */
    bool is_slow;
    bool may_finish;

    rank ranks[RANKS_MAX];
    way ways[RANKS_MAX][RANKS_MAX];
    uint64_t key; /* 0: this launch has no fabric */
    uint32_t endpoints;
    bool has_lost, has_broken; /* in this launch: without an error, and with one */

    uint64_t attempt;
    bool is_attempt_open;
    uint32_t markers_left;
    image recorded[RANKS_MAX], committed[RANKS_MAX];

    chance chance;
    totals *totals;
    seeds_outcome *outcome;
    FILE *trace;
} world;

extern world sim;

#define TRACE(...) ((void)(sim.trace != NULL && fprintf(sim.trace, __VA_ARGS__) > 0))

/* --- main.c --- */
void fail(const char *property, const char *what, uint32_t self, uint32_t other);
uint64_t content_of(uint32_t from, uint32_t to, uint32_t number);
void check_snapshot(void);

/* --- driver.c --- */
bool driver_put(uint32_t self, uint32_t to);
bool driver_serve(uint32_t self, uint32_t to);
bool driver_review(uint32_t self, uint32_t unused);
bool driver_invite(uint32_t self, uint32_t to);
bool driver_doubt(uint32_t self, uint32_t to);
bool driver_read(uint32_t self, uint32_t index);
bool driver_take(uint32_t self, uint32_t index);
bool driver_take_relayed(uint32_t self, uint32_t unused);
bool driver_continue(uint32_t self, uint32_t unused);
bool driver_finish(uint32_t self, uint32_t unused);
/* false: the core has found that a pair has failed. */
bool driver_tick(uint32_t self);

/* --- network.c --- */
/* Whether a send would be refused until something else has happened. */
bool network_is_full(uint32_t from, uint32_t to);
bool network_send(uint32_t from, uint32_t to, const packet *sent);
void network_close(uint32_t self);
bool network_fetch(uint32_t from, uint32_t to);
bool network_deliver(uint32_t from, uint32_t to);
bool network_complete(uint32_t self, uint32_t index);
bool network_lose(uint32_t from, uint32_t to);
bool network_break(uint32_t from, uint32_t to);
bool network_fail(uint32_t self, uint32_t unused);
bool network_forge(uint32_t from, uint32_t to);

/* --- companions.c --- */
bool companions_are_full(uint32_t from, uint32_t to);
bool companions_relay(uint32_t to, relayed item);
relayed queue_pop(queue *q);
bool companions_deliver(uint32_t from, uint32_t to);
bool companions_begin(uint32_t self, uint32_t unused);
bool companions_record(uint32_t self, uint32_t unused);
bool companions_abandon(uint32_t unused, uint32_t unused_too);
/* Starts all ranks from the committed images, with a new placement. */
bool companions_launch(uint32_t unused, uint32_t unused_too);

#endif
