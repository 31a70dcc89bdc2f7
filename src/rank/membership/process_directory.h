/* Where each rank is: its pid, for ranks in the same pid namespace (detector/watch.h), and its
 * liveness sockets, for the others (detector/tether.h). The ranks of the launch gather that at the
 * start, in 16 bytes a rank. A spawned rank gets it from its parent, and announces itself.
 *
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_DIRECTORY_H
#define CAIRN_PROCESS_DIRECTORY_H

#include "foundation/base/pack.h"
#include "protocols/detector/tether.h"
#include "rank/runtime/runtime.h"

/* The payload of CONTROL_HERE. */
typedef struct rank_location {
    uint64_t place; /* of the pid: cairn_place, shortened */
    uint64_t begun; /* cairn_pidwatch_begun; 0: unknown */
    uint32_t pid, rank;
    cairn_tether_address address; /* port 0: it has no sockets */
} rank_location;

typedef struct process_directory {
    uint32_t launched;
    uint64_t secret;                 /* from which the tokens of the launch's ranks follow */
    struct directory_entry *entries; /* [launched] */
    struct directory_site *sites;    /* what the ranks of one place share */
    uint32_t site_count, site_capacity;
    rank_location *spawned;
    uint32_t spawned_count, spawned_capacity;
} process_directory;

/* This rank's location. tether may be NULL. */
rank_location directory_own_location(const cairn_process *p, const cairn_tether *tether);
/* Both are collective among the `launched` ranks, and set p->error. The first gives this rank's token. */
cairn_status directory_share_secret(cairn_process *p, process_directory *d, uint32_t launched, uint64_t *token);
cairn_status directory_gather(cairn_process *p, process_directory *d, const rank_location *own);
/* Of a spawned rank. false: it is known already, or there is no memory. */
bool directory_add(process_directory *d, const rank_location *location);
/* false: the rank is a spawned one that has not announced itself. */
bool directory_find(const process_directory *d, uint32_t rank, rank_location *location);
void directory_pack(const process_directory *d, cairn_pack *pack);
/* false: truncated, or no memory. */
bool directory_unpack(process_directory *d, cairn_unpack *from);

#endif
