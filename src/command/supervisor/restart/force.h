/* `--force`. The ranks that roll files back look for an empty file `force`, in their journal and in
 * their step's directory, and remove it when it has served. The option creates these files for the
 * run and for each of its unfinished steps. */
#ifndef CAIRN_SUPERVISOR_RESTART_FORCE_H
#define CAIRN_SUPERVISOR_RESTART_FORCE_H

#include <cairn/status.h>

/* The caller of both holds the lock of DIR. */
cairn_status cairn_force_begin(const char *dir, cairn_error *error);
/* Removes the files that have not served, so that the option applies to one start only. */
void cairn_force_end(const char *dir);

#endif
