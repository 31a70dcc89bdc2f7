/* Which processes of other hosts have ended, and which of those that are silent exist: their kernels say so.
 *
 * A tether is a TCP connection that is silent once it is tied. When a process ends, however it does, its kernel closes
 * the connection, and the other end is told: FIN. So who holds a tether of a process learns of its end at once, and for
 * certain, as by a pidfd on its own host (watch.h). What does not count as an end: a connection that breaks in any
 * other way (RST, a timeout), and one over which the process has not named itself, since a port of an address may be
 * somebody else's. Nothing comes when a host loses its power or its network: that is what silence is for.
 *
 * And a kernel takes connections for a process that listens, even one that is stopped or has to wait for a core. So
 * who is asked and connects exists; who is asked again and again and does not, but did before, is out of reach.
 *
 * A probe is a UDP datagram to the same port number. A thread of the probed process answers it. That
 * thread takes no lock, touches no file and needs no new descriptor, so it answers whatever the other
 * threads are blocked on. A stopped process does not answer.
 *
 * Anybody can reach the port, and a peer's address may lead to a stranger. So the token is never
 * sent: each message has a proof of it (proof.h), and one without gets no reply.
 *
 * IPv4. Not thread-safe. Nothing here waits. */
#ifndef CAIRN_DETECTOR_TETHER_H
#define CAIRN_DETECTOR_TETHER_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_TETHER_NONE          UINT32_MAX
#define CAIRN_TETHER_ADDRESSES_MAX 8
#define CAIRN_TETHER_TAKEN_MAX     64u /* more tethers of this process than that are not given out */

typedef struct cairn_tether cairn_tether;

typedef enum cairn_tether_word {
    CAIRN_TETHER_UNKNOWN,    /* it was not asked for long enough, or never answered */
    CAIRN_TETHER_EXISTS,     /* its kernel has just answered                 */
    CAIRN_TETHER_UNREACHABLE /* it did answer once, and does not any more         */
} cairn_tether_word;

/* What others need in order to reach a process. */
typedef struct cairn_tether_address {
    uint64_t token;
    uint32_t port, count;
    uint32_t hosts[CAIRN_TETHER_ADDRESSES_MAX]; /* IPv4, in network byte order */
} cairn_tether_address;

typedef struct cairn_tether_options {
    uint64_t token;                 /* which strangers cannot guess; 0: a random one */
    const char *interface;          /* to listen on; NULL: see `loopback` */
    bool loopback;                  /* listen on 127.0.0.1; false: on all interfaces */
    uint16_t first_port, last_port; /* 0: the kernel chooses */
    /* The answer to a probe, not 0. Called by the answering thread; must not block. NULL: 1. */
    uint8_t (*state)(void *context);
    void *context;
} cairn_tether_options;

/* Sets the ports from "FIRST-LAST". Returns false if the text is no such range. */
bool cairn_tether_parse_ports(const char *text, cairn_tether_options *options);

/* To peers 0 .. peers - 1, none of them held yet; this process listens from now on, until it ends or forever: to close
 * this means for the others that it has ended. CAIRN_E_NOMEM; CAIRN_E_IO: errno says why,
 * ENODEV if the interface has no IPv4 address and EADDRINUSE if no port of the range is free. */
cairn_status cairn_tether_open(cairn_tether **out, uint32_t peers, const cairn_tether_options *options);
void cairn_tether_close(cairn_tether *t); /* NULL-safe */

const cairn_tether_address *cairn_tether_own_address(const cairn_tether *t); /* lives as long as t */

/* From now on `peer` is the process with this address; a tether of another one is let go. Memory and time depend on
 * the highest peer that was met. CAIRN_E_INVALID: peer, the port or the count is out of range. */
cairn_status cairn_tether_meet(cairn_tether *t, uint32_t peer, const cairn_tether_address *address);
void cairn_tether_forget(cairn_tether *t, uint32_t peer);
bool cairn_tether_met(const cairn_tether *t, uint32_t peer);

/* Hold a tether of this peer, which was met. It is tied in the course of the polls that follow; if it cannot be, or
 * breaks, that is tried again now and then. */
void cairn_tether_hold(cairn_tether *t, uint32_t peer);
bool cairn_tether_holds(const cairn_tether *t, uint32_t peer); /* it is tied */

/* Take in what came; now_us: of a monotonic clock. A peer whose process has ended, each once and then forgotten;
 * CAIRN_TETHER_NONE: no other one. To be called every few hundredths of a second. */
uint32_t cairn_tether_poll(cairn_tether *t, uint64_t now_us);
/* For poll(2): readable when something has come. */
int cairn_tether_fd(const cairn_tether *t);

/* Ask the kernel of a peer that was met, as often as is looked at it: the questions of one silence are one after the
 * other, a pause between two calls proves nothing, and cairn_tether_relent ends them. */
cairn_tether_word cairn_tether_ask(cairn_tether *t, uint32_t peer, uint64_t now_us);
void cairn_tether_relent(cairn_tether *t, uint32_t peer);

/* Probe a peer that was met, at most every 50 ms. Returns the state in the newest answer that has
 * arrived since the last call, or 0. */
uint8_t cairn_tether_probe(cairn_tether *t, uint32_t peer, uint64_t now_us);

#endif
