/* A view says which rank carries each process, and to which snapshot all roll back.
 *
 * At launch rank i carries process i, and the ranks from `count` on are spares. A view lists only
 * what has changed since: the moves of processes to spares, oldest first. So each view begins with
 * the moves of the one before it. A rank that a process has moved away from is out for good. */
#ifndef CAIRN_RECOVERY_VIEW_H
#define CAIRN_RECOVERY_VIEW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RC_NONE UINT32_MAX /* no process, no rank */

typedef struct rc_move {
    uint32_t process, rank;
    uint32_t view; /* the number of the view that made it */
} rc_move;

typedef struct rc_view {
    uint32_t count, ranks; /* of processes; of all ranks, with the spares */
    uint32_t number;       /* 0: as launched */
    uint32_t proposer;     /* a rank */
    uint64_t snapshot;     /* 0 in view 0 only */
    uint32_t move_count;
    rc_move *moves; /* not the view's own memory */
} rc_view;

/* These take O(move_count) steps. */
uint32_t rc_carrier(const rc_view *view, uint32_t process);
uint32_t rc_carried(const rc_view *view, uint32_t rank); /* a process, or RC_NONE */
bool rc_is_spare(const rc_view *view, uint32_t rank);    /* it has never carried a process */
bool rc_is_out(const rc_view *view, uint32_t rank);

/* No spare is used twice, and all numbers are in range. */
bool rc_view_is_sound(const rc_view *view);

/* As little-endian bytes, for the log. */
#define RC_VIEW_BYTES(move_count) (28 + ((size_t)(move_count)*12))
void rc_view_put(uint8_t *to, const rc_view *view);
/* view->count, ranks and moves are given; moves has `capacity` elements. Returns false if the bytes
 * are no sound view of that shape, and then only the elements of moves have changed. */
bool rc_view_get(const uint8_t *from, size_t bytes, uint32_t capacity, rc_view *view);

#endif
