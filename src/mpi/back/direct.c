/* When a rank may access the window of another rank of its host without a message.
 *
 * An access must not cross the cut of a snapshot. No rank records before all have pledged to, and a
 * rank that holds the gate cannot pledge. So while a rank holds the gate and knows of no attempt,
 * no other rank has recorded for one that will be committed without this access. */

#include "mpi/back/parts.h"

#include "foundation/rundir/config.h"

#include <cairn/mpi.h>

/* Ranks learn of a rollback at different times, and a replacement has other memory. Traces and
 * vector clocks need the messages. */
bool back_has_direct_access(void)
{
    const cairn_process *process = cairn_mpi_process();

    return !process->survive && process->trace == NULL && process->vector == NULL &&
           !cairn_config_equals(CONFIG_SHARED_MEMORY, "0");
}

bool back_direct_begin(void)
{
    cairn_process *process = cairn_mpi_process();

    cairn_enter(process);
    if (process->is_active || process->stopped || process->fatal != CAIRN_OK) {
        cairn_exit_call(process);
        return false;
    }
    cairn_note_activity(process);
    return true;
}

void back_direct_end(void)
{
    cairn_exit_call(cairn_mpi_process());
}
