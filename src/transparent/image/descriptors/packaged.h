/* A large file of the system's packages that the program has open, such as Java's modules, is copied
 * like a library. So the program can go on reading it after an update. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_PACKAGED_H
#define CAIRN_IMAGE_DESCRIPTORS_PACKAGED_H

#include "transparent/image/descriptors/descriptors.h"
#include "transparent/image/host/files.h"

cairn_status cairn_descriptors_add_packaged(const cairn_descriptors *model, cairn_tree_files *files,
                                            cairn_error *error);
/* Before cairn_descriptors_open, during which `copies` must stay open. */
void cairn_descriptors_set_packaged(cairn_descriptors *model, const cairn_mapped_files_opened *copies);

#endif
