/* Copying a regular file as cheaply as its file system allows. */
#ifndef CAIRN_OS_HOST_COPY_H
#define CAIRN_OS_HOST_COPY_H

#include <cairn/status.h>

/* Gives `to` the contents of `from`, with its holes, and syncs it. A file that exists keeps its
 * inode, and a new one has mode 0600. Neither path may be a symbolic link. */
cairn_status cairn_file_copy(const char *from, const char *to, cairn_error *error);

#endif
