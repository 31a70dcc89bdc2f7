/* Failure detection over the spanning tree, as a pure core: time comes with the calls, and messages
 * and kernels are reached through cairn_suspicion_shell. It allocates O(neighbours + failures).
 *
 *   neighbours  A rank judges the silence of its parent and children (spanning/peers.h) with
 *               accrual.h, except that the leader alone judges the voters, and they alone judge it.
 *               Other traffic counts as a sign of life; a peer that has none is pinged.
 *   excuses     A silent peer is probed, and its silence counts from its last excuse on.
 *   reports     A rank reports its suspects to the leader, again and again. A report that lacks one
 *               retracts it. The leader suspects an accused peer only if it gets no answer either.
 *   examining   The children and the host of a silent peer may have lost their judges. The leader
 *               examines them all at once, and lists no new suspect until each has answered or is
 *               suspected too. So the ranks of a lost host are listed together.
 *   ends        The kernel reports the end of a neighbour, and of two peers from the other half of
 *               the launch, which are on another host. An end is certain: it goes to the leader, and
 *               from neighbour to neighbour to all ranks, whose tree then leaves that peer out.
 *
 * Invariants (cairn_suspicion_check): only the leader lists suspects or examines; only a judged peer
 * is suspected; each watched peer has a slot of its own; those of accrual.h. */
#ifndef CAIRN_DETECTOR_SUSPICION_H
#define CAIRN_DETECTOR_SUSPICION_H

#include "protocols/detector/accrual.h"

#define SUSPICION_NONE       UINT32_MAX
#define SUSPICION_VOTERS_MAX 7

/* The answer to a probe. */
typedef enum cairn_liveness { LIVENESS_NONE, LIVENESS_DRIVING, LIVENESS_STALLED, LIVENESS_IN_MPI } cairn_liveness;

typedef enum cairn_suspicion_kind {
    SUSPICION_PING = 1,
    SUSPICION_PONG,
    SUSPICION_REPORT, /* to the leader: all peers that the sender suspects for their silence */
    SUSPICION_ENDS    /* peers that have ended */
} cairn_suspicion_kind;

typedef struct cairn_suspect {
    uint32_t peer;
    uint32_t silence_ms; /* of a report, as the next */
    bool is_unreachable; /* its host's kernel has stopped answering */
} cairn_suspect;

typedef struct cairn_suspicion_message {
    cairn_suspicion_kind kind;
    uint32_t count;
    const cairn_suspect *suspects;
} cairn_suspicion_message;

/* None of these may call the core. A watched peer has a slot: the lowest number that is free. */
typedef struct cairn_suspicion_shell {
    void *context;
    /* No rank is this peer: it was declared lost, or is a spare that has got a process. */
    bool (*is_absent)(void *context, uint32_t peer);
    uint32_t (*host_of)(void *context, uint32_t peer);
    /* When other traffic last showed that the peer works; 0: never. */
    uint64_t (*heard)(void *context, uint32_t peer);
    /* The message is borrowed. Messages between two running peers arrive, and in order. */
    void (*send)(void *context, uint32_t to, const cairn_suspicion_message *message);
    /* Prepares probes of the peer, and with `holds` also cairn_suspicion_exited. false: it has ended. */
    bool (*watch)(void *context, uint32_t slot, uint32_t peer, bool holds);
    void (*unwatch)(void *context, uint32_t slot);
    /* Probes now and then, and returns the newest answer since the last call. */
    cairn_liveness (*probe)(void *context, uint32_t slot);
    /* The peer is on this host, and waits for a core or for the kernel. */
    bool (*is_busy)(void *context, uint32_t slot);
    /* What its kernel shows. With `insists` a remote kernel is asked; a call without it ends that. */
    cairn_accrual_word (*ask)(void *context, uint32_t slot, bool insists);
    /* The peer's end has become known here. */
    void (*ended)(void *context, uint32_t peer);
} cairn_suspicion_shell;

typedef struct cairn_suspicion_options {
    uint32_t self;
    uint32_t processes, count; /* peers: the processes, then the spares */
    uint32_t fanout;
    uint64_t lost_after_us; /* a fixed timeout in place of accrual.h; 0: none */
    cairn_accrual_options accrual;
} cairn_suspicion_options;

/* The peers that speak for the consensus group, as far as this rank knows. */
typedef struct cairn_suspicion_group {
    uint32_t leader; /* or SUSPICION_NONE */
    uint32_t voter_count;
    uint32_t voters[SUSPICION_VOTERS_MAX];
} cairn_suspicion_group;

typedef struct cairn_suspicion cairn_suspicion;

/* NULL: no memory, or the accrual options are out of their bounds. When memory runs out later, the
 * core watches fewer peers until it has some again. */
cairn_suspicion *cairn_suspicion_new(const cairn_suspicion_options *options, const cairn_suspicion_shell *shell,
                                     uint64_t now_us);
void cairn_suspicion_free(cairn_suspicion *core);

/* Judges, sends what is due, and renews the list of suspects. To be called every accrual.look_us at
 * least, and at cairn_suspicion_due. more_us: silence that every peer is allowed beyond the usual. */
void cairn_suspicion_look(cairn_suspicion *core, const cairn_suspicion_group *group, uint64_t now_us, uint64_t more_us);
uint64_t cairn_suspicion_due(const cairn_suspicion *core); /* CAIRN_ACCRUAL_NEVER: nothing is */
void cairn_suspicion_receive(cairn_suspicion *core, uint32_t from, const cairn_suspicion_message *message,
                             uint64_t now_us);
/* The kernel reports that the peer in this slot has ended. */
void cairn_suspicion_exited(cairn_suspicion *core, uint32_t slot, uint64_t now_us);
/* The rank that was peer `from`, perhaps this one, is `peer` from now on. */
void cairn_suspicion_moved(cairn_suspicion *core, uint32_t peer, uint32_t from, uint64_t now_us);

/* The lowest peer from `first` on that the leader suspects, or that has ended; or SUSPICION_NONE. */
uint32_t cairn_suspicion_next_suspect(const cairn_suspicion *core, uint32_t first);
uint32_t cairn_suspicion_next_ended(const cairn_suspicion *core, uint32_t first);
/* Microseconds since a suspect was last known to work, as of the last look. */
uint64_t cairn_suspicion_silence(const cairn_suspicion *core, uint32_t peer);
uint32_t cairn_suspicion_watched(const cairn_suspicion *core); /* how many peers */
size_t cairn_suspicion_bytes(const cairn_suspicion *core);     /* that it has allocated */
bool cairn_suspicion_check(const cairn_suspicion *core, const char **broken);

#endif
