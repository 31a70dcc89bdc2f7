/* What given.c does for each kind of descriptor. It calls these with its mutex held. */
#ifndef CAIRN_COMPANION_GIVEN_PARTS_H
#define CAIRN_COMPANION_GIVEN_PARTS_H

#include "foundation/rundir/stdin/given_state.h"
#include "transparent/companion/streams/parts.h"
#include "transparent/image/tree.h"

#include <poll.h>
#include <sys/stat.h>

typedef struct given_item given_item;

typedef struct given_context {
    const char *dir, *run;
    const cairn_tree *tree; /* or NULL */
    bool is_first;          /* nothing has been rolled back */
    cairn_error error;      /* the first one */
} given_context;

/* A way to connect the program to a descriptor. Each function may be NULL. */
typedef struct given_way {
    /* Moves data, says what to wait for, and returns until when. */
    double (*serve)(given_item *item, given_context *context, struct pollfd wait[static 2]);
    /* Catches up with the program, and sets the position in the state. */
    void (*drain)(given_item *item, given_context *context);
    /* Follows that for a snapshot. */
    void (*save)(given_item *item, given_context *context);
} given_way;

struct given_item {
    cairn_given_state state;
    const given_way *way; /* NULL: there is nothing to do */
    stream_inlet inlet;   /* its connection serves all ways, and its copy those that have one */
    bool has_news;        /* the supervisor has rung */

    struct stat file; /* as it was when it was connected */
    atomic_bool is_written;
    int follower;      /* the caller's description of the file, if the program has another; or -1 */
    uint64_t followed; /* the program's position when that last caught up */
    cairn_pack held;   /* the current block of a sink, and new bytes that may follow a death in the tree */
    int64_t passed;    /* so much of the copy has its reader taken, at the last look */
    bool has_trap;     /* a byte follows the copy of a pipe that the supervisor has let go of */
    double offered_at; /* since when keys have been waiting, or 0 */
    uint64_t typed;    /* so many of the last keys have come from the copy */
};

/* Each of these connects an item as its state says, and returns false if that is impossible. */
bool given_connect_file(given_item *item, given_context *context);
bool given_connect_stateless(given_item *item, given_context *context);
bool given_connect_source(given_item *item, given_context *context);
bool given_connect_sink(given_item *item, given_context *context);
bool given_connect_keyboard(given_item *item, given_context *context);

/* --- files.c --- */
/* Whether an output's path has an empty file, and the state has all that it held. */
bool given_can_refill(const cairn_given_state *state);

/* --- direct.c --- */
/* The caller's descriptor with the item's number and kind, or -1. */
int given_counterpart(const given_item *item);
/* Gives the program a duplicate of `fd`, which may be -1. */
bool given_share(given_item *item, int fd);
bool given_connect_jobserver(given_item *item, const given_item *other_end, given_context *context);
/* Gives the program a descriptor whose use ends the run. */
void given_connect_trap(given_item *item, given_context *context);
/* Fails with "descriptor N WHY". */
void given_refuse(const given_item *item, given_context *context, const char *why);

#endif
