/* Sums of floating-point numbers: the order of adding shows in their last digits. MPI_Allreduce of up
 * to 511 of them has that of Open MPI 4.1 on 2 to 8 processes. */
#include "calls.h"

#include <string.h>

enum { MOST = 511 };

void digits(void)
{
    static const int counts[] = {1, 2, 9, 33, 100, MOST};
    static double own[MOST], sum[MOST];
    char version[MPI_MAX_LIBRARY_VERSION_STRING];
    int length;

    MPI_Get_library_version(version, &length); /* with 5 the programs that were built with 4 run, too */
    if (strstr(version, "v4.") == NULL) {
        return;
    }
    for (int i = 0; i < MOST; i++) {
        own[i] = (i + rank) % 7 == 0 ? 1e6 / (3 + rank) : 1.0 / (3 + i + 10 * rank);
    }
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        MPI_Allreduce(own, sum, counts[i], MPI_DOUBLE, MPI_SUM, on);
        add(sum, (size_t)counts[i] * sizeof *sum);
    }
    say("the digits of sums");
}
