/* Links: MPI point-to-point, cut down to what channels need. Only the files link*.c of libcairn call
 * MPI. In libcairnmpi their calls go to PMPI_* (package/Libraries.cmake).
 *
 * A frame is an envelope with a short payload. It arrives whole or not at all, even when its sender
 * dies. Frames of one sender arrive in order, but those of the consensus may overtake others. Longer
 * payloads travel straight between the two buffers, announced by a frame.
 *
 * The link to a peer is made at its first use. Time and resident memory depend on the peers that a
 * rank talks to, and not on how many there are.
 *
 * An error of MPI is a failure of the peer, and no call returns it: the peer is muted, its transfers
 * never end, and cairn_link_failed names it. So what it gets, and what comes from it, has no gaps.
 *
 * Nothing here blocks: what may not be done at once returns an operation to be tested. Not thread-safe: the caller
 * serialises. */
#ifndef CAIRN_CHANNEL_LINK_H
#define CAIRN_CHANNEL_LINK_H

#include "foundation/base/copier.h"
#include "rank/channel/envelope.h"

#include <cairn/status.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct cairn_link cairn_link;
typedef struct cairn_transfer cairn_transfer; /* a long payload on its way */

typedef struct cairn_frame {
    uint32_t from;
    const cairn_envelope *envelope; /* these point into the slot: valid until cairn_link_consume */
    const uint64_t *vector;
    const void *payload;
} cairn_frame;

typedef struct cairn_link_options {
    bool vectors;    /* envelopes carry vector clocks */
    uint32_t spares; /* the last ranks of the launch that are no processes */
    bool is_alone;   /* this is the only rank, and its owner needs no MPI, so that is never called */
} cairn_link_options;

/* What MPI is asked for if cairn_link_open begins it. MPI_THREAD_SERIALIZED, unless a program's threads
 * are to call it at once. */
extern int cairn_link_threads;
/* Set while this rank is in a blocking MPI call that a failed peer may never let return. Any thread
 * may read it. It announces no data, so relaxed stores suffice. */
extern atomic_bool cairn_link_blocks;

/* Begins MPI if nobody has. Peers are numbered: first the processes, then the spares. */
cairn_status cairn_link_open(cairn_link **out, int *argc, char ***argv, const cairn_link_options *options,
                             cairn_error *error);
/* All ranks run on one host. */
bool cairn_link_is_one_host(const cairn_link *link);
bool cairn_link_outlives_peers(void); /* this MPI lets a rank continue after another has failed */

/* Ends MPI if cairn_link_open began it. Collective among those that are not lost, once all traffic has ended. */
void cairn_link_close(cairn_link *link);
/* Process `peer` is dead, or counts as dead: nothing is sent to it or taken from it from now on. What MPI still holds
 * for it (receives, sends on their way, their buffers) is left to MPI for good and never waited for: a receive that was
 * matched to the beginning of a long message of a dead process ends neither by itself nor by MPI_Cancel. The newest frame
 * to it is given to MPI even if frames wait; those before it are left out. */
void cairn_link_lose(cairn_link *link, uint32_t peer);
/* Are MPI's own waits to give the core away? Not at first, if cairn_link_open has begun MPI; else this does nothing. */
void cairn_link_yield(const cairn_link *link, bool yields);
/* Whether MPI protects its objects against other threads. Not at first, if cairn_link_open has begun it with
 * MPI_THREAD_SERIALIZED; else this does nothing. No other thread may be in MPI meanwhile. */
void cairn_link_use_locks(const cairn_link *link, bool uses);
/* From now on the rank that was peer `spare` is peer `process`, whose rank is lost. In `spare` itself, too: its own
 * number changes. There is no peer `spare` any more. */
void cairn_link_carry(cairn_link *link, uint32_t process, uint32_t spare);
/* Agreements (below) are among the processes from now on, without the spares. */
void cairn_link_part(cairn_link *link);
/* The rank behind this number has ended, for certain: nothing more is said to it. Open MPI's TCP transport takes writing to
 * a closed connection badly: it reports an "invalid connection state" at every turn from then on. */
void cairn_link_mute(cairn_link *link, uint32_t peer);
/* The peer is about to be lost, and a last frame is only in case it is alive. This mutes it where a send to a dead rank
 * may never return. */
void cairn_link_suspect(cairn_link *link, uint32_t peer);
bool cairn_link_takes(const cairn_link *link, uint32_t peer); /* there is one, and its end is not known */
/* A process for which MPI has reported an error at least `seconds` ago, and that has not been muted
 * or lost by the caller since. UINT32_MAX: none. */
uint32_t cairn_link_failed(cairn_link *link, double seconds);
/* From now on an RDMA connection that breaks does not abort this rank. Its peer is unknown, so the
 * caller must poll cairn_link_is_broken. */
void cairn_link_tolerate_breaks(void);
/* Whether, for `seconds`, more of those have been broken than the caller has muted or lost peers. */
bool cairn_link_is_broken(const cairn_link *link, double seconds);
uint32_t cairn_link_self(const cairn_link *link);
uint32_t cairn_link_count(const cairn_link *link); /* of peers */
uint32_t cairn_link_processes(const cairn_link *link);
#define CAIRN_LINK_RECEIVES_MAX 64
typedef struct cairn_link_use {
    uint32_t links;
    uint32_t receives; /* posted ahead, or ready to be: at most CAIRN_LINK_RECEIVES_MAX */
    uint32_t lanes;    /* that a poll for anybody looks at */
} cairn_link_use;
cairn_link_use cairn_link_usage(const cairn_link *link);
/* The longest payload of a frame to any peer. */
size_t cairn_link_frame_max(const cairn_link *link);
/* End the whole job; does not return. */
void cairn_link_abort(cairn_link *link, int code) __attribute__((noreturn));

/* Send a frame to another process; payload (envelope->bytes bytes unless CAIRN_FLAG_LONG) is copied. */
cairn_status cairn_link_send(cairn_link *link, uint32_t to, const cairn_envelope *envelope, const uint64_t *vector,
                             const void *payload);
/* Frames to this process that MPI has not taken yet: many when it is paused or dead. MPI is not given more than about a
 * hundred that the process has not taken, since what it keeps for one takes room from the others. */
uint32_t cairn_link_backlog(const cairn_link *link, uint32_t to);
/* What waits here before a new frame of the consensus: only others of it, since they go first. */
uint32_t cairn_link_urgent_backlog(const cairn_link *link, uint32_t to);
/* Begin to send / receive a payload that some frame has told of. The receives of one sender are begun in the order of
 * their sends. data is borrowed until cairn_transfer_done says true, which also frees the transfer. */
cairn_status cairn_link_send_long(cairn_link *link, uint32_t to, const void *data, size_t bytes,
                                  cairn_transfer **transfer);
cairn_status cairn_link_receive_long(cairn_link *link, uint32_t from, void *data, size_t bytes,
                                     cairn_transfer **transfer);
/* Sends a payload of any length. It is in the frame, and *transfer is NULL, if that is faster on
 * this link. Otherwise the frame gets CAIRN_FLAG_LONG, and announces it. */
cairn_status cairn_link_send_message(cairn_link *link, uint32_t to, const cairn_envelope *envelope,
                                     const uint64_t *vector, const void *data, cairn_transfer **transfer);
/* The same for a long payload that is packed while it is sent. The copier is borrowed like `data`. */
cairn_status cairn_link_send_pieces(cairn_link *link, uint32_t to, const cairn_envelope *envelope,
                                    const uint64_t *vector, cairn_copier *copier, cairn_transfer **transfer);
/* Such payloads travel as trains of pieces, which advance only in cairn_transfer_done and in this call.
 * Returns whether one has advanced since the last call. */
bool cairn_link_move_trains(cairn_link *link);
bool cairn_link_has_trains(const cairn_link *link);
/* The payloads that one sender announces are received in the order of their frames, by one of the
 * next three calls, while the frame is open. *transfer is set to NULL if all is done at once. */
cairn_status cairn_link_receive_announced(cairn_link *link, const cairn_frame *frame, void *data,
                                          cairn_transfer **transfer);
/* The same for one that is copied out of the sender's memory (CAIRN_FLAG_PULL). false: the sender has ended, or it
 * failed; the frame is as it was. */
bool cairn_link_pull_announced(const cairn_link *link, const cairn_frame *frame, void *data);
/* Or it is left with the sender for now, until cairn_transfer_pull. NULL: no memory. */
cairn_transfer *cairn_link_leave_announced(cairn_link *link, const cairn_frame *frame);
bool cairn_transfer_is_left(const cairn_transfer *transfer);
/* CAIRN_OK: it is done, and the transfer freed. CAIRN_E_PEER: the sender has ended, and the transfer will never be
 * done. CAIRN_E_MPI: it failed. CAIRN_E_AGAIN: it comes through MPI, perhaps since the kernel refuses to copy it; call
 * cairn_transfer_receive. cairn_link_receive_announced leaves a payload that is refused. */
cairn_status cairn_transfer_pull(cairn_transfer *transfer, void *data);
void cairn_transfer_receive(cairn_link *link, cairn_transfer *transfer, void *data);
/* Instead of those two: the copier unpacks a payload that is left, piece by piece, until the transfer is
 * done. Returns how many bytes it gets so. If that is not all, the transfer is still left, and whole:
 * it is a single message of MPI, or the sender's memory cannot be read. */
size_t cairn_transfer_unpack(cairn_link *link, cairn_transfer *transfer, cairn_copier *copier);
/* Stands for a transfer that has not begun: always the same one, never done and never freed. */
cairn_transfer *cairn_transfer_pending(void);
bool cairn_transfer_done(cairn_link *link, cairn_transfer *transfer);

/* The next frame of process `from`, or of anybody. One frame may be open at a time; consume it before the next poll. */
bool cairn_link_poll(cairn_link *link, uint32_t from, cairn_frame *frame);
bool cairn_link_poll_any(cairn_link *link, cairn_frame *frame);
void cairn_link_consume(cairn_link *link, const cairn_frame *frame);
/* Instead of that: the open frame stays the next one of its sender. false: it must be consumed. */
bool cairn_link_put_back(cairn_link *link);

/* Sleep for less than a second, or until a process of this host has sent something. */
void cairn_link_rest(cairn_link *link, long nanoseconds);
/* The same, but frames with CAIRN_FLAG_ROUTINE do not end it. */
void cairn_link_doze(cairn_link *link, long nanoseconds);
/* Such a doze in two steps, for a thread that sleeps while others use the link. The first returns
 * whether the second is sure to end when a frame comes. A rest or doze of another thread ends it too. */
bool cairn_link_arm(cairn_link *link);
void cairn_link_await(cairn_link *link, long nanoseconds);
void cairn_link_rouse(cairn_link *link); /* ends a sleep, or the next rest if there is none. In any thread */
/* Whatever comes ends it, and nothing else is to be looked after: no process is on another host,
 * and nothing is on its way. */
bool cairn_link_may_rest(const cairn_link *link);
/* Frames or long payloads are under way that advance only while the link is polled. */
bool cairn_link_has_transfers(const cairn_link *link);
/* The file of this process's bell (bell.h), which stays the link's. -1: there is none, and errno says why. */
int cairn_link_share_bell(cairn_link *link);

/* What is to be done while an agreement (below) waits for the others; NULL: nothing. */
void cairn_link_set_idle(cairn_link *link, void (*idle)(void *context), void *context);
/* Asked again and again while an agreement waits: a peer without which it would wait in vain, or UINT32_MAX. NULL: nobody
 * is asked. */
void cairn_link_set_ended(cairn_link *link, uint32_t (*ended)(void *context), void *context);
/* Agreements at the start of a launch, before there is any traffic of the job. Collective. Wait at most `seconds`;
 * CAIRN_E_TIMEOUT, and CAIRN_E_PEER (set_ended), name `what`. */
cairn_status cairn_link_broadcast(cairn_link *link, void *data, size_t bytes, double seconds, const char *what,
                                  cairn_error *error);
/* One number of each process, to all: values[count]. */
cairn_status cairn_link_gather(cairn_link *link, uint64_t value, uint64_t *values, double seconds, const char *what,
                               cairn_error *error);
cairn_status cairn_link_max(cairn_link *link, uint64_t *value, double seconds, const char *what, cairn_error *error);
cairn_status cairn_link_max_each(cairn_link *link, uint64_t *values, size_t count, double seconds, const char *what,
                                 cairn_error *error);
/* The same without a limit. It calls `is_late` once if it has waited for `seconds`. */
cairn_status cairn_link_max_unlimited(cairn_link *link, uint64_t *values, size_t count, double seconds,
                                      void (*is_late)(void *context), void *context, cairn_error *error);
/* Modulo 2^64. */
cairn_status cairn_link_sum(cairn_link *link, uint64_t *value, double seconds, const char *what, cairn_error *error);

#endif
