/* The lane between hosts: the protocol of transparent/port/kept.h over the program's endpoint. */
#ifndef CAIRN_MPI_REMOTE_DIRECT_H
#define CAIRN_MPI_REMOTE_DIRECT_H

#include "mpi/route.h"
#include "transparent/remote/fabric.h"

typedef struct direct_user {
    uint32_t (*taken)(uint32_t from);                                         /* inbox_taken */
    bool (*relay)(const port_piece *piece, const void *body, uint32_t bytes); /* routes_relay */
} direct_user;

/* The endpoint is opened only when a piece has to leave the host, or an address has come. */
void direct_open(const direct_user *user, uint16_t session);
/* For MPI_Finalize: no more pieces are kept, and those that are will be acknowledged. */
void direct_finish(void);
void direct_close(void);

/* Whether this process has ever needed the lane. Until then it need not be polled. */
bool direct_is_in_use(void);
/* Whether the next piece of this rank, or of BACK_ANY, is expected without the companions' help. */
bool direct_reaches(uint32_t rank);
/* Whether the lane works for this rank already, or may yet. */
cairn_route direct_route(uint32_t rank);
/* Whether something that this rank has begun needs further polls. */
bool direct_is_busy(void);
/* Whether a restore would leave pieces to be repeated. */
bool direct_keeps_pieces(void);

/* Sends a numbered piece to piece->peer, if it returns KEPT_DIRECT. */
kept_way direct_put(const port_piece *piece, const void *body, uint32_t bytes);
/* Whether this piece, or an earlier one, is still kept. */
bool direct_holds(uint32_t to, uint32_t number);
/* Rises whenever a lent piece ceases to be kept. */
uint64_t direct_releases(void);

/* Does all that is to be done, also after a restore. Returns whether anything has moved. Neither
 * this nor the next may be called while a piece is being taken. */
bool direct_poll(void);
/* A piece of this session is first in `down`. PIECE_LANE needs nothing more. */
void direct_note_relayed(const port_piece *piece, uint32_t bytes);
/* An arrival whose piece can be taken now, or NULL. */
fabric_arrival *direct_due(void);
/* Receives its bulk at `place`. Returns NULL, and the arrival is due again later; or else the
 * address of the complete bulk, which is the `place` of an earlier call. */
const void *direct_land(fabric_arrival *arrival, char *place);
void direct_taken(fabric_arrival *arrival);

#endif
