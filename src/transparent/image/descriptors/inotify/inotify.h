/* Inotify instances with their watches and unread events.
 *
 * The kernel names a watched file only by its inode, and shows an event only to the reader that
 * takes it. So the owner of a tree has an instance of its own, the mirror, which watches all that
 * the program does. A capture takes paths and events from there, and leaves the program's instance
 * untouched.
 *
 *   mirror.c    the owner's instance, and the paths that the program has watched
 *   describe.c  the stored form of an instance
 *   changes.c   what has become of a watched file since the capture, as events
 *   queue.c     puts events into a new instance
 *   make.c      the restore */
#ifndef CAIRN_IMAGE_DESCRIPTORS_INOTIFY_INOTIFY_H
#define CAIRN_IMAGE_DESCRIPTORS_INOTIFY_INOTIFY_H

#include "transparent/image/descriptors/scan.h"

/* Sets the kind and the content of the object. */
cairn_status cairn_fd_describe_inotify(const fd_scan *scan, const fd_entry *entry, fd_object *object,
                                       cairn_error *error);
/* For FD_WATCHER. The unnamed files of the model must exist. */
cairn_status cairn_fd_make_watcher(cairn_descriptors *model, fd_object *object, cairn_error *error);

#endif
