/* The messages of Hydra, of MPICH's library, and of cairn-rank (src/command/rank), which prints
 *
 *     [moss:04711] [[rank 2]] exited with status 3, after MPI_Finalize
 *
 * That has the form of a line of Open MPI, so filter.h also finds it within a line of the job. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_HYDRA_MESSAGES_H
#define CAIRN_SUPERVISOR_LAUNCHER_HYDRA_MESSAGES_H

#include "command/supervisor/launcher/report.h"

#include <string.h>

#define CAIRN_RANK_TAG         " [[rank "
#define CAIRN_RANK_BEGUN       "has called MPI_Init"
#define CAIRN_RANK_EXITED      "exited with status "
#define CAIRN_RANK_KILLED      "was killed by signal "
#define CAIRN_RANK_FINALIZED   ", after MPI_Finalize"
#define CAIRN_RANK_UNFINALIZED ", before MPI_Finalize"
#define CAIRN_RANK_WITHOUT_MPI ", without MPI"

/* Whether the other ranks are ended because of this end. `state` is one of the last three texts. */
static inline bool cairn_rank_end_is_fatal(bool by_signal, int exit_status, const char *state)
{
    return by_signal || strcmp(state, CAIRN_RANK_UNFINALIZED) == 0 ||
           (exit_status != 0 && strcmp(state, CAIRN_RANK_FINALIZED) != 0);
}

/* Parses a line, without its newline. Returns whether it is hidden from the user. */
bool cairn_hydra_parse_line(cairn_report *report, const char *line);
/* The wait status that Open MPI's mpirun would have had, instead of Hydra's or srun's. */
int cairn_hydra_wait_status(const cairn_report *report, int wait_status);

#endif
