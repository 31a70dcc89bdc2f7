/* A container with --pid has no PID namespace under Cairn (transparent/container/init.c). But its
 * processes find only each other, so that `pkill` and `kill -1` do not hit the user's other jobs.
 *
 * A listing of /proc by scandir bypasses readdir, and still shows all processes. */
#ifndef CAIRN_IMAGE_AGENT_IDS_CONFINED_H
#define CAIRN_IMAGE_AGENT_IDS_CONFINED_H

#include <dirent.h>
#include <stdbool.h>

/* Whether this process is in such a container. */
bool cairn_is_confined(void);
/* Whether a listing must omit this entry of an open directory. */
bool cairn_confined_hides(int directory, const char *name);
/* Begins a listing of /proc again after a restore, since the entries that the C library has read
 * ahead name no member now. Returns whether it has done so. */
bool cairn_confined_rewind(DIR *directory);
/* kill(-1, signal) within the container. Returns 0 or a negated errno. */
long cairn_confined_kill_all(int signal);

#endif
