/* The check of a stopped run: whether it can be resumed, and from which snapshots. It only reads.
 *
 * The supervisor makes it before a resume, and `cairn verify` reports it. The ranks check the
 * snapshots, the consensus logs and the journal as they load them, before they change a file. So
 * the supervisor leaves these out, and `cairn verify` reads them with the functions of the ranks.
 * Only the journals of unfinished steps are checked by both.
 *
 *   findings.c      collects refusals, warnings and repairs
 *   surroundings.c  the command, the working directory and the input
 *   snapshots.c     reads snapshots, and finds the one that the ranks will choose
 *   consensus.c     counts the acceptors that still have their logs
 *   part.c          a run, a job script or a step
 *   inventory.c     the files of a job script that cannot have a checksum of their own
 *   steps.c         the steps that a job script needs
 *   rollbacks.c     the files of those steps, before the script changes any
 *   check.c         the whole run */
#ifndef CAIRN_SUPERVISOR_CHECK_CHECK_H
#define CAIRN_SUPERVISOR_CHECK_CHECK_H

#include "command/supervisor/record.h"
#include "foundation/base/string_list.h"

/* What reading every byte of a snapshot has shown. */
typedef struct cairn_snapshot_findings {
    uint64_t number;
    bool is_committed;
    bool is_damaged;
    cairn_status unreadable; /* the first fault that is no damage */
    uint32_t files;
    uint64_t bytes, linked_bytes;
    cairn_strings faults; /* also those of its journal, and of the copies of its program */
} cairn_snapshot_findings;

/* Free findings->faults afterwards. */
void cairn_check_snapshot(const char *dir, uint64_t number, cairn_snapshot_findings *findings);

/* Where a run, a job script or a step continues. */
typedef struct cairn_resume_point {
    uint64_t step;      /* 0: the run itself */
    uint64_t snapshot;  /* 0: its beginning */
    uint64_t undecided; /* a newer one without a commit record, which counts if the log has it */
    bool may_be_local;  /* the hosts may have a newer one */
} cairn_resume_point;

typedef enum cairn_run_condition {
    CAIRN_RUN_ABSENT, /* DIR has at most snapshots */
    CAIRN_RUN_ACTIVE,
    CAIRN_RUN_FINISHED,
    CAIRN_RUN_STOPPED
} cairn_run_condition;

/* Set the first group, and leave the rest zero. */
typedef struct cairn_check {
    const char *dir;
    /* Gets each snapshot of the run and of its steps. NULL leaves them to the ranks. */
    void (*report)(void *context, uint64_t step, const cairn_snapshot_findings *findings);
    void *context;
    bool ends_writers;             /* that are left from an earlier launch, before their files are checked */
    bool may_repeat_conversations; /* rundir/conversations.h */

    bool is_forced; /* files that differ from the inventory are only warned of */
    cairn_run_condition condition;
    cairn_strings refusals, warnings; /* each names a file; a refusal also names a cure */
    cairn_status status;              /* of the first refusal */
    cairn_resume_point *points;
    size_t point_count, point_capacity;
    struct cairn_repair *repairs; /* that a resume makes first */
    size_t repair_count, repair_capacity;
} cairn_check;

/* A failure means that the check could not be made. Free it in any case. */
cairn_status cairn_check_run(cairn_check *check, cairn_error *error);
void cairn_check_refuse(cairn_check *check, cairn_status status, const char *format, ...) CAIRN_PRINTF(3, 4);
void cairn_check_warn(cairn_check *check, const char *format, ...) CAIRN_PRINTF(2, 3);
void cairn_check_free(cairn_check *check);

/* As cairn_run_record_read, but the loss of a record is damage, and the error names a cure. */
cairn_status cairn_check_record(const char *dir, cairn_run_record **record, cairn_error *error);

/* CAIRN_E_ACCESS: another user may have written what the run's next launch would execute. */
cairn_status cairn_check_authors(const cairn_run *run, cairn_error *error);

/* For the holder of DIR's lock: prints the warnings, and fails with the first refusal. Otherwise
 * it makes the repairs. Of a new run or a step it checks only the authors. */
cairn_status cairn_check_before_resume(cairn_run *run, cairn_error *error);

/* Follows that and cairn_move_begin. Fails if the files of an unfinished step cannot roll back.
 * It tells the hosts to which snapshots those steps go. */
cairn_status cairn_check_rollbacks(cairn_run *run, cairn_error *error);

/* For the supervisor of a job script, when all its processes have ended. A failure only makes the
 * next check weaker. */
void cairn_inventory_write(const char *dir);

#endif
