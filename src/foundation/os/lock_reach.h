/* Which file systems' flock excludes processes of other hosts. */
#ifndef CAIRN_OS_LOCK_REACH_H
#define CAIRN_OS_LOCK_REACH_H

#include <stdbool.h>

/* Of the file system of an open file: true if no other host sees it, or flock is known to exclude
 * other hosts. */
bool cairn_lock_reaches_hosts(int fd);
/* type: of statfs; options: of the mount, as /proc/self/mountinfo lists them, with commas
 * between. */
bool cairn_lock_reach_of(unsigned long type, const char *options);

#endif
