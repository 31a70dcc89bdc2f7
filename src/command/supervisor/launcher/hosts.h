/* The hosts of a run: those of the hostfile, less the ones that have been lost. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_HOSTS_H
#define CAIRN_SUPERVISOR_LAUNCHER_HOSTS_H

#include "command/scheduler/nodelist.h"
#include "foundation/os/path.h"

typedef struct cairn_hosts {
    const char *hostfile; /* NULL: this host, or whatever mpirun learns from a batch system */
    cairn_nodelist lost;
} cairn_hosts;

/* Where one launch runs. */
typedef struct cairn_placement {
    char hostfile[CAIRN_PATH_BYTES]; /* "": none */
    cairn_nodelist hosts;            /* one for each line of the hostfile */
    uint32_t slots;                  /* ranks that fit without sharing a core */
} cairn_placement;

bool cairn_hosts_is_lost(const cairn_hosts *hosts, const char *name);
/* Leaves a host out of later launches. Has no effect without a hostfile. */
void cairn_hosts_mark_lost(cairn_hosts *hosts, const char *name);
/* Places the next launch on the hosts that are left, or on the `cores` of this host. The caller
 * frees placement->hosts. */
void cairn_hosts_place(const cairn_hosts *hosts, const char *dir, uint32_t cores, cairn_placement *placement);

/* The host of an Open MPI 4 daemon, or NULL. mpirun is number 0 and serves its own host; the other
 * hosts follow in the order of the hostfile. Like mpirun, this resolves the names. */
const char *cairn_placement_daemon_host(const cairn_placement *placement, uint32_t daemon);

/* Returns whether a line of a hostfile names a host. *slots stays unless the line has a number. */
#define CAIRN_HOSTFILE_NAME_BYTES 256
bool cairn_hostfile_parse_line(const char *line, char name[CAIRN_HOSTFILE_NAME_BYTES], uint32_t *slots);
/* By its name, or by an address to which that resolves. */
bool cairn_is_this_host(const char *name);

/* CAIRN_E_INVALID: the file cannot be read or names no host. */
cairn_status cairn_hostfile_check(const char *path, cairn_error *error);

#endif
