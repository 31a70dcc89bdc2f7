/* cairn-container runs a command in a container so that it can be saved. It has three uses
 * (docs/internals/containers.md):
 *
 *   cairn-container replace EXECUTABLE ARGV0 ARGUMENT...      replace.c
 *       The agent executes it in place of a runtime. It asks the owner for the container, joins
 *       that, and executes the command. With --pid, init.c stays above the command.
 *   cairn-container start MEMBER                              start.c
 *       The owner starts it to answer a request. It runs the user's runtime.
 *   cairn-container hold PROGRAM IDENTITY                     hold.c
 *       The runtime starts it in place of the command. It is the container's holder.
 *
 * It is linked with the agent, and otherwise only with the C library. So it starts in exactly those
 * images whose programs can load the agent. */
#ifndef CAIRN_CONTAINER_PARTS_H
#define CAIRN_CONTAINER_PARTS_H

#include "foundation/os/rank/container_call.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/container/request.h"

/* Appends what the holder must have in common with the tree: a word for each property. */
void hold_describe_identity(cairn_pack *text);

/* Starts the processes that stand for a PID namespace, and returns in their child, which is to
 * become the command. Returns false with errno set. */
bool init_start(void);

/* Each returns the exit status. */
int replace_main(const char *executable, char **argv);
int start_main(const char *member);
int hold_main(const char *program, const char *identity);

#endif
