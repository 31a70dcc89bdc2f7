/* What a script and its steps have in common, and the signals of a step (rundir/steps/). */
#ifndef CAIRN_COMPANION_PART_H
#define CAIRN_COMPANION_PART_H

#include "transparent/companion/companion.h"

/* CAIRN_E_CORRUPT: c->snapshot is below the floor. */
cairn_status part_check_floor(const companion *c, cairn_error *error);

/* A step waits for each snapshot of its script, which must not wait for a tick. Call this when
 * cairn_beat_descriptor is readable. */
void part_read_requests(companion *c);

/* The signals that a rank knows of since the last start or rollback. Begins as all zeros. */
typedef struct step_signals {
    uint16_t *known;
    size_t count, capacity;
    uint64_t sent; /* a bit for each number */
    bool has_read;
} step_signals;

/* On rank 0: appends the new ones, which the other ranks must then be told in this order. */
void step_read_signals(companion *c, step_signals *signals);
void step_add_signal(companion *c, step_signals *signals, uint16_t signal);
/* Call it a few times a second. */
void step_deliver_signals(companion *c, step_signals *signals);
/* If the program has died of such a signal, this ends the step, and returns true. */
bool step_has_died_of_signal(companion *c, const step_signals *signals);

/* Refuses an attempt of a tied step, or of a script with such a step (rundir/steps/ties.h). The program
 * is stopped. It also refuses any attempt of a launcher that runs natively. With attempt 0 this is only a look. */
cairn_status part_check_ties(const companion *c, uint64_t attempt, cairn_error *error);
/* Collective, after the undo. The launch of a reopened step ends there. */
cairn_status step_end_if_reopened(companion *c);
/* Before a restored script continues: it must not see the files of steps that have yet to roll back. */
void script_await_reopened(companion *c);

#endif
