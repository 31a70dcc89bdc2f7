/* A container may have file systems of its own, which a restore gets as they were when it began. So
 * it can be saved only while it keeps no file there. */
#ifndef CAIRN_IMAGE_CONTAINER_USAGE_H
#define CAIRN_IMAGE_CONTAINER_USAGE_H

#include "foundation/base/limits.h"
#include "foundation/base/pack.h"

#include <sys/types.h>

/* Appends a line for each of this process's file systems in memory, with what it holds. */
void cairn_container_describe_usage(cairn_pack *text);
/* Finds a mount that the host lacks, and in which files may have changed since the holder began. */
bool cairn_container_find_own_files(pid_t holder, char point[static CAIRN_PATH_BYTES]);

#endif
