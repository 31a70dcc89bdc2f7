/* Reading standard input as it arrives, for the writers of its copy (copy.h). */
#ifndef CAIRN_RUNDIR_STDIN_ARRIVAL_H
#define CAIRN_RUNDIR_STDIN_ARRIVAL_H

#include <stdbool.h>
#include <stddef.h>

/* Whether the descriptor is known to give nothing: it is closed, /dev/null, or an empty pipe
 * without a writer. */
bool cairn_input_is_empty(int fd);

typedef struct cairn_input_arrival {
    size_t bytes;
    bool is_at_end;
    int failure; /* an errno, or 0 */
} cairn_input_arrival;

/* Reads what is there, without waiting for the first byte. */
cairn_input_arrival cairn_input_gather(int fd, char *data, size_t capacity);

#endif
