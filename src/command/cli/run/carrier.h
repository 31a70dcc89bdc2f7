/* Resuming a run that a Cairn with another MPI has started. Its snapshots do not depend on that
 * MPI, but some of the options that DIR remembers do. */
#ifndef CAIRN_CLI_RUN_CARRIER_H
#define CAIRN_CLI_RUN_CARRIER_H

#include "foundation/rundir/invocation.h"

/* Removes those options from `stored`, and also copies that have no spares, and describes the change in
 * `note`. An option in `given` replaces the stored one, and is not mentioned.
 * CAIRN_E_INVALID: the user must decide. */
cairn_status resume_change_carrier(cairn_invocation *stored, const cairn_strings *given, cairn_pack *note,
                                   cairn_error *error);

/* Whether arguments of mpirun may name hosts. */
bool resume_may_name_hosts(const char *arguments);

#endif
