/* Where each rank is: its pid, for ranks in the same pid namespace (detector/watch.h), and its
 * liveness sockets, for the others (detector/tether.h). The ranks gather that at the start, in 16
 * bytes a rank.
 *
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_DIRECTORY_H
#define CAIRN_PROCESS_DIRECTORY_H

#include "protocols/detector/tether.h"
#include "rank/runtime/runtime.h"

typedef struct rank_location {
    uint64_t place; /* of the pid: cairn_place, shortened */
    uint64_t begun; /* cairn_pidwatch_begun; 0: unknown */
    uint32_t pid;
    cairn_tether_address address; /* port 0: it has no sockets */
} rank_location;

typedef struct process_directory {
    uint64_t secret;                 /* from which the tokens of the ranks follow */
    struct directory_entry *entries; /* [peers] */
    struct directory_site *sites;    /* what the ranks of one place share */
    uint32_t site_count, site_capacity;
} process_directory;

/* This rank's location. tether may be NULL. */
rank_location directory_own_location(const cairn_tether *tether);
/* Both are collective, and set p->error. The first gives this rank's token. */
cairn_status directory_share_secret(cairn_process *p, process_directory *d, uint64_t *token);
cairn_status directory_gather(cairn_process *p, process_directory *d, const rank_location *own);
rank_location directory_find(const process_directory *d, uint32_t rank);

#endif
