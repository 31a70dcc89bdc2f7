/* The stored form of the model; the image has its version. All numbers are little-endian.
 *
 *     host          text name, text id of its boot
 *     objects       u32 count; each: u32 kind, text path, 8 u64, text content
 *     descriptions  u32 count; each: u32 object, u32 flags, u64 position
 *     slots         u32 count; each: u32 process, number, description, close-on-exec
 *     watches       u32 count; each: u32 process, set, target, events, u64 data
 *     locks         u32 count; each: u32 slot, kind, exclusive, u64 start, length
 *     before version 3, the bytes of all extents of unnamed files, in the order of the objects */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SECTION_H
#define CAIRN_IMAGE_DESCRIPTORS_SECTION_H

#include "transparent/image/descriptors/model.h"

/* Fills model->head. */
cairn_status cairn_fd_pack_head(cairn_descriptors *model, cairn_error *error);

#endif
