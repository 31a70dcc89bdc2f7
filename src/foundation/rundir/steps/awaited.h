/* The steps that a job script waits for. A stand-in is marked by an open memfd, which restores
 * keep. Its name has the number of the step, and its contents say how far the stand-in has got.
 * Each snapshot of the script stores all marks, and so tells which steps a resume needs. */
#ifndef CAIRN_RUNDIR_STEPS_AWAITED_H
#define CAIRN_RUNDIR_STEPS_AWAITED_H

#include "foundation/base/pack.h"

#include <cairn/status.h>
#include <sys/types.h>

/* The name of the state. It has u64s: the format, the number of steps, and then the marks. */
#define CAIRN_AWAITED_STATE "steps"

/* For a stand-in of an earlier release, all but the number is zero. */
typedef struct cairn_awaited_step {
    uint64_t number;
    uint64_t is_requested;
    uint64_t offsets[2]; /* how much it has read of the step's standard output and error */
} cairn_awaited_step;

typedef struct cairn_awaited {
    uint64_t step_count;       /* of all that had been created */
    cairn_awaited_step *steps; /* the caller frees them */
    size_t count;
} cairn_awaited;

/* Marks this process. *mark must stay open. */
cairn_status cairn_mark_create(uint64_t number, int *mark, cairn_error *error);
cairn_status cairn_mark_update(int mark, const cairn_awaited_step *step, cairn_error *error);
/* Notes how many bytes of both streams the stand-in has passed on. No snapshot stores that. */
void cairn_mark_note_passed(int mark, uint64_t bytes);
/* These return false if the process is no stand-in. One of an earlier release has passed on what it
 * has read, as far as anybody knows. */
bool cairn_mark_find(pid_t pid, cairn_awaited_step *step);
bool cairn_mark_find_passed(pid_t pid, uint64_t *bytes);

/* Writes the state for the processes below `top`, which are stopped. `dir` is the script's DIR.
 * It stays empty if they cannot be listed. */
void cairn_awaited_pack(cairn_pack *state, const char *dir, pid_t top);
/* Returns false if the state does not tell. */
bool cairn_awaited_unpack(const void *state, size_t bytes, cairn_awaited *awaited);
/* Returns NULL if the script does not wait for this step. */
const cairn_awaited_step *cairn_awaited_find(const cairn_awaited *awaited, uint64_t number);

#endif
