/* Going back to an older snapshot of the run in DIR (snapshot/store/aside.h). Hold DIR's lock, and
 * let no rank run. */
#ifndef CAIRN_SUPERVISOR_RESTART_BACK_H
#define CAIRN_SUPERVISOR_RESTART_BACK_H

#include "command/supervisor/record.h"

/* Makes `snapshot` the newest one of the run, durably, and sets all later ones aside. It checks
 * nothing, and prints nothing. run->newest_snapshot is set once run.json says so, even if a move then fails. */
cairn_status cairn_back_move(cairn_run *run, uint64_t snapshot, cairn_error *error);

/* Whether --from N is yet to be carried out: a requeued Slurm job has done that already. */
bool cairn_back_is_requested(const cairn_run *run);
/* Carries out --from N. After a refusal nothing has changed. */
cairn_status cairn_back_on_request(cairn_run *run, cairn_error *error);
/* The ranks have refused to resume. If they have left the program's files as they were, this puts
 * the run back as it was before --from N. */
void cairn_back_revoke(cairn_run *run);

#endif
