/* Giving up the caller's descriptors (given.h) while the run goes on. /dev/null takes the place of
 * every descriptor of such a file in this process, so the numbers stay valid. */
#ifndef CAIRN_OS_GIVEN_END_H
#define CAIRN_OS_GIVEN_END_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* A set of descriptors has one bit for each. The last bit stands for all that find no other. */
uint32_t cairn_given_bit(int number);
/* Whether the supervisor has let go of this descriptor, perhaps before a rollback. */
bool cairn_given_has_ended(int number);
/* Whether the process has the pipe, the socket or the open file that this one has as `fd`. The
 * result is false for a process that hides its descriptors, and may be so for one that is moving
 * this one. */
bool cairn_given_is_held_by(pid_t pid, int fd);
/* Gives up the pipes, sockets and locks that are not in this set, since the caller may await them.
 * A later write to such a pipe or socket fails with EBADF, so that no output is lost in silence. */
void cairn_given_end_unused(uint32_t used);
/* Gives up a terminal that has hung up, if it is standard output or standard error. */
void cairn_given_end_hung_up(void);

#endif
