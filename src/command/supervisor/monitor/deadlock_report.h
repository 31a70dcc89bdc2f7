/* Explains a deadlock: in messages, in DIR/deadlock.json and, with a trace, in
 * DIR/deadlock.html. */
#ifndef CAIRN_SUPERVISOR_MONITOR_DEADLOCK_REPORT_H
#define CAIRN_SUPERVISOR_MONITOR_DEADLOCK_REPORT_H

#include "command/diagnosis/diagnosis.h"
#include "command/supervisor/launcher/launcher.h"
#include "protocols/detector/deadlock.h"

typedef struct cairn_deadlock {
    uint32_t count; /* of all ranks */
    /* The ranks that wait stood still together, so their waits and counts are a consistent cut. */
    cairn_deadlock_look waits;
    uint8_t *stuck; /* for each rank: cairn_stuck */
    uint32_t stuck_count;
    uint32_t *cycle; /* each of these ranks waits for the next, and the last for the first */
    uint32_t cycle_length;
    /* What became of the request for each rank's state. NULL: there was no such request. */
    const cairn_blocked *states;
} cairn_deadlock;

/* Writes "deadlock: 0 waits for a message from 1, 1 waits for ...". */
void cairn_deadlock_describe(const cairn_deadlock *deadlock, char *text, size_t capacity);
/* Prints the details and writes the files, after the launch. `snapshot` is the newest one. */
void cairn_deadlock_report(const cairn_deadlock *deadlock, const cairn_launch_plan *plan, uint64_t snapshot,
                           cairn_console *console);
/* The part of that which says where the ranks' states are, and which of them are missing. */
void cairn_deadlock_report_states(const cairn_deadlock *deadlock, const char *dir, cairn_console *console);
/* Warns of a deadlock in a job that is left running. `cairn status` finds it in DIR/deadlock.json,
 * until it is withdrawn or the launch ends. */
void cairn_deadlock_announce(const cairn_deadlock *deadlock, const cairn_launch_plan *plan, uint64_t snapshot,
                             cairn_console *console);
void cairn_deadlock_withdraw(const cairn_launch_plan *plan);
/* Prints what the ranks do, with or without a deadlock. */
void cairn_deadlock_print_waits(const cairn_diagnosis *diagnosis, cairn_console *console);
/* Removes the ranks' files from DIR/deadlock, or only those that were not completed. */
void cairn_deadlock_remove_states(const char *dir, bool incomplete_only);

#endif
