/* The user's limits on file sizes and processor time are meant for the program, and not for Cairn's
 * copies and snapshots. So a process of Cairn's raises them to the hard limits for itself, and its
 * children (child.h) get them back. */
#ifndef CAIRN_OS_LIMITS_H
#define CAIRN_OS_LIMITS_H

/* Raises the limits, unless that has been done. From then on, a write beyond the hard limit fails
 * with EFBIG, and does not kill the process. */
void cairn_limits_lift(void);
/* Undoes the raise, so that the process can read or change the limits of its children. */
void cairn_limits_lower(void);
/* The same in the child of vfork, which must not write to memory. */
void cairn_limits_lower_in_child(void);

#endif
