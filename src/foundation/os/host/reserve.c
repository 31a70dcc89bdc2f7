#include "foundation/os/host/reserve.h"

#include "foundation/base/text.h"
#include "foundation/os/path.h"

#include <stdio.h>
#include <sys/stat.h>

#define MIB              (UINT64_C(1) << 20)
#define USUAL_BYTES      (64 * MIB)
#define SNAPSHOT_SHARES  10
#define DISK_SHARES      50
#define ALLOWANCE_MAX    (256 * MIB) /* the program and other jobs take space meanwhile */
#define STAT_BLOCK_BYTES 512

static _Thread_local cairn_reserve guard;

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t cairn_reserve_bytes(const cairn_reserve *reserve, const cairn_disk_space *space)
{
    const uint64_t share = reserve->snapshot_bytes / SNAPSHOT_SHARES;

    if (reserve->setting >= 0.0) {
        return (uint64_t)(reserve->setting * (double)MIB);
    }
    return smaller(share > USUAL_BYTES ? share : USUAL_BYTES, space->bytes.total / DISK_SHARES);
}

/* All allowances together are half of what is above the reserve. */
bool cairn_reserve_admits(cairn_reserve *reserve, const cairn_disk_space *space, uint64_t bytes)
{
    const uint64_t kept = cairn_reserve_bytes(reserve, space);

    if (space->bytes.free < kept || space->bytes.free - kept < bytes) {
        return false;
    }
    reserve->allowance = smaller((space->bytes.free - kept) / 2 / reserve->writers, ALLOWANCE_MAX);
    return true;
}

const char *cairn_reserve_describe(char text[static CAIRN_RESERVE_TEXT_BYTES], uint64_t needed,
                                   const cairn_disk_space *space, uint64_t reserve)
{
    char sizes[3][CAIRN_SIZE_TEXT_BYTES];

    (void)snprintf(text, CAIRN_RESERVE_TEXT_BYTES, "needs %s, and %s has %s free", cairn_format_bytes(sizes[0], needed),
                   cairn_space_limit_name(space->bytes.limit), cairn_format_bytes(sizes[1], space->bytes.free));
    if (reserve > 0) {
        (void)cairn_text_append(text, CAIRN_RESERVE_TEXT_BYTES, " with a reserve of %s",
                                cairn_format_bytes(sizes[2], reserve));
    }
    return text;
}

void cairn_reserve_guard(const cairn_reserve *reserve)
{
    guard = reserve != NULL ? *reserve : (cairn_reserve){0};
}

/* XFS allocates ahead of a growing file, and takes that back when space is short. */
static uint64_t allocated_ahead(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && about.st_blocks * STAT_BLOCK_BYTES > about.st_size
               ? (uint64_t)((about.st_blocks * STAT_BLOCK_BYTES) - about.st_size)
               : 0;
}

bool cairn_reserve_looks_for(uint64_t bytes)
{
    return cairn_reserve_is_on(&guard) && bytes > guard.allowance;
}

cairn_status cairn_reserve_take(int fd, const char *path, uint64_t bytes, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    char text[CAIRN_RESERVE_TEXT_BYTES];
    cairn_disk_space space;

    if (cairn_reserve_looks_for(bytes)) {
        (void)cairn_space_read(cairn_path_parent(directory, path), &space);
        space.bytes.free += smaller(allocated_ahead(fd) * guard.writers, space.bytes.total - space.bytes.free);
        if (!cairn_reserve_admits(&guard, &space, bytes)) {
            return cairn_fail(error, CAIRN_E_FULL, "%s: No space left: writing more %s; free some space", path,
                              cairn_reserve_describe(text, bytes, &space, cairn_reserve_bytes(&guard, &space)));
        }
    }
    guard.allowance -= smaller(bytes, guard.allowance);
    return CAIRN_OK;
}
