/* Finds and restores the reserved blocks of a file (preallocated.h).
 *
 * The ioctl FIEMAP lists the extents of a file, and calls the reserved ones "unwritten". It does so
 * too while their data is still in the host's memory. To reserve such a range again does no harm,
 * but it is freed only if it is still unwritten after a sync. */
#include "foundation/os/host/preallocated.h"

#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/filesystem.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define RANGES_MAX       32000 /* further ones are not saved */
#define EXTENTS_PER_CALL 256

typedef struct range {
    uint64_t from, to;
} range;

typedef struct ranges {
    range *items; /* in ascending order */
    size_t count, capacity;
} ranges;

/* Returns false without memory. */
static bool add(ranges *list, uint64_t from, uint64_t length)
{
    if (list->count > 0 && list->items[list->count - 1].to == from) {
        list->items[list->count - 1].to += length;
        return true;
    }
    range *added = CAIRN_APPEND(list->items, list->count, list->capacity);

    if (added != NULL) {
        *added = (range){from, from + length};
    }
    return added != NULL;
}

static bool find_unwritten(int fd, ranges *list)
{
    struct fiemap *map = calloc(1, sizeof *map + (EXTENTS_PER_CALL * sizeof(struct fiemap_extent)));
    bool ok = map != NULL;

    for (uint64_t next = 0; ok && list->count < RANGES_MAX;) {
        *map = (struct fiemap){.fm_start = next, .fm_length = FIEMAP_MAX_OFFSET, .fm_extent_count = EXTENTS_PER_CALL};
        ok = ioctl(fd, FS_IOC_FIEMAP, map) == 0;
        for (uint32_t i = 0; ok && i < map->fm_mapped_extents; i++) {
            const struct fiemap_extent *extent = &map->fm_extents[i];

            next = extent->fe_logical + extent->fe_length;
            if ((extent->fe_flags & FIEMAP_EXTENT_UNWRITTEN) != 0) {
                ok = add(list, extent->fe_logical, extent->fe_length);
            }
        }
        if (map->fm_mapped_extents < EXTENTS_PER_CALL || next <= map->fm_start) {
            break;
        }
    }
    free(map);
    return ok;
}

/* A tmpfs tells only how many pages a file has. Those beyond its size are taken to follow it. */
static bool find_surplus(int fd, ranges *list)
{
    struct stat about;

    if (fstat(fd, &about) != 0) {
        return false;
    }
    const off_t taken = about.st_blocks * S_BLKSIZE;

    return taken - about.st_size < about.st_blksize || add(list, 0, (uint64_t)taken);
}

/* Returns false if the file system does not tell. Free the list in any case. */
static bool find_reserved(int fd, ranges *list)
{
    const uint32_t type = cairn_fs_type(fd);
    struct fsxattr flags;

    if (type == CAIRN_FS_TMPFS) {
        return find_surplus(fd, list);
    }
    /* XFS reserves blocks by itself behind a file that grows, and frees them later. */
    if (type == XFS_SUPER_MAGIC && ioctl(fd, FS_IOC_FSGETXATTR, &flags) == 0 &&
        (flags.fsx_xflags & FS_XFLAG_PREALLOC) == 0) {
        return true;
    }
    return find_unwritten(fd, list);
}

void cairn_preallocated_save(int fd, cairn_pack *saved)
{
    ranges list = {0};

    if (find_reserved(fd, &list)) {
        cairn_pack_u32(saved, (uint32_t)list.count);
        for (size_t i = 0; i < list.count; i++) {
            cairn_pack_u64(saved, list.items[i].from);
            cairn_pack_u64(saved, list.items[i].to - list.items[i].from);
        }
    }
    free(list.items);
}

static int parse(cairn_unpack saved, ranges *list)
{
    for (uint32_t left = cairn_unpack_u32(&saved); left > 0 && !saved.bad; left--) {
        const uint64_t from = cairn_unpack_u64(&saved);

        if (!add(list, from, cairn_unpack_u64(&saved))) {
            return ENOMEM;
        }
    }
    return saved.bad ? EBADMSG : 0;
}

/* Whether the file has a reserved block that is not `wanted`. */
static bool has_others(int fd, const ranges *wanted)
{
    ranges found = {0};
    bool has = false;
    size_t next = 0;

    (void)find_reserved(fd, &found);
    for (size_t i = 0; !has && i < found.count; i++) {
        while (next < wanted->count && wanted->items[next].to < found.items[i].to) {
            next++;
        }
        has = next == wanted->count || wanted->items[next].from > found.items[i].from;
    }
    free(found.items);
    return has;
}

/* Some file systems punch no hole behind the end of a file, but all free those blocks when they
 * truncate it. One that cannot punch holes keeps the others. */
static int release_all(int fd)
{
    ranges found = {0};
    struct stat about;

    if (fstat(fd, &about) != 0 || ftruncate(fd, about.st_size) != 0) {
        return errno;
    }
    const int failure = cairn_sync_descriptor(fd);

    if (failure == 0 && find_unwritten(fd, &found)) {
        for (size_t i = 0; i < found.count; i++) {
            (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)found.items[i].from,
                            (off_t)(found.items[i].to - found.items[i].from));
        }
    }
    free(found.items);
    return failure;
}

int cairn_preallocated_restore(int fd, const void *saved, size_t bytes, bool releases)
{
    ranges wanted = {0};
    int failure = parse((cairn_unpack){.data = saved, .bytes = bytes}, &wanted);

    if (failure == 0 && releases && has_others(fd, &wanted)) {
        failure = release_all(fd);
    }
    for (size_t i = 0; failure == 0 && i < wanted.count; i++) {
        const range r = wanted.items[i];

        /* The run may have moved to a file system that reserves nothing. */
        if (fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)r.from, (off_t)(r.to - r.from)) != 0 && errno != ENOTSUP) {
            failure = errno;
        }
    }
    free(wanted.items);
    return failure;
}
