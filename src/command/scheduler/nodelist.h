/* Lists of hosts and of task counts in Slurm's notation: "moss[1-3,07],stone" and "2(x3),1". */
#ifndef CAIRN_SCHEDULER_NODELIST_H
#define CAIRN_SCHEDULER_NODELIST_H

#include "foundation/os/host.h"

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_NODES_MAX 65536

typedef struct cairn_nodelist {
    char (*names)[CAIRN_HOST_NAME_BYTES];
    uint32_t count, capacity;
} cairn_nodelist;

/* Expands all names in their order, and keeps duplicates and leading zeros. A name may have several
 * brackets. CAIRN_E_INVALID: the text is empty or malformed. After a failure the list is empty. */
cairn_status cairn_nodelist_parse(cairn_nodelist *list, const char *text, cairn_error *error);
/* Returns false if there is no memory. */
bool cairn_nodelist_add(cairn_nodelist *list, const char *name);
void cairn_nodelist_free(cairn_nodelist *list);

/* Reads the number of tasks on each of `count` nodes. CAIRN_E_INVALID: the text is malformed, or
 * describes another number of nodes. */
cairn_status cairn_tasks_parse(uint32_t *tasks, uint32_t count, const char *text, cairn_error *error);

#endif
