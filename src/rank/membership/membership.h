/* Who is there: who is ready, who has left, who is lost; signs of life, and orders to die.
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_MEMBERSHIP_H
#define CAIRN_PROCESS_MEMBERSHIP_H

#include "foundation/rundir/heartbeat.h"
#include "foundation/rundir/requests/run_request.h"
#include "rank/runtime/runtime.h"

/* --- membership.c --- */
cairn_status cairn_membership_start(cairn_process *p); /* the link is open */
/* All but signs of life, which go on until the exit. */
void cairn_membership_free(cairn_process *p);

/* The key that holds the view of this launch (recovery/recovery.h), and its revision: 0: there is
 * none yet. What was recorded before a recovery is not committed after it. */
uint64_t cairn_view_key(const cairn_process *p, char key[CAIRN_LOST_KEY_BYTES]);
void cairn_set_view_revision(cairn_process *p, uint64_t revision);

/* --- attendance.c: every rank learns this over the tree, some milliseconds a level later --- */
/* A process is ready when it has its state. From then on it may be declared lost when it is silent.
 * Without p->survive, no process is. */
void cairn_say_ready(cairn_process *p);
bool cairn_is_ready(const cairn_process *p, uint32_t peer);
bool cairn_all_ready(const cairn_process *p);
/* A process has left when it is in cairn_finalize with nothing left to do. This one has, and waits
 * until all have left or are lost. With p->survive, none returns before all know that. */
cairn_status cairn_await_all_leaving(cairn_process *p);
bool cairn_has_left(const cairn_process *p, uint32_t peer);
bool cairn_all_left(const cairn_process *p);
void cairn_attendance_drive(cairn_process *p);                          /* every few milliseconds */
void cairn_attendance_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_JOINING or _LEAVING came */
void cairn_attendance_viewed(cairn_process *p); /* a view is installed: all are ready, and none has left */

/* --- births.c --- */
/* From here until cairn_births_done every agreement ends with CAIRN_E_PEER when a rank of this host
 * has ended, if failures are tolerated. After cairn_detector_gather. */
void cairn_births_watch(cairn_process *p);
void cairn_births_done(cairn_process *p);

/* --- lost.c --- */
/* Notes the decision that a process is lost; the current or the next cairn_drive carries it out. If
 * it is this process, that exits at once with status 75. */
void cairn_lose(cairn_process *p, uint32_t who, bool is_own_proposal);
/* Tells a peer that is lost or replaced so, in case it only sleeps. Call it before its link is closed. */
void cairn_dismiss(cairn_process *p, uint32_t peer);
/* The others go on without this rank: it ends. */
void cairn_fenced(cairn_process *p) __attribute__((noreturn));
/* May it be declared lost? Not one that is lost already, has left in order, or may be reading its
 * state back. */
bool cairn_may_lose(const cairn_process *p, uint32_t who);
void cairn_lost_drive(cairn_process *p);
/* Process 0, or who takes its place: the lowest that is not lost. */
uint32_t cairn_coordinator(const cairn_process *p);
/* End the whole job with this exit status: by MPI_Abort, and in survive mode, where mpirun lets the
 * others live on, by telling them. */
void cairn_end_all(cairn_process *p, int code) __attribute__((noreturn));
/* Of which loss the job's handler was not told. Tell it, at a safe point. Comes back inside. */
bool cairn_has_untold(const cairn_process *p);
cairn_status cairn_tell_lost(cairn_process *p);

/* --- agree.c --- */
/* Survive mode, as often as anything is driven: propose who is lost, read who is. */
void cairn_agree_on_lost(cairn_process *p);
/* After each look of the detector: joining and leaving route around suspects that have done their part. */
void cairn_bypass_suspects(cairn_process *p);

/* --- detect.c --- */
/* Opens the liveness sockets and exchanges their addresses. It is collective, and sets p->error. */
cairn_status cairn_detector_gather(cairn_process *p);
/* In every rank, when it is due: look, use the results, then rest. `more`: seconds that every peer
 * may be silent for beyond the usual timeout. cairn_detector_look returns false if it cannot look now. */
bool cairn_detector_is_due(cairn_process *p, double now);
bool cairn_detector_look(cairn_process *p, double now, double more);
void cairn_detector_rest(cairn_process *p, double now);
/* The lowest peer from `first` on that was suspected at the last look, or has ended; CAIRN_NO_RANK:
 * there is none. Only the leader has suspects: silent and ended peers. */
uint32_t cairn_detector_next_suspect(const cairn_process *p, uint32_t first);
uint32_t cairn_detector_next_ended(const cairn_process *p, uint32_t first);
double cairn_detector_silence(const cairn_process *p, uint32_t peer); /* seconds */
/* Writes a decision about a suspect to the debug log, with the evidence. */
void cairn_detector_log_suspect(const cairn_process *p, uint32_t peer, const char *decision);
bool cairn_detector_ended(const cairn_process *p, uint32_t peer);     /* the kernel has said so */
void cairn_detector_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_SUSPICION came */
/* The rank that was `from` is this peer now. */
void cairn_detector_moved(cairn_process *p, uint32_t peer, uint32_t from);

/* --- beat.c --- */
/* This process shows signs of life from now on, in DIR; the last one at its exit. */
cairn_status cairn_beat_start(cairn_process *p, cairn_error *error);
/* Says so if the kernel has killed a process on this host for lack of memory. */
void cairn_report_memory_kill(const cairn_process *p);
void cairn_beat_drive(cairn_process *p, double now);              /* one, if it is time */
void cairn_beat_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_SUMMARY, CONTROL_ROUND */
/* What `cairn run` has requested so far, as the root of the tree has read it. */
const cairn_run_request *cairn_beat_request(void);
/* On the root, it becomes readable when the supervisor may have a request; otherwise -1. */
int cairn_beat_descriptor(void);
/* Takes that request now, and not at the next tick. */
void cairn_beat_read_request(const cairn_process *p);
/* Tells the supervisor of an event that it is waiting for, now and not at the next tick. */
void cairn_beat_publish(cairn_process *p);
void cairn_beat_now(cairn_process *p, cairn_phase phase, int exit_status);
/* The last sign of life is to be written before anything else that happens at exit, which may
 * crash. */
void cairn_beat_at_exit(void);
void cairn_beat_job_begins(cairn_process *p);                    /* its time counts from here on */
double cairn_job_began(const cairn_process *p);                  /* end of cairn_init; 0: not yet */
void cairn_beat_set_snapshot(cairn_process *p, uint64_t number); /* the newest committed one */
/* beat_summary.gained_mib of this rank, and its sum over this rank's subtree. */
void cairn_beat_set_gain(uint32_t mib);
uint32_t cairn_beat_total_gain(const cairn_process *p);
/* The newest one of which others have this process's part in memory. */
void cairn_beat_set_held(cairn_process *p, uint64_t number);

/* --- kills.c: `cairn run --kill` --- */
/* The last report of cairn_progress on this rank; *total is 0 if there was none. */
void cairn_get_progress(const cairn_process *p, uint64_t *done, uint64_t *total);
cairn_status cairn_kills_start(cairn_process *p, cairn_error *error);
void cairn_kills_drive(cairn_process *p, double now);
void cairn_kill_ordered(cairn_process *p, uint64_t index); /* CONTROL_KILL came */
/* What was ordered of others may have been lost in a recovery; each order is carried out once all
 * the same. */
void cairn_kills_again(cairn_process *p);

#endif
