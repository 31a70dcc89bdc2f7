/* What a snapshot keeps of a descriptor that the caller has given to a command
 * (docs/internals/descriptors.md), and the file that has the same for the start of the run. */
#ifndef CAIRN_RUNDIR_STDIN_GIVEN_STATE_H
#define CAIRN_RUNDIR_STDIN_GIVEN_STATE_H

#include "foundation/base/checksum.h"
#include "foundation/base/limits.h"
#include "foundation/os/given.h"
#include "foundation/rundir/terminal.h"

typedef struct cairn_given_state {
    uint32_t number, original; /* as in cairn_given */
    cairn_given_kind kind;
    uint32_t flags; /* of open(2) */
    bool is_named;
    char path[CAIRN_PATH_BYTES]; /* as /proc shows it */
    uint64_t position;           /* in the file, or in the copy of what has passed */
    cairn_terminal_state terminal;

    /* The rest is for a regular file. A pipe to write has `size` and `kept` too. */
    uint64_t start; /* the position at the start of the run */
    uint64_t size, modified_ns;
    bool is_written; /* by the program */
    bool is_locked;  /* by the caller */
    bool is_copied;  /* it is still equal to the copy of standard input in DIR, which has this digest */
    cairn_digest digest;
    cairn_pack kept; /* its last bytes */
} cairn_given_state;

void cairn_given_state_pack(cairn_pack *pack, const cairn_given_state *state);
/* Returns false if it is damaged. The caller frees `kept` in any case. */
bool cairn_given_state_unpack(cairn_unpack *unpack, cairn_given_state *state);

/* The file has a version, the packed states, and a checksum. */
cairn_status cairn_given_start_write(const char *path, const cairn_pack *states, cairn_error *error);
/* `states` points into *data, which the caller frees in any case. */
cairn_status cairn_given_start_read(const char *path, char **data, cairn_unpack *states, cairn_error *error);

#endif
