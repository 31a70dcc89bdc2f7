/* A caller may have a mount namespace of its own, as in a container. The path that /proc shows for
 * one of its files may then lead elsewhere for the journal. resolve.c turns to these functions
 * then. */
#ifndef CAIRN_JOURNAL_INTERCEPT_MOUNTS_H
#define CAIRN_JOURNAL_INTERCEPT_MOUNTS_H

#include "transparent/journal/intercept/caller.h"

/* `link` leads to the node that location->state describes. Sets location->path if this process has
 * the node under any path. Otherwise it sets the node's count of links to 0 if it need not roll
 * back, because it is read-only or ends with the caller's namespace. */
void jn_find_across_mounts(const jn_files *files, pid_t thread, const char *link, jn_location *location);
/* For a node that has links, and has got no path in that way: returns the errno for jn_resolve. */
int jn_why_unreachable(const char *link, const jn_location *location);

#endif
