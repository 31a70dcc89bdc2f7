/* Descriptors for a tree that has a mount namespace of its own. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_NAMESPACE_H
#define CAIRN_IMAGE_DESCRIPTORS_NAMESPACE_H

#include "transparent/image/descriptors/descriptors.h"

/* After cairn_descriptors_open: opens directories and the files of /proc again, in the namespace of
 * the process `inside`. Otherwise a rename between such a directory and a path would cross mounts,
 * getcwd would fail after fchdir, and /proc would show the host's ids. `pids` is as for
 * cairn_descriptors_send. */
cairn_status cairn_descriptors_move(cairn_descriptors *descriptors, pid_t inside, const pid_t *pids,
                                    cairn_error *error);

#endif
