/* How many processes were launched together, by what the launcher has put into the environment.
 * Where MPI and launcher do not know each other (an srun without PMIx, mpirun of another MPI) each
 * process is a job of its own, and every one of them would give the whole answer. */
#ifndef CAIRN_CHANNEL_LAUNCHED_H
#define CAIRN_CHANNEL_LAUNCHED_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_launched {
    uint32_t count; /* 0: nobody says */
    uint32_t rank;  /* of this process; 0 also when nobody says */
    bool by_srun;
} cairn_launched;

/* Before MPI begins: MPI itself may set some of it. */
cairn_launched cairn_launched_read(void);
/* CAIRN_E_STATE, and what to do about it: MPI has fewer processes than were launched. */
cairn_status cairn_launched_check(const cairn_launched *launched, uint32_t count, cairn_error *error);

/* A host is crowded if it has eight ranks or more for each core. Waking each of them every few
 * milliseconds would leave no time for work, so there they look for messages at this period. */
#define CAIRN_CROWDED_SECONDS 0.02
bool cairn_launched_is_crowded(void);

#endif
