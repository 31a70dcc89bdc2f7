/* The ranks of a host read the same libraries and inputs, so they share the digests of these files
 * through a table in memory. One rank reads a file while the others wait for its result.
 *
 * This only saves work. A process without a table reads each file itself, and so does one that has
 * waited 5 s for another, or 30 s for a set of files. */
#ifndef CAIRN_OS_HOST_DIGESTS_H
#define CAIRN_OS_HOST_DIGESTS_H

#include "foundation/base/checksum.h"
#include "foundation/os/memory/shared.h"

#include <pthread.h>
#include <sys/stat.h>

/* The id of this process's own table, which the first call creates. */
cairn_shared_id cairn_host_digests_offer(void);
/* From now on this process uses that table, if it can map it. */
void cairn_host_digests_join(const cairn_shared_id *id);

/* The rest is thread-safe. */
/* cairn_digest_start for a whole file, whose attributes the caller has just read. */
cairn_status cairn_host_digest(int fd, const struct stat *about, cairn_digest *digest, const char *path,
                               cairn_error *error);
/* Processes that work on the same set of files take turns, so that the later ones find the work
 * done. The result may be NULL, and is for cairn_host_digests_end_turn in the same thread. */
pthread_mutex_t *cairn_host_digests_await_turn(cairn_digest set);
void cairn_host_digests_end_turn(pthread_mutex_t *turn);
/* For work on a set that leaves no trace in the files, such as a sync. */
bool cairn_host_digests_is_done(cairn_digest set);
void cairn_host_digests_set_done(cairn_digest set);

#endif
