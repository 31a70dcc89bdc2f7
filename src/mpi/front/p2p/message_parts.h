/* The insides of messages, shared by message.c, message_state.c and request.c. */
#ifndef CAIRN_MPI_MESSAGE_PARTS_H
#define CAIRN_MPI_MESSAGE_PARTS_H

#include "mpi/front/front.h"

/* One that came before its receive. */
struct message {
    match_message match;       /* the core's; first */
    unsigned round;            /* request_round, if a program has claimed it */
    bool buffered;             /* back_count_buffered was told */
    back_deferred *deferred;   /* NULL: its bytes are in `data` */
    struct audit_label *label; /* from malloc, or NULL */
    uint64_t bytes;
    char data[];
};

extern match *message_core;

void message_start_send(request *r);
void message_start_receive(request *r);
/* false: it is not posted, since it has got its message. */
bool message_cancel_receive(request *r);
/* back_poll and back_await, for await.c. They handle the message that they get. */
bool message_poll(uint32_t from);
back_outcome message_await(back_need *need);
/* There is no receive for it yet. data NULL: back_fetch is to get the bytes of `waiting`. waiting
 * NULL: it comes from a snapshot. */
void message_keep(const match_head *head, const struct audit_label *label, size_t bytes, const void *data,
                  const back_message *waiting);
/* Tells the sender of a synchronous send that it is complete. */
void message_acknowledge(const match_head *head);

/* A synchronous send needs no answer any more. Nothing happens if it is not known. */
void message_answered(uint32_t from, uint64_t answer);

/* No message is claimed, and no strict send is open. */
void message_counts_undone(void);

/* ---------------------------------------------------------------- message_state.c */

/* A nonblocking receive has its message, but the program does not know yet; and now it does. */
void message_got(request *r);
void message_known(request *r);

#endif
