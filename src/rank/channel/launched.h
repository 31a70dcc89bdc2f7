/* How many processes were launched together, by what the launcher has put into the environment.
 * Where MPI and launcher do not know each other (an srun without PMIx, mpirun of another MPI) each
 * process is a job of its own, and every one of them would give the whole answer. */
#ifndef CAIRN_CHANNEL_LAUNCHED_H
#define CAIRN_CHANNEL_LAUNCHED_H

#include "foundation/os/rank/launcher_numbers.h"

#include <cairn/status.h>

typedef cairn_launcher_numbers cairn_launched;

/* Before MPI begins: MPI itself may set some of it. */
cairn_launched cairn_launched_read(void);
/* CAIRN_E_STATE, and what to do about it: MPI has fewer processes than were launched. */
cairn_status cairn_launched_check(const cairn_launched *launched, uint32_t count, cairn_error *error);

/* Whether this process has the MPI of a run that saves process images, as a step of a job script
 * has. That run then takes the snapshots, and watches the time limit. */
bool cairn_launched_is_saved_whole(void);
/* Whether the ranks of a host may map each other's memory, which no process image can hold. */
bool cairn_launched_may_share_memory(void);

/* A host is crowded if it has eight ranks or more for each core. Waking each of them every few
 * milliseconds would leave no time for work, so there they look for messages at this period. */
#define CAIRN_CROWDED_SECONDS 0.02
bool cairn_launched_is_crowded(void);
/* There, this is the pause of a rank that only waits for the others' work: together they wake each
 * core 1,000 times a second, however many they are. On other hosts it is 0. */
double cairn_launched_crowded_pause(void);
/* Before MPI_Init: gives that pause to Open MPI, which would look every 0.1 ms whether all ranks have
 * started or ended. */
void cairn_launched_calm_mpi(void);

#endif
