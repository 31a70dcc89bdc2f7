/* What the files behind check.h share. */
#ifndef CAIRN_SUPERVISOR_CHECK_PARTS_H
#define CAIRN_SUPERVISOR_CHECK_PARTS_H

#include "command/supervisor/check/check.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/awaited.h"
#include "foundation/rundir/workdir.h"

/* A file that is created, or lengthened, with bytes that nothing will read. */
typedef struct cairn_repair {
    char *path;
    uint64_t size;
} cairn_repair;

/* A run, a job script or a step. */
typedef struct checked_part {
    const char *dir;
    const cairn_run_record *record;    /* NULL: it has none */
    const cairn_workdir *workdir;      /* NULL: it is not known, so the files are not checked */
    const struct checked_part *script; /* itself for a script; NULL in any other run */
    bool is_just_written;              /* its snapshots are, so their images need not be read */
    cairn_resume_point point;

    uint64_t floor;
    uint64_t passed_over; /* the newest snapshot that cannot be used, if `point` has an older one */
    cairn_error why;      /* of that */
    uint32_t ranks;       /* of the snapshot of `point` */
    bool has_position;    /* it has one in a journal, with these two words */
    uint64_t attempt, generation;
    bool knows_awaited; /* it is a script's, and says which steps it needs */
    cairn_awaited awaited;
} checked_part;

static inline bool check_reads_all(const cairn_check *check)
{
    return check->report != NULL;
}

/* --- findings.c --- */
/* Refuses for a file that is missing or damaged, or that cannot be read. `step` may be 0. */
void check_refuse_file(cairn_check *check, uint64_t step, const cairn_error *cause);
/* The same if the file does not exist. Returns whether it does. */
bool check_require(cairn_check *check, uint64_t step, const char *path);
void check_add_repair(cairn_check *check, const char *path, uint64_t size);

/* --- surroundings.c --- */
/* Returns whether it has found the working directory. Free that in any case. */
bool check_surroundings(cairn_check *check, const cairn_run_record *record, cairn_workdir *workdir);

/* --- snapshots.c --- */
/* Sets the part's fields from `point` on. Without check->report it reads at most the snapshot that
 * is chosen, and that only for a script. Free part->awaited.steps afterwards. */
cairn_status check_choose_snapshot(const cairn_check *check, checked_part *part, cairn_error *error);

/* --- consensus.c --- */
void check_consensus(cairn_check *check, const checked_part *part);

/* --- part.c --- */
/* Reads a whole file of tasks. */
cairn_status check_read_tasks(const char *path, cairn_error *error);
struct cairn_journal_position;
/* Reads these from a snapshot, without its commit record. Only a build with the journal has it. */
bool check_read_position(const char *dir, uint64_t number, struct cairn_journal_position *position, uint32_t *ranks);
/* Follows check_choose_snapshot. Checks that choice, and the plan that restores the files. */
void check_rollback(cairn_check *check, checked_part *part);
cairn_status check_part(cairn_check *check, checked_part *part, cairn_error *error);

/* --- inventory.c --- */
/* Returns whether there is an inventory, with which it has compared the files. */
bool check_inventory(cairn_check *check, const checked_part *script);
/* Otherwise this compares them with what their writers have noted. */
void check_without_inventory(cairn_check *check, const checked_part *script);

/* --- steps.c --- */
cairn_status check_steps(cairn_check *check, const checked_part *script, cairn_error *error);

#endif
