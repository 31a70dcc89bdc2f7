/* A process of a job script waits for a snapshot at the last moment before it becomes an obstacle,
 * and at the first moment after one has ended. This is the part of the control block by which the
 * agents (agent/pause.c) and the owner (companion/pause.c) arrange that. */
#ifndef CAIRN_IMAGE_PAUSE_H
#define CAIRN_IMAGE_PAUSE_H

#include <stdatomic.h>
#include <stdint.h>

enum {
    CAIRN_PAUSE_BEFORE_OBSTACLE = 1,
    CAIRN_PAUSE_AFTER_CHILD = 2 /* the tree has had an obstacle since its last snapshot */
};

/* A process adds 1 to `asked`, and waits until `served` has reached the sum or it is restored. */
typedef struct cairn_pauses {
    _Atomic uint32_t offered; /* by the owner: the occasions at which a process is to wait */
    _Atomic uint32_t asked, served;
} cairn_pauses;

#endif
