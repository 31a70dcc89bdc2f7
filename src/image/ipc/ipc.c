#include "image/ipc/ipc.h"

#include "image/capture/parts.h"
#include "image/restore/parts.h"

cairn_status cairn_ipc_describe(cairn_image_capture *capture)
{
    (void)capture;
    return CAIRN_OK;
}

cairn_status cairn_ipc_add_mapping(cairn_image_capture *capture, size_t process, const cairn_maps_entry *entry,
                                   cairn_image_mapping *mapping)
{
    (void)mapping;
    return cairn_tree_fail(capture->error, CAIRN_E_STATE, capture->tree->processes[process].pid,
                           "has mapped System V shared memory: %s", entry->path);
}

cairn_status cairn_ipc_read(cairn_image_restore *restore, cairn_error *error)
{
    (void)restore;
    (void)error;
    return CAIRN_OK;
}

cairn_status cairn_ipc_create(cairn_image_restore *restore, cairn_error *error)
{
    (void)restore;
    (void)error;
    return CAIRN_OK;
}

void cairn_ipc_attach(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    (void)restore;
    (void)mapping;
}

void cairn_ipc_remove(cairn_control *control)
{
    (void)control;
}

cairn_status cairn_ipc_finish(cairn_image_restore *restore, cairn_error *error)
{
    (void)restore;
    (void)error;
    return CAIRN_OK;
}
