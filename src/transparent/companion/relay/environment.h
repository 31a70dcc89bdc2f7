/* The environment of a rank's program. The stand-in of a joined step needs it too. */
#ifndef CAIRN_COMPANION_RELAY_ENVIRONMENT_H
#define CAIRN_COMPANION_RELAY_ENVIRONMENT_H

#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_rank_numbers {
    uint32_t rank, count;
    uint32_t local_rank, local_count; /* on its host */
} cairn_rank_numbers;

/* Returns one block, which the caller frees, or NULL without memory. `has_task`: the user's own launcher
 * has made `original`. `tools` is the directory of Cairn's libraries. */
char **cairn_rank_environment(cairn_rank_numbers numbers, bool has_task, const char *const *original,
                              const char *tools);

#endif
