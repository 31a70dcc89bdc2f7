/* Starts the containers of an image again, and moves the loaders into them. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/container/service.h"
#include "transparent/image/restore/parts.h"

#include <sys/socket.h>

static pid_t holder_of(const cairn_image *image, size_t index)
{
    cairn_unpack in = {.data = image->sections[CAIRN_SECTION_TREE],
                       .bytes = image->bytes[CAIRN_SECTION_TREE],
                       .at = sizeof *image->tree};

    (void)cairn_unpack_bytes(&in, index * sizeof(uint32_t));
    return (pid_t)cairn_unpack_u32(&in);
}

static const cairn_restored_container *find_container(const cairn_image_restore *restore, size_t index)
{
    const pid_t holder = holder_of(&restore->image, index);

    for (size_t i = 0; holder != 0 && i < restore->container_count; i++) {
        if (restore->holders[i].before == holder) {
            return &restore->containers[i];
        }
    }
    return NULL;
}

cairn_status cairn_restore_read_containers(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *const image = &restore->image;
    cairn_unpack in = {.data = image->sections[CAIRN_SECTION_TREE],
                       .bytes = image->bytes[CAIRN_SECTION_TREE],
                       .at = sizeof *image->tree};

    if (cairn_unpack_left(&in) == 0) {
        return CAIRN_OK;
    }
    restore->containers = calloc(image->process_count, sizeof *restore->containers);
    restore->holders = calloc(image->process_count, sizeof *restore->holders);
    if (restore->containers == NULL || restore->holders == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    (void)cairn_unpack_bytes(&in, image->process_count * sizeof(uint32_t));
    while (cairn_unpack_left(&in) > 0 && restore->container_count < image->process_count) {
        cairn_restored_container *const container = &restore->containers[restore->container_count];

        restore->holders[restore->container_count++].before = (pid_t)cairn_unpack_u32(&in);
        container->recipe = cairn_unpack_text(&in, &container->recipe_bytes);
        container->request = CAIRN_CONTAINER_REQUEST_NONE;
    }
    for (size_t i = 0; i < image->process_count; i++) {
        in.bad = in.bad || (holder_of(image, i) != 0 && find_container(restore, i) == NULL);
    }
    return in.bad || cairn_unpack_left(&in) > 0
               ? cairn_fail(error, CAIRN_E_CORRUPT, "the process image is damaged: the list of containers is wrong")
               : CAIRN_OK;
}

static cairn_status start(const cairn_tree *tree, cairn_restored_container *container, cairn_error *error)
{
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return cairn_fail_errno(error, errno, "a socket", "create");
    }
    const cairn_status status = cairn_container_launch(tree, ends[1], error);

    cairn_close(&ends[1]);
    container->request.connection = ends[0];
    return status == CAIRN_OK
               ? cairn_container_ask(&container->request, container->recipe, container->recipe_bytes, "", error)
               : status;
}

cairn_status cairn_restore_start_containers(cairn_image_restore *restore, cairn_error *error)
{
    cairn_error cause;

    for (size_t i = 0; i < restore->container_count; i++) {
        if (start(restore->tree, &restore->containers[i], &cause) != CAIRN_OK) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "the program's container cannot be started again: %s",
                              cause.text);
        }
        restore->holders[i].now = cairn_holder_of_namespace(restore->containers[i].request.mounts);
        CAIRN_DEBUG(DEBUG_RESTORE, "a container of the program is held by process %d", (int)restore->holders[i].now);
    }
    cairn_container_paths_follow(restore->holders, restore->container_count);
    return CAIRN_OK;
}

void cairn_restore_join_container(cairn_image_restore *restore, size_t index)
{
    const cairn_restored_container *const container = find_container(restore, index);
    cairn_batch *const batch = &restore->batch;

    if (container == NULL) {
        return;
    }
    (void)cairn_batch_execute(batch); /* so that both descriptors are in one batch */
    const uint64_t mounts = cairn_batch_descriptor(batch, container->request.mounts);
    const uint64_t users = cairn_batch_descriptor(batch, container->request.users);

    cairn_batch_add(batch, "cannot enter its container", (cairn_order){CAIRN_ORDER_JOIN, 0, {mounts, users}});
}

void cairn_restore_release_containers(cairn_image_restore *restore)
{
    cairn_container_paths_follow(NULL, 0);
    for (size_t i = 0; i < restore->container_count; i++) {
        cairn_container_request_close(&restore->containers[i].request);
    }
    free(restore->containers);
    free(restore->holders);
}
