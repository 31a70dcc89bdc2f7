/* Parts a tree from its image, which another thread may be reading. */
#include "foundation/os/file.h"
#include "transparent/image/host/limit.h"
#include "transparent/image/tree_parts.h"

#include <pthread.h>

static pthread_mutex_t images_mutex = PTHREAD_MUTEX_INITIALIZER;

void cairn_tree_lock(void)
{
    (void)pthread_mutex_lock(&images_mutex);
}

void cairn_tree_unlock(void)
{
    (void)pthread_mutex_unlock(&images_mutex);
}

void cairn_tree_revoke_image(cairn_tree *tree)
{
    cairn_tree_lock();
    if (tree->image_link != NULL) {
        *tree->image_link = NULL;
        tree->image_link = NULL;
    }
    cairn_tree_unlock();
    while (tree->unnamed_count > 0) {
        cairn_close(&tree->unnamed[--tree->unnamed_count]);
    }
    cairn_open_limit_lower(tree->earlier_limit);
    tree->earlier_limit = 0;
}
