/* Gives a program that has rolled back the answers that it got the first time, and notes the new
 * ones (foundation/rundir/answers.h). `master` is the pseudo-terminal on which it asks. */
#ifndef CAIRN_SUPERVISOR_TERMINAL_REPLAY_H
#define CAIRN_SUPERVISOR_TERMINAL_REPLAY_H

#include "foundation/rundir/answers.h"

typedef struct cairn_replay {
    cairn_answers answers;
    bool is_in_secret; /* the last keys were a part of one */
    bool has_warned;   /* of the pending secret */
} cairn_replay;

typedef enum cairn_replay_step {
    CAIRN_REPLAY_WAITS,    /* the program is not ready for its old answer, and must get no other */
    CAIRN_REPLAY_GAVE,     /* it has got one */
    CAIRN_REPLAY_ASKS,     /* it asks again for a secret, which the user must be told */
    CAIRN_REPLAY_HAS_NONE, /* it is for the user to answer */
} cairn_replay_step;

bool cairn_replay_is_pending(const cairn_replay *replay);
/* The program asks. `given` is set for CAIRN_REPLAY_GAVE. */
cairn_replay_step cairn_replay_offer(cairn_replay *replay, int master, cairn_answer *given);
/* After CAIRN_REPLAY_HAS_NONE: gives the program what one read of the user's terminal has returned. */
void cairn_replay_pass(cairn_replay *replay, int master, const char *keys, size_t bytes);

#endif
