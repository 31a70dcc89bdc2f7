/* The signal filter is a handler, which a new program lacks until its agent has started. So the
 * filtered signals are blocked from just before an exec until then: by the keeper for the first
 * program, and by the agent for the others. */
#ifndef CAIRN_IMAGE_SHIELD_H
#define CAIRN_IMAGE_SHIELD_H

#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#define CAIRN_FILTERED (CAIRN_SIGNAL_BIT(SIGTERM) | CAIRN_SIGNAL_BIT(SIGUSR1) | CAIRN_SIGNAL_BIT(SIGUSR2))
/* The last signal without the one before it tells the shield from a mask of the program's own. */
#define CAIRN_SHIELD (CAIRN_FILTERED | CAIRN_SIGNAL_BIT(64))

/* Whether the tree has a signal filter, and this program will have an agent that lowers the shield.
 * With `searches`, a name without a slash is looked up in PATH. */
bool cairn_shield_applies(const cairn_tree_control *control, const char *path, bool searches);
/* Whether this is a program for this processor that runs without the dynamic loader. */
bool cairn_is_static(const char *path, bool searches);

#endif
