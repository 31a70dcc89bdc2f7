/* A directory's layout is its extended attribute "lustre.lov", so Lustre's library is not needed.
 * The structures are lov_user_md_v3, lov_comp_md_entry_v1 and lov_comp_md_v1 of lustre_user.h.
 * Lustre has had them since 2.10. */
#include "foundation/os/host/lustre.h"

#include "foundation/os/host/filesystem.h"

#include <errno.h>
#include <stddef.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PINNED_BYTES ((uint64_t)12 << 20)

#define LAYOUT_ATTRIBUTE  "lustre.lov"
#define MAGIC_PLAIN       0x0bd10bd0U
#define MAGIC_WITH_POOL   0x0bd30bd0U
#define MAGIC_PROGRESSIVE 0x0bd60bd0U
#define ANY_TARGET        UINT16_MAX
#define COMPONENTS        3

typedef struct plain_layout {
    uint32_t magic, pattern;
    uint64_t object[2];
    uint32_t stripe_bytes;
    uint16_t targets, first_target;
    char pool[16]; /* only with MAGIC_WITH_POOL */
} plain_layout;

typedef struct component {
    uint32_t id, flags;
    uint64_t start, end;
    uint32_t layout_offset, layout_bytes;
    uint32_t unused[4];
} component;

typedef struct progressive_layout {
    uint32_t magic, bytes, generation;
    uint16_t flags, count;
    uint64_t unused[2];
    component components[COMPONENTS];
    plain_layout layouts[COMPONENTS];
} progressive_layout;

/* A small file costs one object, as before. Sixteen targets are faster than a host's network. */
static const struct {
    uint64_t end;
    uint16_t targets;
} stages[COMPONENTS] = {{(uint64_t)256 << 20, 1}, {(uint64_t)4 << 30, 4}, {UINT64_MAX, 16}};

/* Only on Lustre does a file have a layout, and the client knows it. statfs would ask every target
 * for the project's quota. */
int cairn_lustre_unpin(int fd, uint64_t offset, uint64_t bytes)
{
    const bool is_due = offset / PINNED_BYTES != (offset + bytes) / PINNED_BYTES;

    return is_due && fgetxattr(fd, LAYOUT_ATTRIBUTE, NULL, 0) > 0 && fdatasync(fd) != 0 ? errno : 0;
}

/* Lustre answers with the file system's default if the directory has no layout of its own. A
 * progressive layout does not fit into `found`. */
static bool has_one_target(const char *directory, plain_layout *found)
{
    *found = (plain_layout){.magic = MAGIC_PLAIN};
    if (getxattr(directory, LAYOUT_ATTRIBUTE, found, sizeof *found) < 0 && errno != ENODATA) {
        return false;
    }
    return (found->magic == MAGIC_PLAIN || found->magic == MAGIC_WITH_POOL) && found->targets <= 1;
}

/* The pool and the size of a stripe stay as the site has chosen them. */
void cairn_lustre_stripe(const char *directory)
{
    progressive_layout layout = {.magic = MAGIC_PROGRESSIVE, .bytes = sizeof layout, .count = COMPONENTS};
    plain_layout found;

    if (cairn_fs_type_at(directory) != CAIRN_FS_LUSTRE || !has_one_target(directory, &found)) {
        return;
    }
    found.object[0] = found.object[1] = 0;
    found.first_target = ANY_TARGET;
    for (size_t i = 0; i < COMPONENTS; i++) {
        layout.components[i] =
            (component){.start = i == 0 ? 0 : stages[i - 1].end,
                        .end = stages[i].end,
                        .layout_offset = (uint32_t)(offsetof(progressive_layout, layouts) + (i * sizeof found)),
                        .layout_bytes = sizeof found};
        layout.layouts[i] = found;
        layout.layouts[i].targets = stages[i].targets;
    }
    (void)setxattr(directory, LAYOUT_ATTRIBUTE, &layout, sizeof layout, 0);
}
