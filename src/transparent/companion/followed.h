/* Finds the symbolic links through which a path leads. */
#ifndef CAIRN_COMPANION_FOLLOWED_H
#define CAIRN_COMPANION_FOLLOWED_H

#include "transparent/journal/core/sets.h"

/* Calls `each` with the real path of each link in the absolute `path`, and in the texts of those links.
 * `known` has the paths that need no look, and gets those of this call. */
void cairn_followed_each(jn_table *known, const char *path, void (*each)(void *context, const char *link),
                         void *context);

#endif
