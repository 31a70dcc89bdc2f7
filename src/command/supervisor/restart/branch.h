/* --from PATH: a new run that begins with a snapshot of another one. Hold DIR's lock. */
#ifndef CAIRN_SUPERVISOR_RESTART_BRANCH_H
#define CAIRN_SUPERVISOR_RESTART_BRANCH_H

#include "command/supervisor/record.h"

/* Whether the run in DIR began with what --from names, which need not exist any more. */
bool cairn_branch_is_origin(const cairn_run *run);
/* Fetches the snapshot for a run whose record is new, and writes that record. Until then, whatever
 * run was in DIR is unchanged. */
cairn_status cairn_branch_begin(cairn_run *run, cairn_error *error);

#endif
