/* The reports that ranks publish in DIR (beat_relay.h): RUNDIR_SUMMARY is the root's, and a
 * detached rank has a RUNDIR_DETACHED until it hears from its parent again.
 *
 * A file is "CAIRNHB3" and four sections of a beat_publication, each followed by a checksum of all
 * before it. Release 0.2.0 reads and writes only the first. The second is the shortage, the third
 * has the transfers and the schedule, and the fourth the snapshot of a stop. Like a heartbeat the
 * file is opened, overwritten and closed, which NFS shows to the next reader. */
#ifndef CAIRN_HEARTBEAT_FILE_H
#define CAIRN_HEARTBEAT_FILE_H

#include "protocols/heartbeat/beat_relay.h"
#include "protocols/heartbeat/launch_history.h"

#define BEAT_ROOT UINT32_MAX /* instead of a detached rank */

typedef struct beat_publication {
    uint32_t launch;
    uint32_t count; /* the ranks of the job */
    uint64_t round;
    beat_report report;
    launch_history history;
    beat_shortage shortage;
} beat_publication;

/* Creates the root's file if it is missing, since a client of NFS would remember its absence. */
void beat_file_prepare(const char *dir);
/* A failure leaves readers with the ranks' own heartbeats. */
void beat_file_write(const char *dir, uint32_t rank, const beat_publication *publication);
void beat_file_remove(const char *dir, uint32_t rank);
/* Returns false unless the file is intact and of this launch. */
bool beat_file_read(const char *dir, uint32_t rank, uint32_t launch, beat_publication *publication);

/* Whether every rank that is not lost has left cairn_init, by the root's publication. */
bool beat_all_have_started(const beat_publication *publication);

#endif
