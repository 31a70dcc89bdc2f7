/* The program's connection to its companion: the port (transparent/port/port.h) and the companion's
 * bell. */
#ifndef CAIRN_MPI_REMOTE_ATTACH_H
#define CAIRN_MPI_REMOTE_ATTACH_H

#include "transparent/port/port.h"

/* Its header is NULL before MPI_Init, after MPI_Finalize, and in a forked child. */
extern port remote_port;

/* Whether the process is a command of a job script. That is a job of one rank, and has no companion
 * of its own, so any number of them can run at once. */
bool remote_is_alone(void);
/* Zeroed memory for what such a process would otherwise share. NULL: there is none. */
void *remote_map_private(size_t bytes);

/* For MPI_Init. Ends the process if it has no companion, or another process is the rank's MPI
 * process. */
void remote_attach(void);
/* For MPI_Finalize. Another process of the rank may attach afterwards. */
void remote_detach(void);
void remote_ring_companion(void);
/* The same, and lets it run now: on a shared core it might otherwise wait for a whole time
 * slice. */
void remote_run_companion(void);

/* Ends the run for a failure that is not the program's. `cause` is an errno, or 0. */
_Noreturn void remote_fail(const char *what, int cause);

/* A new descriptor of the file that the companion has given to cairn_relay_offer, or -1. Call it
 * between cairn_agent_defer and cairn_agent_allow. */
int remote_open_offered(void);
/* The same for a file that a port names. */
int remote_open_memfd(pid_t pid, int fd);

#endif
