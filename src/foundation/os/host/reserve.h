/* The reserve: space on a disk or in a quota that snapshots leave to the program. */
#ifndef CAIRN_OS_HOST_RESERVE_H
#define CAIRN_OS_HOST_RESERVE_H

#include "foundation/os/host/space.h"

#include <cairn/status.h>
#include <stddef.h>

#define CAIRN_RESERVE_DEFAULT (-1.0)

typedef struct cairn_reserve {
    double setting;          /* in MiB, or CAIRN_RESERVE_DEFAULT; 0: there is none */
    uint64_t snapshot_bytes; /* of all writers; 0: not known yet */
    uint64_t writers;        /* that may write to the file system at once; at least 1 */
    uint64_t allowance;      /* bytes that each may write before it reads the free space again */
} cairn_reserve;

static inline bool cairn_reserve_is_on(const cairn_reserve *reserve)
{
    return reserve->setting < 0.0 || reserve->setting > 0.0;
}

/* By default a tenth of the snapshot and at least 64 MiB, but at most 2 % of the disk or quota. */
uint64_t cairn_reserve_bytes(const cairn_reserve *reserve, const cairn_disk_space *space);
/* Whether `bytes` more leave the reserve free. If so, the allowance is renewed. */
bool cairn_reserve_admits(cairn_reserve *reserve, const cairn_disk_space *space, uint64_t bytes);
/* Writes "needs 24.0 MiB, and the disk has 18.1 MiB free with a reserve of 5.6 MiB". */
#define CAIRN_RESERVE_TEXT_BYTES 128
#define CAIRN_RESERVE_SUFFICES   ", which a stop may use" /* follows that text if the snapshot then fits */
const char *cairn_reserve_describe(char text[static CAIRN_RESERVE_TEXT_BYTES], uint64_t needed,
                                   const cairn_disk_space *space, uint64_t reserve);

/* From now on cairn_reserve_take applies a copy of `reserve` to the calling thread; NULL: none. The
 * code that writes files is shared with data sets and tables, which have no reserve. */
void cairn_reserve_guard(const cairn_reserve *reserve);
/* Whether cairn_reserve_take would read the free space for so many bytes. Earlier writes must show in that. */
bool cairn_reserve_looks_for(uint64_t bytes);
/* Call it before `bytes` are written to the file `path`, which is open as `fd`. CAIRN_E_FULL: they
 * would take from the reserve. */
cairn_status cairn_reserve_take(int fd, const char *path, uint64_t bytes, cairn_error *error);

#endif
