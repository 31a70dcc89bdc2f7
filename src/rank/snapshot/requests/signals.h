/* For jobs that come with Cairn and have no state to save, such as `coord`. */
#ifndef CAIRN_PROCESS_CHECKPOINT_SIGNALS_H
#define CAIRN_PROCESS_CHECKPOINT_SIGNALS_H

#include <stdatomic.h>

/* From now on a request to stop sets *flag in every rank, instead of starting a last snapshot. */
void cairn_divert_stop(atomic_bool *flag);

#endif
