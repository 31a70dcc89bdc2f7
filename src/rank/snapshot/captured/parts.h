/* The runtime's side of captured state (rank/snapshot/captured.h). The caller holds the gate,
 * unless a comment says otherwise. The functions of the snapshot module call these only if
 * checkpoint.captured is set.
 *
 *   load.c     hands the state of a snapshot to its owner
 *   capture.c  calls the owner's hooks when the rank records */
#ifndef CAIRN_PROCESS_SNAPSHOT_CAPTURED_PARTS_H
#define CAIRN_PROCESS_SNAPSHOT_CAPTURED_PARTS_H

#include "rank/snapshot/captured.h"
#include "rank/snapshot/checkpoint_parts.h"

#define RESTARTED_BYTES 320

struct captured {
    const cairn_capturer *hooks;
    void *context;
    cairn_byte_source loaded;        /* that `load` has got; zeros: none */
    char restarted[RESTARTED_BYTES]; /* the line for cairn_captured_unload to print */

    size_t last_bytes;    /* of the newest state that was captured or loaded */
    size_t last_estimate; /* what `estimate` gave for it; 0: nothing */
    size_t expected;      /* of the next state */

    bool awaits_others; /* all_recorded is due */
};

/* Sets `expected` by the owner's estimate, which it returns. */
static inline size_t cairn_captured_expect(const cairn_process *p)
{
    struct captured *own = p->checkpoint->captured;
    const size_t estimate = own->hooks->estimate == NULL ? 0 : own->hooks->estimate(own->context);
    size_t bytes = own->last_bytes;

    if (estimate != 0 && own->last_estimate == 0) {
        bytes = estimate;
    } else if (estimate != 0) { /* it is taken to be off by as much as the last one was */
        /* The last estimate may be from before the last cut, and miss growth that its size has. */
        const size_t most = estimate + (estimate / 32) > bytes ? estimate + (estimate / 32) : bytes;

        bytes = estimate + bytes > own->last_estimate ? estimate + bytes - own->last_estimate : estimate;
        bytes = bytes < most ? bytes : most;
    }
    own->expected = bytes + (bytes / 64);
    return estimate;
}

/* --- load.c --- */
cairn_status cairn_captured_load_part(cairn_process *p, cairn_part *part);
/* From the kept cut. */
void cairn_captured_load(cairn_process *p, const void *data, size_t bytes);
/* Whether the owner may be reading a state, also without the gate. Any rank may ask. */
bool cairn_captured_is_loading(const cairn_process *p);
/* The owner reads it no longer. */
void cairn_captured_release(cairn_process *p);

/* --- storage/prune.c --- */
/* The last snapshot of a launch is followed by no pruning of the journal, so the next launch does it. */
void cairn_prune_after_restore(cairn_process *p);

/* --- capture.c --- */
/* Calls `prepare` if that is due, and returns whether the rank may enter a safe point. */
bool cairn_captured_prepare(cairn_process *p);
/* Gives the cut, which may be NULL, its arena, and calls `begin`. */
cairn_status cairn_captured_begin(cairn_process *p, cut *c, uint64_t attempt);
/* Adds the state to a cut that lists all others and copies them, if `status` is CAIRN_OK, and calls
 * `end`. A cut without the state is dead afterwards. */
void cairn_captured_finish(cairn_process *p, cut *c, uint64_t attempt, cairn_status status);
/* Calls `all_recorded` if that is due. Until then the cut must be neither read nor recycled. */
void cairn_captured_recorded(cairn_process *p);
void cairn_captured_free(cairn_process *p);

#endif
