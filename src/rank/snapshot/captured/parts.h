/* The runtime's side of captured state (rank/snapshot/captured.h). The caller holds the gate,
 * unless a comment says otherwise. The functions of the snapshot module call these only if
 * checkpoint.captured is set.
 *
 *   arena.c    the arena between two snapshots
 *   notices.c  what ranks tell each other beside the snapshot protocol
 *   load.c     hands the state of a snapshot to its owner
 *   capture.c  calls the owner's hooks when the rank records */
#ifndef CAIRN_PROCESS_SNAPSHOT_CAPTURED_PARTS_H
#define CAIRN_PROCESS_SNAPSHOT_CAPTURED_PARTS_H

#include "rank/snapshot/captured.h"
#include "rank/snapshot/captured/arena.h"
#include "rank/snapshot/checkpoint_parts.h"

typedef enum refusal_kind { REFUSAL_NONE, REFUSAL_TEMPORARY, REFUSAL_LASTING } refusal_kind;

typedef struct refusal {
    uint64_t attempt;
    refusal_kind kind;
    uint32_t rank;
    bool has_cause;
} refusal;

#define RESTARTED_BYTES 320

struct captured {
    const cairn_capturer *hooks;
    void *context;
    next_arena next;
    cairn_byte_source loaded;        /* that `load` has got; zeros: none */
    char restarted[RESTARTED_BYTES]; /* the line for cairn_captured_unload to print */

    size_t last_bytes;    /* of the newest state that was captured or loaded */
    size_t last_estimate; /* what `estimate` gave for it; 0: nothing */
    size_t expected;      /* of the next state */

    bool awaits_others;   /* all_recorded is due */
    bool short_of_memory; /* reported, and no capture has succeeded since */

    bool maintaining; /* the writer has such a task */
    double maintain_at, prepare_until;
    double announced; /* coordinator: the time of the snapshot that all were told to prepare for */
    refusal refused;  /* the worst one in this subtree, of the newest attempt that had any */
};

/* --- notices.c --- */
/* They travel as cl_messages whose kinds the core does not have. */
typedef enum notice_kind {
    NOTICE_PREPARE = 64, /* from the coordinator: a snapshot is due soon */
    NOTICE_REFUSED,      /* up the tree, with the rank and its cause. reason: refusal_kind */
    NOTICE_PRUNED        /* from the coordinator: no snapshot before `attempt` is left */
} notice_kind;

/* From the coordinator to all ranks. */
void cairn_notice_send(cairn_process *p, notice_kind kind, uint64_t attempt);
/* NOTICE_REFUSED, with the owner's cause. */
void cairn_notice_refuse(cairn_process *p, uint64_t attempt, refusal_kind reason);
void cairn_notice_take(cairn_process *p, const cairn_frame *frame);
/* The size that the next state will have, by this estimate of its owner. */
size_t cairn_captured_expect(struct captured *own, size_t estimate);
/* `due`: when the next snapshot begins, if this is the coordinator and one will; otherwise 0. */
void cairn_captured_drive(cairn_process *p, double now, double due);

/* --- load.c --- */
cairn_status cairn_captured_load_part(cairn_process *p, cairn_part *part);
/* From the kept cut. */
void cairn_captured_load(cairn_process *p, const void *data, size_t bytes);
/* Whether the owner may be reading a state, also without the gate. Any rank may ask. */
bool cairn_captured_is_loading(const cairn_process *p);
/* The owner reads it no longer. */
void cairn_captured_release(cairn_process *p);

/* --- capture.c --- */
/* Gives the cut, which may be NULL, its arena, and calls `begin`. */
cairn_status cairn_captured_begin(cairn_process *p, cut *c, uint64_t attempt);
/* Adds the state to a cut that has all others, if `status` is CAIRN_OK, and calls `end`. A cut
 * without the state is dead afterwards. */
void cairn_captured_finish(cairn_process *p, cut *c, uint64_t attempt, cairn_status status);
/* Calls `all_recorded` if that is due. Until then the cut must be neither read nor recycled. */
void cairn_captured_recorded(cairn_process *p);
void cairn_captured_free(cairn_process *p);

#endif
