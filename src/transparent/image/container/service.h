/* The owner starts the runtimes of a tree's containers. They are then outside the tree, and outside
 * the journal's filter. */
#ifndef CAIRN_IMAGE_CONTAINER_SERVICE_H
#define CAIRN_IMAGE_CONTAINER_SERVICE_H

#include "transparent/image/tree.h"

typedef struct cairn_container_service cairn_container_service;

/* Serves the tree's requests (request.h) in a thread. If that is not possible it returns NULL, and
 * the tree's commands run their runtimes themselves. */
cairn_container_service *cairn_container_service_start(cairn_tree *tree, const cairn_tree_options *options);
/* Accepts NULL. */
void cairn_container_service_stop(cairn_container_service *service);

/* Hands the owner's end of a connection to a process that will answer its request. */
cairn_status cairn_container_launch(const cairn_tree *tree, int connection, cairn_error *error);

#endif
