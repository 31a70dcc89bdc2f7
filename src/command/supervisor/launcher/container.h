/* A command without a launcher runs in the container of --container as the script's rank does
 * outside: with the user's variables and descriptors, and not with those of its companion. A trial
 * start of the container shows what the runtime makes of both. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_CONTAINER_H
#define CAIRN_SUPERVISOR_LAUNCHER_CONTAINER_H

/* Returns the environment of a command in the container, or NULL if the runtime fails or does not
 * pass further descriptors on. A run has one container, so the result is kept. */
char *const *cairn_container_environment(const char *container);

#endif
