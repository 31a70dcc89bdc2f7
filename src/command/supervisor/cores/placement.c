#include "command/supervisor/cores/placement.h"

/* The first of the hosts that have the smallest share of their slots in use. */
static uint32_t least_loaded(const cairn_host_load *hosts, uint32_t count)
{
    uint32_t best = CAIRN_NO_HOST;

    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].slots > 0 && (best == CAIRN_NO_HOST || (uint64_t)hosts[i].load * hosts[best].slots <
                                                                (uint64_t)hosts[best].load * hosts[i].slots)) {
            best = i;
        }
    }
    return best;
}

/* Returns the number of ranks that have no host. */
static uint32_t keep_wishes(const cairn_host_wishes *request, cairn_host_load *hosts, uint32_t *host_of)
{
    uint32_t moving = 0;

    for (uint32_t rank = 0; rank < request->ranks; rank++) {
        const uint32_t wished = request->wished[rank];

        host_of[rank] = wished != CAIRN_NO_HOST && hosts[wished].slots > 0 ? wished : CAIRN_NO_HOST;
        if (host_of[rank] == CAIRN_NO_HOST) {
            moving++;
        } else {
            hosts[wished].load++;
        }
    }
    return moving;
}

/* Takes the last ranks off overfilled hosts until there is a moving rank for each free slot, and
 * returns the new number of those (H3). */
static uint32_t relieve(cairn_host_load *hosts, uint32_t count, uint32_t *host_of, uint32_t ranks, uint32_t moving)
{
    uint64_t free_slots = 0;

    for (uint32_t i = 0; i < count; i++) {
        free_slots += hosts[i].slots > hosts[i].load ? hosts[i].slots - hosts[i].load : 0;
    }
    for (uint32_t rank = ranks; rank-- > 0 && moving < free_slots;) {
        if (host_of[rank] != CAIRN_NO_HOST && hosts[host_of[rank]].load > hosts[host_of[rank]].slots) {
            hosts[host_of[rank]].load--;
            host_of[rank] = CAIRN_NO_HOST;
            moving++;
        }
    }
    return moving;
}

/* Decides how many of the moving ranks each host gets. One host is filled before the next (H2). */
static void share_out(cairn_host_load *hosts, uint32_t count, uint32_t moving)
{
    for (uint32_t chosen = CAIRN_NO_HOST; moving > 0; moving--) {
        if (chosen == CAIRN_NO_HOST || hosts[chosen].load >= hosts[chosen].slots) {
            chosen = least_loaded(hosts, count);
        }
        hosts[chosen].load++;
        hosts[chosen].due++;
    }
}

uint32_t cairn_choose_hosts(const cairn_host_wishes *request, cairn_host_load *hosts, uint32_t host_count,
                            uint32_t *host_of)
{
    for (uint32_t i = 0; i < host_count; i++) {
        hosts[i] = (cairn_host_load){.slots = hosts[i].slots};
    }
    uint32_t moving = keep_wishes(request, hosts, host_of);

    if (request->fills_first) {
        moving = relieve(hosts, host_count, host_of, request->ranks, moving);
    }
    share_out(hosts, host_count, moving);
    for (uint32_t rank = 0, next = 0; rank < request->ranks; rank++) { /* H4 */
        if (host_of[rank] == CAIRN_NO_HOST) {
            while (hosts[next].due == 0) {
                next++;
            }
            hosts[next].due--;
            host_of[rank] = next;
        }
    }
    for (uint32_t i = request->ranks; i < request->ranks + request->spares; i++) {
        host_of[i] = least_loaded(hosts, host_count);
        hosts[host_of[i]].load++;
    }
    return moving;
}
