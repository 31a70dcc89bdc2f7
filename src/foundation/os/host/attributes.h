/* Saves and restores what a file, directory or link has beside its names, its contents and its
 * mode. An *attribute* is an extended attribute, which includes the access control lists, or one of
 * the three below.
 *
 * A saved attribute is a *row*: a u32 state (0: absent, 1: present, 2: present, and the user may
 * lack the right to set it), a text with the name and its NUL, and a text with the value
 * (base/pack.h). Rows that were saved at several times can simply be joined, the oldest first.
 *
 * `node` is a descriptor, which may have O_PATH. The functions return 0 or an errno. */
#ifndef CAIRN_OS_HOST_ATTRIBUTES_H
#define CAIRN_OS_HOST_ATTRIBUTES_H

#include "foundation/base/pack.h"

#define CAIRN_ATTRIBUTE_OWNER ":owner" /* the user and the group */
#define CAIRN_ATTRIBUTE_FLAGS ":flags" /* what chattr sets: flags, a project and sizes of extents */
#define CAIRN_ATTRIBUTE_TIME  ":time"  /* of the last modification */

/* Appends the rows of what a change of this attribute affects. If `name` is NULL, it appends all
 * that is needed to create the node anew. ENOTSUP: the node is a device, so that is impossible. */
int cairn_attributes_save(int node, const char *name, cairn_pack *rows);

/* Sets each attribute that differs from its first row. If the rows are `complete`, it also removes
 * the extended attributes that have none. It may change the mode, so the caller sets that next. */
int cairn_attributes_restore(int node, const void *rows, size_t bytes, bool complete);

/* Whether the attribute decides who may use the node. */
bool cairn_attribute_grants_access(const char *name);

#endif
