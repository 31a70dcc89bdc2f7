/* Copies of parts in the memory of partners: the shell of recovery/partner/copies.h. They need recovery in
 * place and CAIRN_COPIES. Without, p->copies is NULL, and all of this does nothing.
 *
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_PARTNER_H
#define CAIRN_PROCESS_PARTNER_H

#include "rank/recovery/recover.h"

/* Where a process has its state from, for rc_source. CAIRN_FROM_MEMORY + process: that one's memory. */
enum { CAIRN_FROM_OWN, CAIRN_FROM_FILE, CAIRN_FROM_GROUP, CAIRN_FROM_MEMORY };

/* At the end of cairn_recovery_start. CAIRN_E_INVALID: CAIRN_COPIES is no kind of copies. */
cairn_status cairn_copies_start(cairn_process *p);
void cairn_copies_free(cairn_process *p);
void cairn_copies_drive(cairn_process *p);
/* A frame of CAIRN_KIND_COPY. dropped: it is of an older incarnation. The piece that follows it is
 * received all the same. */
void cairn_copies_frame(cairn_process *p, const cairn_frame *frame, bool dropped);

/* This process's part is whole. Its memory stays as it is until cairn_copies_gone. false: it cannot
 * be copied. `c` is NULL if the part is not in memory as a whole, which is reported. */
bool cairn_copies_taken(cairn_process *p, const cut *c);
void cairn_copies_gone(cairn_process *p, const cut *c);
void cairn_copies_committed(cairn_process *p, uint64_t number);
/* A view was installed: links and incarnation are those of it. */
void cairn_copies_viewed(cairn_process *p);
/* The rank behind this peer is out: what was on its way to or from it is left to MPI. */
void cairn_copies_lost(cairn_process *p, uint32_t peer);

/* In cairn_recover: this process's part of a snapshot from the memory of another one, as a cut that
 * is kept. CAIRN_E_NOT_FOUND: nobody has a copy that is whole, or this rank has no memory for it; a
 * line has said what is damaged or too large. Also what cairn_pause returns. */
cairn_status cairn_copies_fetch(cairn_process *p, uint64_t number, const cut **out);
/* This process's state of a snapshot is from `source`: for the READY that follows. When another
 * process dies before all go on, this one goes back again, from its own memory. Then the source is
 * still where that memory had it from. */
void cairn_copies_from(cairn_process *p, uint64_t number, uint32_t source);
void cairn_copies_resumed(cairn_process *p);
uint32_t cairn_copies_source(const cairn_process *p);
/* Appends "from the memory of rank 3" or the like. */
void cairn_copies_describe(uint32_t source, char *text, size_t capacity);

#endif
