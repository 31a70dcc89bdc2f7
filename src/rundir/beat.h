/* Signs of life: what each process of a launch tells the supervisor, through one small file per process.
 *
 * DIR/status/process-000003 holds one line of text, CAIRN_BEAT_BYTES long, blank padded and ended by a newline:
 *   cairn-beat 7 launch L pid P host H place W phase F activity A step S done D total T attempt X lost N held C vote V
 *   result R messages M bytes B took U rank N wrapper G early Y exit E
 * place tells where the process id counts (os/place.h), in hex; activity grows with every message and safe point; step
 * is the last safe point's or "-"; attempt is the newest committed snapshot; lost is how many processes this one knows to
 * be lost (survive mode); held is the newest snapshot of which a partner has this process's part in its memory (0: none);
 * vote is its part in what the processes agree on (cairn_vote); result is the exit status that the
 * job has told cairn_leave, or "-"; messages and bytes are what it has sent; took is the microseconds from the end of
 * cairn_init to cairn_finalize, or "-"; rank is the one that plays the process: first
 * those of mpirun, then those that were started later; wrapper and early: see cairn_beat;
 * exit is "-" until the process itself ends (exit or return from
 * main), then its exit status. A process that was killed leaves "-". A reader takes a line only when it is
 * whole and of the launch it asks for.
 *
 * NFS shows what was written when the writer has closed the file, to whoever opens it after that. So the process opens,
 * overwrites in place and closes, a few times a second and at its exit. The file stays the same one, since a new name in
 * a folder is seen late. Formats 3, without place, vote and result, and 4, without messages, bytes and took, are read
 * as well, 5, without rank, and 6, without wrapper and early. */
#ifndef CAIRN_BASE_BEAT_H
#define CAIRN_BASE_BEAT_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_BEAT_BYTES 528

typedef enum cairn_phase {
    CAIRN_PHASE_STARTING, /* in cairn_init                   */
    CAIRN_PHASE_RUNNING,
    CAIRN_PHASE_FINISHING, /* in cairn_finalize               */
    CAIRN_PHASE_FINISHED   /* cairn_finalize has returned     */
} cairn_phase;

/* Snapshots, and who is lost, are agreed on by vote. */
typedef enum cairn_vote {
    CAIRN_VOTE_UNKNOWN,
    CAIRN_VOTE_LEARNS, /* it does not vote, or its disk has failed */
    CAIRN_VOTE_VOTES,
    CAIRN_VOTE_OVER /* nothing is agreed on (any more): the disks are full or have failed */
} cairn_vote;

/* Whether the program may leave before its work is done, and still exit with 0. */
typedef enum cairn_early {
    CAIRN_EARLY_NO,
    CAIRN_EARLY_ON_SIGNAL, /* it handles a signal with which jobs are told to end */
    CAIRN_EARLY_TOLD       /* a call has returned CAIRN_E_STOPPED to it */
} cairn_early;

typedef struct cairn_beat {
    uint32_t launch;
    int64_t pid;
    char host[65];
    uint64_t place; /* cairn_place(); 0: not said */
    cairn_phase phase;
    uint64_t activity;
    uint64_t step; /* UINT64_MAX: none */
    uint64_t done, total;
    uint64_t attempt;
    uint32_t lost;
    uint64_t held;
    cairn_vote vote;
    int result; /* -1: the job has not said */
    uint64_t messages, bytes;
    uint64_t took;   /* microseconds; 0: nobody knows yet */
    int32_t rank;    /* in mpirun's words; -1: not known */
    int32_t wrapper; /* pid of the script or tool that runs this process as its child; 0: none */
    cairn_early early;
    int exit; /* -1: has not ended by itself */
} cairn_beat;

/* path: dir/status/process-NNNNNN in `path` of `bytes` bytes. */
void cairn_beat_path(char *path, size_t bytes, const char *dir, uint32_t process);
cairn_status cairn_beat_write(const char *path, const cairn_beat *beat);
/* CAIRN_E_NOT_FOUND: no file, not a whole line, or another launch. */
cairn_status cairn_beat_read(const char *path, uint32_t launch, cairn_beat *beat);
/* Its process id means the same process here. */
bool cairn_beat_is_near(const cairn_beat *beat);
/* The process has said that its part of the job succeeded: by how it ended, or before that to cairn_leave; then it may
 * have met the death of another one on the way out, and have ended with 75. */
bool cairn_beat_succeeded(const cairn_beat *beat);

#endif
