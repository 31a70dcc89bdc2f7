#include "foundation/sealed/unfreed.h"

#include <unistd.h>

#define CLOSED 0
#define EMPTY  1
#define FIRST  2 /* and higher: a descriptor, plus this */

void cairn_unfreed_open(cairn_unfreed *unfreed)
{
    int expected = CLOSED;

    (void)atomic_compare_exchange_strong(unfreed, &expected, EMPTY);
}

void cairn_unfreed_take(cairn_unfreed *unfreed, int fd)
{
    int expected = EMPTY;

    if (fd >= 0 && (unfreed == NULL || !atomic_compare_exchange_strong(unfreed, &expected, fd + FIRST))) {
        (void)close(fd);
    }
}

int cairn_unfreed_close(cairn_unfreed *unfreed)
{
    int had = atomic_exchange(unfreed, CLOSED);

    return had >= FIRST ? had - FIRST : -1;
}
