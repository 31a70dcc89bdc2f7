/* Goal: memory that is brought in by another thread keeps what is in it, and can be filled meanwhile; small and odd pieces do no harm.
 */
#include "foundation/os/memory/populate.h"
#include "support/unit.h"

#include <errno.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BYTES ((size_t)40 << 20)

static atomic_bool is_old_kernel;
static atomic_uint refusals;

/* Linux before 5.14 does not know MADV_POPULATE_WRITE. */
int madvise(void *addr, size_t len, int advice)
{
    if (is_old_kernel && advice != MADV_HUGEPAGE) {
        refusals++;
        errno = EINVAL;
        return -1;
    }
    return (int)syscall(SYS_madvise, addr, len, advice);
}

static void contents_stay(void)
{
    unsigned char *data = calloc(1, BYTES);
    cairn_populate *c;

    CU_ASSERT_FATAL(data != NULL);
    for (size_t i = 0; i < BYTES; i += 4096) {
        data[i] = (unsigned char)(i >> 12);
    }
    for (int round = 0; round < 20; round++) {
        c = cairn_populate_begin(data + 13 * round, BYTES - 100 * (size_t)round - 13 * 20);
        memset(data + 1, round, 4095); /* while it is at work */
        cairn_populate_end(c);
    }
    for (size_t i = 0; i < BYTES; i += 4096) {
        CU_ASSERT_FATAL(data[i] == (unsigned char)(i >> 12));
        CU_ASSERT_FATAL(data[i + 1] == (i == 0 ? 19 : 0));
    }
    free(data);
}

static void small_pieces(void)
{
    char data[100];

    cairn_populate_end(cairn_populate_begin(data, 0));
    cairn_populate_end(cairn_populate_begin(data, sizeof data));
    cairn_populate_end(NULL);
}

static void old_kernel(void)
{
    unsigned char *data = calloc(1, BYTES);

    CU_ASSERT_FATAL(data != NULL);
    is_old_kernel = true;
    cairn_populate *c = cairn_populate_begin(data, BYTES);

    while (c != NULL && refusals == 0) {
        (void)sched_yield();
    }
    data[BYTES / 2] = 1;
    cairn_populate_end(c);
    is_old_kernel = false;
    CU_ASSERT(refusals == (c != NULL)); /* it gives up at the first one */
    CU_ASSERT(data[BYTES / 2] == 1 && data[BYTES - 1] == 0);
    free(data);
}

UNIT_MAIN("populate", {"contents stay", contents_stay}, {"old kernel", old_kernel}, {"small pieces", small_pieces})
