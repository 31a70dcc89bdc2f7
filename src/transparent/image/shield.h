/* The signal filter is a handler, which a new program lacks until its agent has started. So the
 * filtered signals are blocked from just before an exec until then: by the keeper for the first
 * program, and by the agent for the others.
 *
 * The keeper itself, the loader and the tracer are executed with all signals blocked. */
#ifndef CAIRN_IMAGE_SHIELD_H
#define CAIRN_IMAGE_SHIELD_H

#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#include <elf.h>

#define CAIRN_FILTERED (CAIRN_SIGNAL_BIT(SIGTERM) | CAIRN_SIGNAL_BIT(SIGUSR1) | CAIRN_SIGNAL_BIT(SIGUSR2))
/* The last signal without the one before it tells the shield from a mask of the program's own. */
#define CAIRN_SHIELD (CAIRN_FILTERED | CAIRN_SIGNAL_BIT(64))

/* Whether the tree has a signal filter, and this program will have an agent that lowers the shield.
 * With `searches`, a name without a slash is looked up in PATH. */
bool cairn_shield_applies(const cairn_tree_control *control, const char *path, bool searches);
/* Whether this is a program for this processor that needs no shared library. Go's PIEs have
 * the dynamic loader only relocate them. */
bool cairn_is_static(const char *path, bool searches);

/* Whether an entry of a dynamic section shows that the program is not static. The dynamic loader,
 * which can be run as a program, needs no library but has a name. */
static inline bool cairn_shows_library(const Elf64_Dyn *entry)
{
    return entry->d_tag == DT_NEEDED || entry->d_tag == DT_SONAME;
}

#endif
