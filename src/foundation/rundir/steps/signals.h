/* RUNDIR_SIGNALS: the signals for the programs of a step, oldest first. The supervisors append to
 * it, and rank 0 reads it. Snapshots store how many were delivered, so a rollback to before a
 * signal delivers it again. Each is a line: "script N", "outside N" or "end N". */
#ifndef CAIRN_RUNDIR_STEPS_SIGNALS_H
#define CAIRN_RUNDIR_STEPS_SIGNALS_H

#include <cairn/status.h>
#include <stddef.h>

typedef enum cairn_signal_kind {
    CAIRN_SIGNAL_FROM_SCRIPT,  /* it has sent it to the step's launcher */
    CAIRN_SIGNAL_FROM_OUTSIDE, /* sbatch --signal */
    CAIRN_SIGNAL_ENDS          /* the programs get a moment to act on it, and the step ends */
} cairn_signal_kind;

typedef struct cairn_part_signal {
    cairn_signal_kind kind;
    int number;
} cairn_part_signal;

/* Creates the file if it is missing. Other hosts would see a new name late. */
cairn_status cairn_part_signals_prepare(const char *dir, cairn_error *error);
/* It is durable. */
cairn_status cairn_part_signals_append(const char *dir, cairn_part_signal signal, cairn_error *error);
/* Returns a list that the caller frees. A file that cannot be read has none. */
cairn_part_signal *cairn_part_signals_read(const char *dir, size_t *count);
/* Removes the first CAIRN_SIGNAL_ENDS and all that follows. No rank may run. */
cairn_status cairn_part_signals_withdraw_ending(const char *dir, cairn_error *error);

#endif
