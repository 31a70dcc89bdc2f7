/* The files of a caller that has a mount namespace of its own, as in a container. */
#ifndef CAIRN_JOURNAL_INTERCEPT_MOUNTS_H
#define CAIRN_JOURNAL_INTERCEPT_MOUNTS_H

#include "transparent/journal/intercept/caller.h"

/* `link` leads to the node place->state, which the caller knows by a path that this process lacks.
 * Sets place->path if this process has the node under another path. Otherwise it sets the node's
 * links to 0 if it need not roll back, since it is read-only or ends with the caller's
 * namespace. */
void jn_find_across_mounts(const jn_files *files, pid_t thread, const char *link, jn_location *location);
/* For a node that has links, and has got no path in that way: returns the errno for jn_resolve. */
int jn_why_unreachable(const char *link, const jn_location *location);

#endif
