/* RUNDIR_RECORD: the run that uses DIR. `cairn run` writes it, or rank 0 under a plain mpirun.
 *
 *   {"format":1, "run":"0123456789abcdef", "finished":false, "launches":1, "arguments":["scan",...]}
 *
 * The members "local", "input", "program", "previous", "from", "back", "script" and "clock_gaps"
 * are optional. A string that is not UTF-8 is stored as the array of its bytes. Only a record with
 * the member "transparent" has format 2, so that earlier releases refuse it and still read the
 * others.
 *
 * "cairn" and "commit" name the build that wrote the record last. They are for people: nothing reads
 * them, and releases before 0.3.0 neither write nor keep them. */
#ifndef CAIRN_RUNDIR_RUN_RECORD_H
#define CAIRN_RUNDIR_RUN_RECORD_H

#include "foundation/base/clock_gaps.h"
#include "foundation/base/limits.h"
#include "foundation/os/lock.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

/* The last time that a run went back, or began with a snapshot. All zeros: it never did. */
typedef struct cairn_run_back {
    uint64_t to;   /* 0: to its start */
    uint64_t last; /* the highest snapshot number that was used by then */
    /* The Slurm job that last asked to go back, and to which snapshot. 0: none. */
    uint64_t job, asked;
} cairn_run_back;

/* Whether the run has left this snapshot behind, on any storage level. */
static inline bool cairn_run_has_left(const cairn_run_back *back, uint64_t snapshot)
{
    return snapshot > back->to && snapshot <= back->last;
}

typedef struct cairn_run_record {
    char run[CAIRN_RUN_BYTES];
    bool finished;
    uint32_t launches; /* so far */
    uint32_t argument_count;
    char **arguments;            /* owned; the job's command line */
    char *local;                 /* owned; the directory on each host for local snapshots, or NULL */
    char input[33], program[33]; /* XXH3-128 in hex of standard input and of the program; "": unknown */
    uint64_t previous;           /* the last snapshot of the previous, finished run, which is kept; 0: none */
    uint32_t transparent;        /* the number of ranks of a run with --transparent; 0: it is another run */
    bool script;                 /* its one rank is a job script */
    char *from;                  /* owned; the DIR with whose snapshot the run began, or NULL */
    uint64_t from_snapshot;
    cairn_run_back back;
    cairn_clock_gaps clock_gaps;
} cairn_run_record;

/* CAIRN_E_NOT_FOUND: there is none. CAIRN_E_CORRUPT names the fault. */
cairn_status cairn_run_record_read(const char *dir, cairn_run_record **out, cairn_error *error);
/* Creates `dir` if necessary, and replaces the record durably. */
cairn_status cairn_run_record_write(const char *dir, const cairn_run_record *record, cairn_error *error);
/* Sets `finished`, and writes the record. On a full disk only that member is stored. */
cairn_status cairn_run_record_finish(const char *dir, cairn_run_record *record, cairn_error *error);
/* From now on this process writes records only while it holds `lock`, that of their DIR. NULL ends
 * that, before the lock is released. */
void cairn_run_record_fence(cairn_lock *lock);
void cairn_run_record_free(cairn_run_record *record);

/* Whether `text` has the form of a run's id. */
bool cairn_run_is_id(const char *text);

#endif
