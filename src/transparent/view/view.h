/* The parts of cairn-view. These functions return false with errno set. */
#ifndef CAIRN_VIEW_VIEW_H
#define CAIRN_VIEW_VIEW_H

#include "foundation/rundir/workdir.h"

/* users.c: enters the user namespace that the run's processes on this host share. */
bool view_enter_users(const cairn_workdir *workdir);

/* mounts.c: in a mount namespace of its own, gives the working directory the names that it lacks.
 * After a failure, *name is the one that it was about. */
bool view_mount(const cairn_workdir *workdir, const char **name);

#endif
