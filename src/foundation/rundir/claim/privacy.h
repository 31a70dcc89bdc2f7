/* Who can read a run. Each start decides that by --share or CAIRN_SHARE, and creates its files
 * accordingly (base/modes.h). The mode of the run's record then tells the decision to the processes
 * that work in DIR without knowing the options. */
#ifndef CAIRN_RUNDIR_CLAIM_PRIVACY_H
#define CAIRN_RUNDIR_CLAIM_PRIVACY_H

#include <stdbool.h>

/* Precedes the first file of a start. `is_asked`: --share was given. */
void cairn_privacy_choose(bool is_asked);
/* The same for a process that serves the run in DIR, which another one has started. */
void cairn_privacy_follow(const char *dir);
/* Call it with DIR's lock, before the record is written. If an earlier start has shared the run and
 * this one does not, others can no longer read Cairn's files in DIR. */
void cairn_privacy_close(const char *dir);

#endif
