/* RUNDIR_REQUEUED: the last time that the job script in DIR asked for the requeue of its own job.
 * Such a script expects to begin again, so the run that has asked is never resumed. The request
 * names that run, and so it lapses at the instant at which a new run is recorded.
 *
 * It is the line "cairn-requeued 1 RUN COUNT HOLDS", and a checksum. */
#ifndef CAIRN_RUNDIR_STEPS_REQUEUED_H
#define CAIRN_RUNDIR_STEPS_REQUEUED_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_requeued {
    bool is_pending; /* the run that has asked is still the one in DIR */
    bool holds;      /* the job is to wait until it is released */
    uint32_t count;  /* of all requests */
} cairn_requeued;

/* *requeued is all zeros if the script has never asked, and after a failure. */
cairn_status cairn_requeued_read(const char *dir, cairn_requeued *requeued, cairn_error *error);
bool cairn_requeued_is_pending(const char *dir);
/* It is durable. */
cairn_status cairn_requeued_write(const char *dir, cairn_requeued requeued, cairn_error *error);

#endif
