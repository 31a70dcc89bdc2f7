/* A job never idles in its allocation: when nothing of it works, and the allocation is no longer
 * what the job was given, Cairn asks anew for what it waits for, or else gives the allocation up.
 *
 * This is a pure core. Three parties ask it what to do:
 *
 *   a script's supervisor   when all steps wait for their resources (../monitor/control.c)
 *   any, under salloc       after a failure, and at intervals (../launcher/allocation_state.c)
 *   the guards              at intervals, as they cannot see the script (cli/sbatch/job/guard.c)
 *
 * A program that sleeps or waits of its own accord works, and so does one that is being saved or
 * restored. tests/sim/supervisor drives the core too.
 *
 * Invariants:
 *   I1  Nothing is done to a job whose allocation is whole, or while the batch system is silent.
 *   I2  An allocation that has ended, or has lost the script's host, is given up at once.
 *   I3  In one that has shrunk, a step asks anew once, and then the allocation is given up.
 *   I4  Of the guards that a job has left, only the first acts, and it asks once in each period. */
#ifndef CAIRN_SUPERVISOR_CORES_IDLE_H
#define CAIRN_SUPERVISOR_CORES_IDLE_H

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_IDLE_FIRST_SECONDS 10.0  /* for the batch system to start a step by itself */
#define CAIRN_IDLE_LOOK_SECONDS  30.0  /* between two questions to the batch system */
#define CAIRN_IDLE_LAST_SECONDS  300.0 /* for a step that has asked anew */

typedef enum cairn_allocation_state {
    CAIRN_ALLOCATION_UNKNOWN, /* the batch system is silent, or has suspended the job */
    CAIRN_ALLOCATION_WHOLE,
    CAIRN_ALLOCATION_SHRUNK,   /* it has lost a host */
    CAIRN_ALLOCATION_HEADLESS, /* it has lost the host of the script */
    CAIRN_ALLOCATION_ENDED
} cairn_allocation_state;

typedef enum cairn_idle_action {
    CAIRN_IDLE_WAIT,
    CAIRN_IDLE_ASK_ANEW, /* the step `queued` asks again, whatever the batch system has booked */
    CAIRN_IDLE_GIVE_UP   /* the run stops, and can be resumed in another allocation */
} cairn_idle_action;

/* It starts as all zeros, and lasts for one allocation. */
typedef struct cairn_idle {
    const char *why; /* the reason for the last action that was not CAIRN_IDLE_WAIT */
    uint64_t queued; /* the first step, if all steps wait for resources; otherwise 0 */
    uint64_t asked;  /* the last step that has asked anew, or 0 */
    double due;      /* when `queued` has waited long enough */
} cairn_idle;

/* Notes the present value of `queued`, and returns whether it is time to decide. */
bool cairn_idle_note(cairn_idle *idle, uint64_t queued, double now);
/* Call it then, or whenever else nothing is known to work. */
cairn_idle_action cairn_idle_decide(cairn_idle *idle, cairn_allocation_state state, double now);

/* Every host but the script's has a guard. `ahead` counts the guards that come before this one,
 * among the hosts that the job had at its last question. */
cairn_idle_action cairn_idle_decide_as_guard(cairn_idle *idle, cairn_allocation_state state, uint32_t ahead);
/* The periods until its next question. All guards of 1000 hosts together ask 8 times in one. */
uint32_t cairn_idle_guard_periods(uint32_t ahead);

#endif
