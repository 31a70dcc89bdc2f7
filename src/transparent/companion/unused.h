/* Finds the descriptors of the caller that no process of a script has any more, so that Cairn can
 * let go of them too (docs/internals/descriptors.md). Sets are as in os/given_end.h. */
#ifndef CAIRN_COMPANION_UNUSED_H
#define CAIRN_COMPANION_UNUSED_H

#include "transparent/companion/streams.h"

#define UNUSED_BITS 32

/* A process that had a descriptor at the last look. */
typedef struct unused_holder {
    pid_t pid;       /* 0: none is known */
    uint64_t ran_ns; /* its processor time before that look */
    bool is_missing; /* that look has found none */
} unused_holder;

/* Starts as all zeros, with each start or restore of the script. */
typedef struct unused_watch {
    unused_holder holders[UNUSED_BITS];
    uint32_t closed;   /* by the program, with all their data in DIR */
    uint32_t reported; /* to the supervisor */
} unused_watch;

/* Call it a few times a second. Unless `at_once`, a descriptor must be missing at two looks, so
 * that a program which closes it on its way out changes nothing. */
void unused_look(unused_watch *watch, cairn_streams *streams, const cairn_tree *tree, cairn_tree_externals externals,
                 bool at_once);
/* Lets go of what is closed, and tells the supervisor to do the same. */
void unused_let_go(unused_watch *watch, cairn_streams *streams);

#endif
