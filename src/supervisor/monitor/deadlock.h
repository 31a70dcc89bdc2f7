/* How a deadlock is told. */
#ifndef CAIRN_CLI_RUN_DEADLOCK_H
#define CAIRN_CLI_RUN_DEADLOCK_H

#include "detector/deadlock.h"

/* "0 waits for a message from 2", and the holder of a lock. Returns its length, as snprintf does. */
size_t cairn_run_deadlock_wait(const cairn_blocked *blocked, const bool *stuck, uint32_t count, uint32_t who,
                               char *text, size_t bytes);

/* A file with what all processes wait for, the locks that they hold, and how many messages each
 * channel has had. All of them stood still together, so that is a consistent cut, without the states
 * of the processes. newest: the newest snapshot, or 0. false: it could not be written. */
bool cairn_run_deadlock_write(const char *path, uint64_t newest, const cairn_deadlock_look *look, const bool *stuck,
                              uint32_t count);

#endif
