/* cairn-bare is the part of the agent that stops and restores threads, built without a C library.
 *
 *     main.c     its entry and its handler     calls.c  the interrupted call
 *     library.c  what the agent's files need of a C library */
#ifndef CAIRN_IMAGE_BARE_AGENT_PARTS_H
#define CAIRN_IMAGE_BARE_AGENT_PARTS_H

#include "transparent/image/agent/parts.h"
#include "transparent/image/bare/bare.h"

/* Before a stop: does for the call with this number what a wrapper would have done. */
void cairn_bare_name_call(ucontext_t *context, long number);
/* After a stop: ends the call if a handler of the program is about to run. */
void cairn_bare_interrupt_call(ucontext_t *context);

#endif
