/* The System V objects of a tree: shared memory, message queues and semaphores. */
#ifndef CAIRN_IMAGE_IPC_IPC_H
#define CAIRN_IMAGE_IPC_IPC_H

#include "image/format.h"
#include "image/maps.h"

struct cairn_image_capture;
struct cairn_image_restore;

/* Fills the section SYSTEM_V, before any mapping is added. */
cairn_status cairn_ipc_describe(struct cairn_image_capture *capture);
/* Sets the kind and the source of a mapping of a segment. */
cairn_status cairn_ipc_add_mapping(struct cairn_image_capture *capture, size_t process, const cairn_maps_entry *entry,
                                   cairn_image_mapping *mapping);

/* Checks the section and the mappings that refer to it. */
cairn_status cairn_ipc_read(struct cairn_image_restore *restore, cairn_error *error);
/* Creates the objects, before any process starts. */
cairn_status cairn_ipc_create(struct cairn_image_restore *restore, cairn_error *error);
/* Orders the selected loader to attach a segment. */
void cairn_ipc_attach(struct cairn_image_restore *restore, const cairn_image_mapping *mapping);
/* Gives the objects their modes, when all agents are ready and before the program continues. */
cairn_status cairn_ipc_finish(struct cairn_image_restore *restore, cairn_error *error);

/* Removes the objects of a tree whose processes are gone. The keeper calls it, and the owner if the
 * keeper was killed. */
void cairn_ipc_remove(cairn_control *control);

#endif
