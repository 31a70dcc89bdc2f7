/* In a step's supervisor: hands the ranks over to the stand-in, which then runs them within the script
 * (docs/internals/connected-parts.md). To all else such a step has ended, with the result 0. */
#ifndef CAIRN_SUPERVISOR_STEPS_JOIN_H
#define CAIRN_SUPERVISOR_STEPS_JOIN_H

#include "command/supervisor/options.h"
#include "command/supervisor/output.h"

/* Why the translated step cannot join its script, or NULL. */
const char *cairn_join_find_hindrance(const cairn_run_options *options);
/* Tells the ranks whether they may ask to join. */
void cairn_join_offer(const char *step, bool is_possible);

typedef enum cairn_join_wish {
    CAIRN_JOIN_UNASKED,
    CAIRN_JOIN_READY, /* the ranks have undone their files */
    CAIRN_JOIN_MISSED /* a snapshot or a failure has come in between */
} cairn_join_wish;

/* After a launch. Ranks that have asked once cannot ask again. */
cairn_join_wish cairn_join_take_wish(const char *step);
/* Writes RUNDIR_STEP_JOINED, which the result must follow. `output` has what the ranks have printed so
 * far, and is NULL if they were never launched. */
cairn_status cairn_join(const cairn_run_options *options, const cairn_job_output *output, cairn_error *error);
/* Keeps the processors that srun has reserved, until the stand-in is gone or the run stops. */
void cairn_join_hold(const cairn_run_options *options);

#endif
