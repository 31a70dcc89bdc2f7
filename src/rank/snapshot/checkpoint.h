/* Snapshots: recording, writing, committing, levels, restoring. What the modules above call. The
 * caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_CHECKPOINT_H
#define CAIRN_PROCESS_CHECKPOINT_H

#include "protocols/snapshot/chandy_lamport.h"
#include "rank/coord/consensus.h"
#include "rank/snapshot/cut.h"

/* Where a snapshot is: levels.c. The first lasts longest. */
typedef enum cairn_level { CAIRN_LEVEL_SHARED, CAIRN_LEVEL_LOCAL, CAIRN_LEVEL_MEMORY, CAIRN_LEVELS } cairn_level;

/* The state in which libcairnmpi keeps messages that have left their channels. On another number of
 * processes its `load` returns CAIRN_E_MISMATCH if there are any. */
#define CAIRN_LAYER_STATE "mpi.messages"

/* --- checkpoint.c --- */
cairn_status cairn_checkpoint_new(cairn_process *p);
/* This rank carries a process, and is no spare: snapshots, orders and signs of life begin. latest:
 * attempts up to this number were made. */
cairn_status cairn_carry_process(cairn_process *p, uint64_t latest);
void cairn_checkpoint_free(cairn_process *p);
/* The largest attempt number that this process has met. */
uint64_t cairn_checkpoint_latest(const cairn_process *p);
void cairn_set_newest(cairn_process *p, uint64_t number); /* committed snapshot */
void cairn_checkpoint_drive(cairn_process *p);
/* What was begun for a snapshot may have come to an end: the next steps follow. */
void cairn_checkpoint_settle(cairn_process *p);
/* Seconds that a process may be silent for, since it records a snapshot of as much state as this
 * one has. */
double cairn_checkpoint_patience(const cairn_process *p);
size_t cairn_array_bytes(const cairn_process *p);  /* of the protected arrays */
size_t cairn_copied_bytes(const cairn_process *p); /* the same, with about those of captured state */
/* Hooks of the runtime. */
void cairn_checkpoint_arrives(cairn_process *p, uint32_t from, bool *hold, bool *in_cut);
void cairn_checkpoint_waits_for_held(cairn_process *p);
bool cairn_lenders_block(cairn_process *p, uint32_t from, double since);
bool cairn_lenders_excuse_wait(const cairn_process *p);
void cairn_checkpoint_sends(cairn_process *p, uint32_t to);
/* CAIRN_KIND_SNAPSHOT came. */
void cairn_checkpoint_frame(cairn_process *p, const cairn_frame *frame);
void cairn_checkpoint_keeps(cairn_process *p, node *n);
void cairn_cut_add(cairn_process *p, node *n);
/* A process is lost and the others go on: no more snapshots. */
void cairn_checkpoint_lost(cairn_process *p);
/* All go back to this snapshot: what is under way ends. Then, when all have their state: they go
 * on. */
void cairn_checkpoint_rolled_back(cairn_process *p, uint64_t snapshot);
void cairn_checkpoint_restored(cairn_process *p, uint64_t snapshot); /* between the two: this rank has its state */
void cairn_checkpoint_resume(cairn_process *p, uint64_t latest);
/* The disk is needed for something more urgent: what is being written of a snapshot rests. */
void cairn_checkpoint_rest(cairn_process *p, double seconds);
/* These tell --undo-files, if it is on (storage/file_hooks.h). */
void cairn_checkpoint_restore_files(cairn_process *p, const cairn_restored *restored);
void cairn_checkpoint_finish_files(cairn_process *p);
/* In cairn_finalize: this process passes no safe point any more. Then: is something of it still to
 * be waited for? */
void cairn_checkpoint_finish(cairn_process *p);
bool cairn_checkpoint_is_busy(cairn_process *p);
void cairn_checkpoint_say_stats(const cairn_process *p);

/* --- initiate.c, signals.c, stop.c: snapshots by themselves, by signals and on request --- */
void cairn_signals_drive(cairn_process *p, double now);
void cairn_rehearsal_drive(cairn_process *p, double now);
void cairn_schedule_drive(cairn_process *p, double now);
void cairn_stop_note_request(cairn_process *p); /* by a signal, or CONTROL_STOP_REQUEST */
/* CONTROL_STOPPING came. With a sequence other than 0 it withdraws the stop. */
void cairn_stop_announced(cairn_process *p, bool is_withdrawn);
void cairn_stop_withdraw(cairn_process *p);       /* in the coordinator, between two attempts */
void cairn_snapshots_undecided(cairn_process *p); /* CONTROL_UNDECIDED came */
/* A job that never calls cairn_restore has no snapshots: said once, when the first one would have
 * been due. */
void cairn_miss_restore(cairn_process *p);

/* --- tentative.c, final.c: the snapshot of the job's last safe point --- */
void cairn_tentative_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_TENTATIVE, CONTROL_FAR_FROM_END */
/* In cairn_finalize, when no attempt is under way. Collective. A failure is printed; only one that
 * ends the launch is returned. */
cairn_status cairn_final_snapshot(cairn_process *p);

/* --- deadlocked.c --- */
/* This process stands still, and `cairn run` may want to know its state. */
void cairn_deadlocked_drive(cairn_process *p);

/* --- commit.c: a snapshot counts when the log says so --- */
/* The newest snapshot above `before` that this process's copy of the log has chosen, on any level
 * or in DIR; 0: none. */
uint64_t cairn_commit_newest(cairn_process *p, uint64_t before);
uint64_t cairn_commit_newest_durable(cairn_process *p, uint64_t before);
/* The key that each commit in DIR changes, with recovery in place. Returns the revision of its last
 * change in this process's copy of the log; 0: none. */
uint64_t cairn_commit_key(cairn_process *p, char key[CAIRN_LOST_KEY_BYTES]);
/* Give the record of a chosen snapshot its name, if it has none yet. */
cairn_status cairn_commit_name(cairn_process *p, uint64_t number, cairn_error *error);

/* --- levels.c --- */
/* Reads CAIRN_INTERVAL. */
cairn_status cairn_levels_start(cairn_process *p, cairn_error *error);
bool cairn_levels_on(const cairn_process *p); /* there are others than shared ones */
/* The newest local one that was committed, as far as is known. */
uint64_t cairn_levels_local(const cairn_process *p);
void cairn_levels_viewed(cairn_process *p); /* a view was installed */
/* This process's copy is at its partner, or cannot be. */
void cairn_levels_held(cairn_process *p, uint64_t number, bool held);
/* The key of the newest one on this level (not shared), its revision (0: there is none) and the
 * number that it holds. */
uint64_t cairn_levels_key(const cairn_process *p, cairn_level level, char key[CAIRN_LOST_KEY_BYTES], uint64_t *number);
uint64_t cairn_levels_newest(const cairn_process *p); /* that is not in DIR; 0: none */
/* The newest one below `number`: this one, which is in DIR, or one that is not. */
uint64_t cairn_levels_below(const cairn_process *p, uint64_t durable, uint64_t number);
/* This process cannot have its part of the snapshot that the view goes back to. All are told. */
void cairn_levels_void(cairn_process *p, uint64_t view, uint64_t snapshot);
/* CONTROL_VOID came. */
void cairn_levels_void_told(cairn_process *p, const cairn_frame *frame);
/* Somebody cannot. */
bool cairn_levels_voided(const cairn_process *p, uint64_t view, uint64_t snapshot);

/* --- space.c --- */
void cairn_space_need_told(cairn_process *p, const cairn_frame *frame);    /* CONTROL_SPACE_NEED came */
void cairn_space_verdict_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_SPACE_VERDICT came */

/* --- host_file.c --- */
/* CONTROL_HOST_FILE came. */
void cairn_host_file_frame(cairn_process *p, const cairn_frame *frame);

/* --- flush.c --- */
/* CONTROL_FLUSH came. */
void cairn_flush_told(cairn_process *p, uint64_t order);
/* CONTROL_FLUSHED came. */
void cairn_flush_reported(cairn_process *p, const cairn_frame *frame);
void cairn_flush_end(cairn_process *p);

/* --- restore.c --- */
/* This process's own part of a snapshot back into state and channels: from DIR, from the folder of
 * this host, if that is where the newest local one has it, or from memory. Not collective. If
 * `out` is NULL nothing is loaded, but the layouts become known. */
cairn_status cairn_restore_part(cairn_process *p, uint64_t number, cairn_restored *out);
cairn_status cairn_restore_local(cairn_process *p, uint64_t number, cairn_restored *out);
cairn_status cairn_restore_cut(cairn_process *p, const cut *c, cairn_restored *out);

/* --- layouts.c: the states of the snapshot that is about to be loaded --- */
/* The program asks for one. CAIRN_E_STATE: no snapshot is about to be loaded. */
cairn_status cairn_layouts_ask(cairn_process *p);
bool cairn_layouts_are_known(const cairn_process *p);
/* By its name, or if that is NULL by its index. CAIRN_E_NOT_FOUND. */
cairn_status cairn_layouts_get(cairn_process *p, const char *name, size_t index, cairn_layout *out);
void cairn_layouts_forget(cairn_process *p);

/* --- choose.c --- */
/* cairn_restore is called. false: it was before. */
bool cairn_restore_begins(cairn_process *p);
/* The newest snapshot that all can use, if there is one, and snapshots from then on. Collective. */
cairn_status cairn_restore_newest(cairn_process *p, cairn_restored *out);
/* Makes the layouts of the snapshot known that cairn_restore_newest will load. Collective. */
cairn_status cairn_layouts_of_newest(cairn_process *p);
/* The largest snapshot number of earlier launches, as far as cairn_restore_newest found it in the log. */
uint64_t cairn_checkpoint_before(const cairn_process *p);
/* Brings in the memory for the next cut before a snapshot needs it, if there is plenty. */
void cairn_prepare_cuts(cairn_process *p);

#endif
