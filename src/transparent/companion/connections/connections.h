/* When a snapshot may close the program's connections to the outside, and what follows if the
 * restored program cannot do without them (docs/internals/connections.md). */
#ifndef CAIRN_COMPANION_CONNECTIONS_CONNECTIONS_H
#define CAIRN_COMPANION_CONNECTIONS_CONNECTIONS_H

#include "transparent/companion/companion.h"

/* Precedes each start or restore of the program. */
void connections_begin(companion *c);
/* Precedes cairn_tree_stop, after which no thread shows what it has waited for. */
void connections_before_stop(const companion *c);
/* cairn_tree_capture, which fails if the image has a connection that may not be closed. */
cairn_status connections_capture(companion *c, cairn_tree_externals externals, cairn_tree_image **image,
                                 cairn_error *error);
/* Whether the last capture has met a connection, whose state may change without any other sign. */
bool connections_may_change(void);
/* Whether a script can still go back, but could not once a marked snapshot has confirmed its steps. */
bool connections_would_lose_way_back(const companion *c);

/* Returns whether the run must go back, given program.state. If so, it has warned and recorded that,
 * and the launch must end. */
bool connections_judge(const companion *c);
/* Warns and records the same for another cause. The restored snapshot must be a marked one. */
void connections_go_back(const companion *c, const cairn_error *why);
/* Whether that has happened. */
bool connections_have_failed(void);

#endif
