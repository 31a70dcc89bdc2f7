/* Giving up the caller's descriptors (given.h) while the run goes on. /dev/null takes the place of
 * every descriptor of such a file in this process, so the numbers stay valid. */
#ifndef CAIRN_OS_GIVEN_END_H
#define CAIRN_OS_GIVEN_END_H

#include <stdint.h>

/* A set of descriptors has one bit for each. The last bit stands for all that find no other. */
uint32_t cairn_given_bit(int number);
/* Gives up the pipes, sockets and locks that are not in this set, since the caller may await them. */
void cairn_given_end_unused(uint32_t used);
/* Gives up a terminal that has hung up, if it is standard output or standard error. */
void cairn_given_end_hung_up(void);

#endif
