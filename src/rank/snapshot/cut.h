/* What a process has recorded of one snapshot. The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_CUT_H
#define CAIRN_PROCESS_CUT_H

#include "protocols/snapshot/part/part.h"
#include "rank/runtime/messages/channels.h"

typedef struct cut {
    struct cut *next;
    cairn_part_head head;
    cairn_state *states;
    size_t state_count;
    char *arena; /* copies of the states, mmapped; kept for the next cut */
    size_t arena_bytes;
    cairn_channel_list channels; /* for the head */
    uint64_t *vector;            /* the same; NULL without vector clocks */
    node **nodes;
    size_t node_count, node_capacity;
    bool complete, writing, dead;
    bool borrows;         /* its arrays are the program's own (no_copy.c) */
    bool emptied;         /* its pages were given back while the writer had it */
    bool refused;         /* the job did not save a state, and a line has said so */
    atomic_bool unwanted; /* the writer may give it up */
    double recorded_at, blocked;
    size_t estimate; /* of its captured state, by the owner */
} cut;

/* Memory that is there: every page touched, in huge pages where the kernel has them, so that
 * copying into it takes no page faults. NULL: there is none. */
char *cairn_arena_new(size_t bytes);
void cairn_arena_free(char *arena, size_t bytes);

/* Of the newest committed snapshot, to go back to without a file; NULL: none. */
const cut *cairn_cut_kept(const cairn_process *p);
/* A cut that was put together elsewhere: keep it in place of what is kept, or give its memory
 * back. */
void cairn_cut_keep(cairn_process *p, cut *c);
void cairn_cut_discard(cairn_process *p, cut *c);
/* What was in flight, as a part has it; the bytes stay in the cut. For the caller to free. NULL: no
 * memory. */
cairn_in_flight *cairn_cut_messages(const cut *c);

#endif
