/* What the files of the relay share. A file calls only those above it.
 *
 *   cards.c        the provider of libfabric for the job, and the warning of an unused card
 *   fabric.c       the settings of the program's endpoint for other hosts
 *   neighbours.c   the ranks of this host: their ports, and the stamps of the lanes between them
 *   observe.c      the program's events, counts and mistakes
 *   carry.c        pieces from `up` into the channels, and from these into `down`
 *   state.c        the state "messages"
 *   environment.c  the program's environment
 *   relay.c        the port, the report, and waiting */
#ifndef CAIRN_COMPANION_RELAY_PARTS_H
#define CAIRN_COMPANION_RELAY_PARTS_H

#include "foundation/os/host/devices.h"
#include "foundation/os/pid_handle.h"
#include "rank/runtime/runtime.h"
#include "transparent/companion/relay/relay.h"
#include "transparent/port/port.h"

enum { RELAY_PORT, RELAY_BELL, RELAY_EXTERNALS };

typedef struct relay_neighbour {
    uint32_t rank;
    port_header *front; /* of its port */
    uint32_t head;      /* of the lane from it, at the last stamp */
} relay_neighbour;

/* A piece that MPI still reads from `up`. */
typedef struct relay_send {
    cairn_request *request;
    uint32_t end; /* what may be released after it */
} relay_send;

/* A piece that has found no space in `down`. */
typedef struct relay_parcel {
    struct relay_parcel *next;
    uint32_t bytes; /* of the body */
    port_piece piece;
    char body[];
} relay_parcel;

typedef struct relay_account {
    uint64_t unconfirmed; /* bytes sent that may still be with the other companion */
    uint64_t delivered;   /* bytes that its sender has not been told of */
} relay_account;

struct cairn_relay {
    cairn_process *process;
    const cairn_step_task *task; /* of this launch; it is empty if the run has none */
    uint32_t rank, count;
    port own;
    cairn_tree_external externals[RELAY_EXTERNALS];

    /* neighbours.c */
    relay_neighbour *neighbours; /* by rising rank */
    size_t neighbour_count, neighbour_capacity;
    uint32_t local_rank, local_count; /* among the ranks of this host */
    uint32_t card_turn;               /* among those that are near the same network cards */
    uint64_t stamp;
    int fabric_fd;
    bool polls_link; /* the frames of some companion wake nobody */

    /* observe.c */
    uint64_t pulse; /* of the program, as last seen */
    double pulse_at;

    /* carry.c */
    uint32_t cursor; /* in `up`: all before it is sent */
    relay_send *sends;
    size_t first_send, send_count, send_capacity;
    stamped_writer down;
    relay_parcel *backlog, *last_parcel;
    relay_account *accounts;
    bool must_wake; /* the program */
    bool has_moved; /* since the last wait */
    cairn_pack stack;
    bool has_stack;
    char notice[CAIRN_RELAY_NOTICE_BYTES];
    double notice_due;

    /* state.c: what was loaded, until cairn_relay_begin applies it */
    char *loaded;
    size_t loaded_bytes;

    /* relay.c */
    cairn_tree *tree;
    cairn_pid_handle program; /* the MPI process; pid 0: it is not known */
    pid_t known;              /* its id as the port has it */
    bool is_gone;
    double checked_at;
    cairn_relay_phase told; /* by the last return of cairn_relay_wait */
    uint32_t waits;         /* of the program, as last seen */
    double quiet_since, shy_until;
};

/* Fails with the text as the process's last error. */
#define RELAY_FAIL(relay, ...) (cairn_enter((relay)->process), cairn_say((relay)->process, __VA_ARGS__))

/* --- cards.c --- */
#define RELAY_PROVIDER_BYTES 8U
/* Sets `provider` to the same name on all ranks, or to "" if the user has named one or no host has
 * a card. `settings` is the environment of cairn-fabric. Collective. */
cairn_status relay_choose_provider(cairn_relay *relay, const cairn_cards *cards, const cairn_pack *settings,
                                   char provider[static RELAY_PROVIDER_BYTES]);

/* --- fabric.c --- */
/* Sets *fd to a memfd with the environment of cairn-fabric, as strings that each end with a NUL; or
 * on all ranks to -1, if one has CAIRN_FABRIC=off. Collective. */
cairn_status relay_fabric_settings(cairn_relay *relay, const cairn_cards *cards, int *fd);

/* --- neighbours.c --- */
/* Finds the ranks of this host, and fills in the port's addresses and its list of lanes.
 * Collective. */
cairn_status relay_meet(cairn_relay *relay, uint64_t passed);
void relay_forget_neighbours(cairn_relay *relay);
void relay_stamp(cairn_relay *relay, uint64_t attempt);

/* --- observe.c --- */
void relay_observe_begin(cairn_relay *relay);
void relay_collect_events(cairn_relay *relay);
/* These take a PIECE_LABEL and a PIECE_FINDING with a body of `bytes`. false: a mistake is not recorded. */
void relay_take_label(cairn_relay *relay, const char *text, size_t bytes);
bool relay_take_finding(const cairn_relay *relay, const port_piece *piece, size_t bytes);

/* --- carry.c --- */
/* Drops all pieces and sends, which the runtime has made void, for a new port. */
void relay_reset(cairn_relay *relay);
/* Queues a piece for `down`. false: no memory. */
bool relay_queue(cairn_relay *relay, const port_piece *piece, const void *body, uint32_t bytes);
/* Moves all pieces that can move, and wakes the program if it has something to do. */
cairn_status relay_carry(cairn_relay *relay);

/* --- state.c --- */
cairn_status relay_save(void *relay, cairn_sink *sink);
cairn_status relay_load(void *relay, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count);
/* The version that a new port must have: that of the loaded state, if there is one. */
uint32_t relay_port_version(const cairn_relay *relay);
/* Puts the loaded state, if there is one, into a new port. */
cairn_status relay_apply_loaded(cairn_relay *relay);

#endif
