/* What a process has recorded of one snapshot. The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_CUT_H
#define CAIRN_PROCESS_CUT_H

#include "protocols/snapshot/part/part.h"
#include "rank/runtime/messages/channels.h"
#include "rank/snapshot/copy/arena.h"

typedef struct cut {
    struct cut *next;
    cairn_part_head head;
    cairn_state *states;
    size_t state_count;
    cairn_arena arena;
    struct cairn_copy *copy;     /* of the states, in the arena; NULL: they were put there by hand */
    cairn_channel_list channels; /* for the head */
    uint64_t *vector;            /* the same; NULL without vector clocks */
    node **nodes;
    size_t node_count, node_capacity;
    bool complete, writing, dead;
    bool is_partial;      /* not all was copied: it cannot be kept, or be sent to a partner */
    bool emptied;         /* its pages were given back while the writer had it */
    bool refused;         /* the job did not save a state, and a line has said so */
    atomic_bool unwanted; /* the writer may give it up */
    double recorded_at, blocked;
    size_t saved_bytes; /* by callbacks */
    size_t estimate;    /* of its captured state, by the owner */
} cut;

/* Of the newest committed snapshot, to go back to without a file; NULL: none. Its states' `data`
 * may be read only during a rollback, or with partners. */
const cut *cairn_cut_kept(const cairn_process *p);
/* A cut that was put together elsewhere: keep it (or NULL) in place of what is kept, or give its
 * memory back. */
void cairn_cut_keep(cairn_process *p, cut *c);
void cairn_cut_discard(cairn_process *p, cut *c);
/* What was in flight, as a part has it; the bytes stay in the cut. For the caller to free. NULL: no
 * memory. */
cairn_in_flight *cairn_cut_messages(const cut *c);

#endif
