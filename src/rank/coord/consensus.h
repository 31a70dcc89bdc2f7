/* The runtime's member of the coordination service: a replica (coord/replica/replica.h) driven over MPI
 * frames, with a log thread. In every job that has a DIR; the acceptors' logs are in
 * DIR/consensus/acceptor-NNNNNN.
 *
 * The caller holds the gate (cairn_enter), unless said otherwise. */
#ifndef CAIRN_PROCESS_CONSENSUS_H
#define CAIRN_PROCESS_CONSENSUS_H

#include "foundation/rundir/heartbeat.h"
#include "protocols/coord/replica/group.h"
#include "protocols/coord/replica/replica.h"
#include "rank/runtime/runtime.h"

/* Join the service: in cairn_init, collective, after DIR is known. Returns when this process knows
 * of a leader and has applied what was chosen before. */
cairn_status cairn_consensus_start(cairn_process *p, cairn_error *error);
/* All processes have joined: clients outside the job are answered from here on. So each of their
 * writes has a later revision than cairn_consensus_begun, in every process. */
void cairn_consensus_serve(cairn_process *p);
uint64_t cairn_consensus_begun(const cairn_process *p);
void cairn_consensus_end(cairn_process *p);
/* A spare that takes a process's place takes its place in the group too: suspend as soon as it
 * knows (nothing is said in either name any more), resume as that member. An acceptor's log is
 * locked while who wrote it lives: CAIRN_E_BUSY after `seconds`. */
void cairn_consensus_suspend(cairn_process *p);
cairn_status cairn_consensus_resume(cairn_process *p, double seconds, cairn_error *error);
/* The rank that was peer `from` is this member from now on; UINT32_MAX: peer `from` is no more. */
void cairn_consensus_moved(cairn_process *p, uint32_t member, uint32_t from);
/* A spare speaks for an acceptor whose process has ended, and whose log it has locked: Paxos lets
 * an acceptor come back from what it had on disk, and does not ask who carries it. Its own place in
 * the group is empty meanwhile. CAIRN_E_BUSY: somebody has the log, nothing has changed. Any other
 * error: this process has no part in the service. */
cairn_status cairn_consensus_stand_in(cairn_process *p, uint32_t member, cairn_error *error);
/* The end of that: somebody carries its process. */
cairn_status cairn_consensus_step_back(cairn_process *p, cairn_error *error);
/* Timers, results of the log thread, requests of the socket. Called by cairn_drive. */
void cairn_consensus_drive(cairn_process *p, double now);
void cairn_consensus_frame(cairn_process *p, const cairn_frame *frame);

/* Ask the service; the answer comes while driving, never from within this call, and exactly once
 * unless forgotten. *tag names the question. WATCH is answered here too, from what this process has
 * applied (at once when there are changes, else with none). */
typedef void (*cairn_asked)(void *context, const cairn_response *response);
cairn_status cairn_consensus_ask(cairn_process *p, const cairn_question *request, cairn_asked asked, void *context,
                                 uint64_t *tag);
/* The same with a request that is encoded already (and was checked by cairn_request_decode). */
cairn_status cairn_consensus_ask_bytes(cairn_process *p, const void *request, size_t bytes, cairn_asked asked,
                                       void *context, uint64_t *tag);
void cairn_consensus_forget(cairn_process *p, uint64_t tag);
/* What is asked meanwhile goes to the log together: see cairn_replica_gather. */
void cairn_consensus_gather(cairn_process *p, bool gathers);

/* This process leads now: it coordinates snapshots and decides who is lost. */
bool cairn_consensus_leads(const cairn_process *p);
/* As far as this process has applied: this command of a session waits, for a lock or a word. */
bool cairn_consensus_waits(const cairn_process *p, uint64_t session, uint64_t sequence);
/* Read from what this process has applied, as cairn_state_read; for what is under its own control
 * alone. */
cairn_status cairn_consensus_peek(cairn_process *p, const cairn_question *request, cairn_response *response);
/* Process `from` has left the service, its disk having failed. Without a majority of acceptors it
 * has ended: every question is answered with CAIRN_E_FULL. */
void cairn_consensus_unserved(cairn_process *p, uint32_t from);
/* The service has ended, as said above: nothing will change any more in this launch. */
bool cairn_consensus_over(const cairn_process *p);
#define CAIRN_CONSENSUS_OVER_TEXT "the coordination service has ended: the disks of too many acceptors have failed"
/* This process's part in the service, for its sign of life. */
cairn_vote cairn_consensus_vote(const cairn_process *p);
/* The revision of what this process has applied: when it rises, a watch may have something. */
uint64_t cairn_consensus_revision(const cairn_process *p);
/* When a peer was last heard that is an acceptor, or next to this one in the relay; 0: never. */
uint64_t cairn_consensus_heard(const cairn_process *p, uint32_t peer);

void cairn_consensus_stats(const cairn_process *p, cairn_replica_stats *out);

/* For the modules that watch and replace processes. */
uint64_t cairn_consensus_heartbeat_us(const cairn_process *p); /* of a leader; each is answered */
/* NULL: this process has no replica (now). */
const mp *cairn_consensus_core(const cairn_process *p);
const cairn_group *cairn_consensus_group(const cairn_process *p);
/* The peer that speaks for a member, as far as is known here. */
uint32_t cairn_consensus_speaker(const cairn_process *p, uint32_t member);
/* The number here of the rank that a sender with another view calls `peer`; CAIRN_NO_RANK: it has none. */
uint32_t cairn_consensus_peer_of(const cairn_process *p, uint32_t peer, uint32_t rank);
/* When a leader was last known to be alive, on the clock of cairn_monotonic; 0: never. */
double cairn_consensus_led_at(const cairn_process *p);
uint32_t cairn_consensus_member(const cairn_process *p); /* that this process speaks for */
bool cairn_consensus_failed(const cairn_process *p);     /* this process has left the service */
/* The peer that speaks for one who votes: does this one? */
bool cairn_consensus_votes(const cairn_process *p, uint32_t peer);
/* The kernel says that this peer has ended. */
void cairn_consensus_ended(cairn_process *p, uint32_t peer);
/* It changes with every millisecond in which the service was driven. */
uint64_t cairn_consensus_tick(const cairn_process *p);

/* socket.c: DIR/coord-NNNNNN.sock of the first processes and the acceptors, for `cairn kv`
 * (coord/socket.h). A thread of its own speaks with the clients; requests and answers go through two
 * queues. A socket that cannot be made is said on stderr, and the job goes on without. start: after
 * cairn_driver_start. end: before cairn_driver_close (which closes wake_fd) and before the replica is closed. */
cairn_status cairn_socket_start(cairn_process *p, cairn_error *error);
void cairn_socket_end(cairn_process *p);
/* Takes requests from the queue and asks them. */
void cairn_socket_drive(cairn_process *p);
/* Answers that come meanwhile leave together, when this ends. */
void cairn_socket_gather(cairn_process *p, bool gathers);

/* coord.c: keeps the sessions of open handles alive. As often as anything is driven. */
void cairn_coord_drive(cairn_process *p);

#endif
