/* A new run that begins with a snapshot in its own DIR replaces the run there before the ranks have
 * read that snapshot. If they refuse it, the earlier run is put back. Hold DIR's lock. */
#ifndef CAIRN_SUPERVISOR_RESTART_EARLIER_H
#define CAIRN_SUPERVISOR_RESTART_EARLIER_H

#include "command/supervisor/record.h"

/* Notes what a new run from this snapshot would replace of run->record's. Returns NULL if that
 * cannot be read. */
struct cairn_earlier_run *cairn_earlier_note(const cairn_run *run, uint64_t snapshot);
/* For a run whose ranks have refused its snapshot, and whose logs are closed. Does nothing unless
 * that was its first launch, and run->earlier is set. */
void cairn_earlier_put_back(const cairn_run *run);
/* Accepts NULL. */
void cairn_earlier_free(struct cairn_earlier_run *earlier);

#endif
