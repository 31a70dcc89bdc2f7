/* Who is there: who is ready, who has left, who is lost; signs of life, and orders to die.
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_MEMBERSHIP_H
#define CAIRN_PROCESS_MEMBERSHIP_H

#include "process/runtime/runtime.h"
#include "rundir/heartbeat.h"

/* --- membership.c --- */
cairn_status cairn_membership_start(cairn_process *p); /* the link is open */
/* All but signs of life, which go on until the exit. */
void cairn_membership_free(cairn_process *p);

/* A process is ready when it has its state. From then on it may be declared lost when it is
 * silent. */
void cairn_say_ready(cairn_process *p); /* this one is, for the first time */
void cairn_send_ready(cairn_process *p, uint64_t view);
void cairn_ready_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_READY came */
void cairn_set_ready(cairn_process *p, uint32_t who);
bool cairn_is_ready(const cairn_process *p, uint32_t who);
bool cairn_all_ready(const cairn_process *p);

/* A process has left when it is in cairn_finalize with nothing left to do. */
void cairn_set_left(cairn_process *p, uint32_t who);
void cairn_set_all_left(cairn_process *p); /* somebody has seen all of them leave */
bool cairn_has_left(const cairn_process *p, uint32_t who);
/* All but this one have, or are lost. came: how many have come, with this one; may be NULL. */
bool cairn_others_have_left(const cairn_process *p, uint32_t *came);

/* The key that holds the view of this launch (recovery/recovery.h), and its revision: 0: there is
 * none yet. What was recorded before a recovery is not committed after it. */
uint64_t cairn_view_key(const cairn_process *p, char key[CAIRN_LOST_KEY_BYTES]);
void cairn_set_view_revision(cairn_process *p, uint64_t revision);

/* --- births.c --- */
/* From here until cairn_births_done every agreement ends with CAIRN_E_PEER when a rank of this host
 * has ended. Collective, of all ranks of the launch. */
cairn_status cairn_births_watch(cairn_process *p, cairn_error *error);
void cairn_births_done(cairn_process *p);

/* --- lost.c --- */
/* It is decided, and every process learns it: `who` is lost. When it is this process: ends it at
 * once, with exit status 75. Carried out by the cairn_drive that is under way, or by the next
 * one. */
void cairn_lose(cairn_process *p, uint32_t who);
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

/* --- detect.c --- */
/* For recovery in place. Is it time to look at who is silent? Then: take in what was heard and what
 * the kernel says; false: not now. When all was asked: until the next time. */
bool cairn_detector_is_due(cairn_process *p, double now);
bool cairn_detector_look(cairn_process *p, double now);
void cairn_detector_rest(cairn_process *p, double now);
/* Is this peer suspected, if it may be silent for so many seconds more than usual? */
bool cairn_detector_suspects(cairn_process *p, uint32_t peer, double now, double more);
double cairn_detector_silence(const cairn_process *p, uint32_t peer); /* seconds */
bool cairn_detector_ended(const cairn_process *p, uint32_t peer);     /* the kernel has said so */
void cairn_detector_told(cairn_process *p, uint64_t number);          /* CONTROL_ENDED came */
void cairn_detector_here(cairn_process *p, const cairn_frame *frame); /* CONTROL_HERE came */
/* The rank that was `from` is this peer now. */
void cairn_detector_moved(cairn_process *p, uint32_t peer, uint32_t from);

/* --- beat.c --- */
/* This process shows signs of life from now on, in DIR; the last one at its exit. */
cairn_status cairn_beat_start(cairn_process *p, cairn_error *error);
void cairn_beat_drive(cairn_process *p, double now); /* one, if it is time */
void cairn_beat_now(cairn_process *p, cairn_phase phase, int exit_status);
/* The last sign of life is to be written before anything else that happens at exit, which may
 * crash. */
void cairn_beat_at_exit(void);
void cairn_beat_job_begins(cairn_process *p);                    /* its time counts from here on */
double cairn_job_began(const cairn_process *p);                  /* end of cairn_init; 0: not yet */
void cairn_beat_set_snapshot(cairn_process *p, uint64_t number); /* the newest committed one */
/* The newest one of which others have this process's part in memory. */
void cairn_beat_set_held(cairn_process *p, uint64_t number);

/* --- kills.c: `cairn run --kill` --- */
cairn_status cairn_kills_start(cairn_process *p, cairn_error *error);
void cairn_kills_drive(cairn_process *p, double now);
void cairn_kill_ordered(cairn_process *p, uint64_t index); /* CONTROL_KILL came */
/* What was ordered of others may have been lost in a recovery; each order is carried out once all
 * the same. */
void cairn_kills_again(cairn_process *p);

#endif
