/* The System V objects of a tree: shared memory, message queues and semaphores.
 *
 *     table.h    what the agents note of them     section.c  their stored form
 *     save.c     saves or refuses them            create.c   creates them at a restore
 *     listing.c  reads /proc/sysvipc              remove.c   removes them with the tree
 *
 * The `source` of a mapping is the index of its segment in the section, times 2, plus 1 if it was
 * attached with SHM_RDONLY. */
#ifndef CAIRN_IMAGE_IPC_IPC_H
#define CAIRN_IMAGE_IPC_IPC_H

#include "foundation/os/uses/maps.h"
#include "transparent/image/format.h"

struct cairn_image_capture;
struct cairn_image_restore;

/* Before a tree starts or is restored. A program that exits leaves its objects, and so does a tree
 * that is killed together with its keeper and its owner. A rollback must remove those, or their
 * keys would be taken. So the file `record` lists a tree's objects, and this removes what an
 * earlier tree has listed there under the same `key`, which must differ between runs and between
 * hosts. It warns on standard error of each foreign object that the earlier tree has used. */
void cairn_ipc_begin(cairn_tree_control *control, const char *record, uint64_t key);

/* Fills the sections SYSTEM_V and SEGMENTS, before any mapping is added. */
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

/* Removes the objects of a tree whose processes are gone, unless its program has exited. The keeper
 * calls it, and then the owner. */
void cairn_ipc_remove(cairn_tree_control *control);

#endif
