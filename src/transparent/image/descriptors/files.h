/* What directories.c, sharing.c and unnamed.c do for one description. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_FILES_H
#define CAIRN_IMAGE_DESCRIPTORS_FILES_H

#include "transparent/image/descriptors/scan.h"

/* directories.c. The second corrects the position of a description that has just been opened. */
cairn_status cairn_fd_describe_directory(const fd_entry *entry, fd_object *object, cairn_error *error);
cairn_status cairn_fd_find_position(cairn_descriptors *model, fd_description *description, cairn_error *error);

/* sharing.c. Completes the description of a regular file in a job script or a step. */
void cairn_fd_describe_shared(const fd_entry *entry, fd_object *object);
/* Opens what the process would have now of a file that another part has changed, or returns -1. */
int cairn_fd_open_shared(const fd_object *object, int flags);
/* Whether an input still has what the image has kept of it, in the same place: all, or its end. */
bool cairn_fd_has_former_end(const fd_object *object);
/* Opens a file without a name that has the contents which the image has kept, or returns -1. */
int cairn_fd_open_kept(const fd_object *object, int flags);

/* After cairn_fd_make_unnamed. Returns -1 with errno set. */
int cairn_fd_open_unnamed(const cairn_descriptors *model, const fd_description *description);

#endif
