/* How much memory this rank may spend on copies of its state.
 *
 * The ranks of a host or a control group draw on the same free memory at the same moment, and send
 * no messages about it. The kernel's counters are their common account: each rank brings its pages
 * in by small steps, reads the counters before every step, and stops at the margin
 * (os/memory/margin.h). So a copy takes two calls:
 *
 *     bytes = cairn_allowance(state_bytes, present);           map no more than this
 *     bytes = cairn_allowance_claim(memory, present, bytes, NULL);   copy no more than this
 *
 * Any thread may call these functions. */
#ifndef CAIRN_PROCESS_ALLOWANCE_H
#define CAIRN_PROCESS_ALLOWANCE_H

#include <cairn/cairn.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

/* So much is granted in any case: waiting for so small a write would save nothing. */
#define CAIRN_ALLOWANCE_MIN ((size_t)2 << 20)

/* The most of a state of `wanted` bytes that may be copied now. The caller has `present` bytes of
 * resident memory for it already; if the result is less, it gives the excess back. */
size_t cairn_allowance(size_t wanted, size_t present);
/* Makes the pages of a private mapping resident, from `present` up to `bytes`, and returns how far
 * it got. That is less if other ranks have taken the memory, or if *is_wanted (may be NULL) has
 * become false. It may overwrite the bytes from `present` on. */
size_t cairn_allowance_claim(void *memory, size_t present, size_t bytes, const atomic_bool *is_wanted);

/* How many of `wanted` bytes of an image may be held until its restore, if `present` are; then ask
 * again. Under a limit on mappings that is none, since the program maps all of its memory first. */
size_t cairn_allowance_to_hold(size_t present, size_t wanted);

/* Whether every rank of this host could make so many more bytes resident at once. */
bool cairn_allowance_fits_all(size_t bytes);

typedef enum cairn_memory_supply {
    CAIRN_MEMORY_PLENTIFUL,  /* idle memory may be kept for the next copy */
    CAIRN_MEMORY_SUFFICIENT, /* copies that serve a purpose may be kept */
    CAIRN_MEMORY_SHORT       /* give back every copy that the run can do without */
} cairn_memory_supply;

/* Cheap enough for every pass of a loop: it reads the counters 20 times a second at most. After a
 * kill for lack of memory it is always CAIRN_MEMORY_SHORT. */
cairn_memory_supply cairn_allowance_supply(void);

/* Call it once DIR, the run and the hosts are known. */
void cairn_allowance_start(const cairn_process *p);
/* A rank has failed: from now on, DIR is asked whether that was for lack of memory. */
void cairn_allowance_note_failure(void);

#endif
