/* The files and devices that have other numbers at a restore than at its snapshot. The journal finds
 * them, and the agents hide the change (docs/internals/inodes.md). */
#ifndef CAIRN_IMAGE_RENUMBERED_H
#define CAIRN_IMAGE_RENUMBERED_H

#include <stddef.h>
#include <stdint.h>

#define CAIRN_RENUMBERED_MAX (1 << 17)
#define CAIRN_DEVICES        UINT64_MAX /* as a `device`: the numbers are those of a device */

/* All numbers are the kernel's. The control block has this layout. */
typedef struct cairn_renumbered {
    uint64_t device; /* as it is now */
    uint64_t was, is;
} cairn_renumbered;

/* The devices come first. A later item overrides an earlier one. */
typedef struct cairn_renumbering {
    cairn_renumbered *items;
    size_t count, capacity;
} cairn_renumbering;

#endif
