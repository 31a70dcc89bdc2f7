/* On which host each rank of a launch runs. This is a pure core, which ../launcher/layout.c drives
 * with the hosts that the user has now and that are not lost.
 *
 * The rule: a rank stays on its host if that is left, and otherwise goes where slots are free.
 *
 * Invariants:
 *   H1  Every rank and every spare is on one of the hosts.
 *   H2  No rank moves to a full host while another host has a free slot.
 *   H3  A rank leaves a host that is left only with `fills_first`, and only for a free slot. No
 *       host is then overfilled while another has a free slot.
 *   H4  The ranks that move to one host are consecutive among those that move, since neighbours
 *       may share memory. */
#ifndef CAIRN_SUPERVISOR_CORES_PLACEMENT_H
#define CAIRN_SUPERVISOR_CORES_PLACEMENT_H

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_NO_HOST UINT32_MAX

typedef struct cairn_host_load {
    uint32_t slots; /* 0: the host is lost */
    uint32_t load;  /* the result: its ranks and spares */
    uint32_t due;   /* used while the ranks are placed */
} cairn_host_load;

typedef struct cairn_host_wishes {
    const uint32_t *wished; /* for each rank, the index of its host so far, or CAIRN_NO_HOST */
    uint32_t ranks, spares;
    bool fills_first; /* the user has not chosen the wished hosts, so their slots are a limit */
} cairn_host_wishes;

/* Sets `host_of` for the ranks and then the spares, and returns the number of ranks that are not on
 * their wished host. Some host must have a slot. */
uint32_t cairn_choose_hosts(const cairn_host_wishes *request, cairn_host_load *hosts, uint32_t host_count,
                            uint32_t *host_of);

#endif
