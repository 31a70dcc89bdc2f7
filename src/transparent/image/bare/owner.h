/* The owner's part in stopping and restoring bare processes (bare.h). */
#ifndef CAIRN_IMAGE_BARE_OWNER_H
#define CAIRN_IMAGE_BARE_OWNER_H

#include "transparent/image/format.h"
#include "transparent/image/tree_parts.h"

/* CAIRN_E_STATE: this process cannot be stopped here, or could not be restored. */
cairn_status cairn_bare_check(cairn_tree *tree, pid_t pid, cairn_error *error);
/* Has the thread of a wanted slot stopped. `tracer` is the one that it has, or 0. */
cairn_status cairn_bare_signal(cairn_tree *tree, size_t slot, pid_t tracer, cairn_error *error);
/* For a stopped tree. CAIRN_E_STATE: it has a bare process that must not be saved now. */
cairn_status cairn_bare_check_stopped(const cairn_tree *tree, cairn_error *error);

/* The index of an image's first bare process, or CAIRN_IMAGE_NONE. */
uint32_t cairn_bare_find(const cairn_image *image);
/* Why no restore on this host gives a process its ids and clocks, or NULL. */
const char *cairn_bare_lacks_namespaces(bool translates_ids);

#endif
