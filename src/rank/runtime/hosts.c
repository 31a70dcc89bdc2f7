/* The host of each rank. A host is named by the lowest rank that the launch put on it. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/base/array.h"
#include "foundation/os/host.h"

#include <string.h>

/* The index in known_hosts at which this id is or belongs. */
static size_t position_of(const runtime *own, uint64_t id)
{
    size_t low = 0;

    for (size_t high = own->known_host_count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (own->known_hosts[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint32_t cairn_host_with_id(const cairn_process *p, uint64_t id)
{
    const runtime *own = runtime_of(p);
    const size_t at = position_of(own, id);

    return at < own->known_host_count && own->known_hosts[at].id == id ? own->known_hosts[at].host : CAIRN_NO_RANK;
}

/* false: no memory. */
static bool add_host(runtime *own, uint64_t id, uint32_t host)
{
    const size_t at = position_of(own, id);

    if (!CAIRN_RESERVE(own->known_hosts, own->known_host_capacity, own->known_host_count + 1)) {
        return false;
    }
    memmove(&own->known_hosts[at + 1], &own->known_hosts[at], (own->known_host_count - at) * sizeof(known_host));
    own->known_hosts[at] = (known_host){.id = id, .host = host};
    own->known_host_count++;
    return true;
}

/* Each rank is on a host of its own until more is known. */
static bool make_map(cairn_process *p)
{
    p->hosts = calloc(p->peers, sizeof *p->hosts);
    for (uint32_t rank = 0; p->hosts != NULL && rank < p->peers; rank++) {
        p->hosts[rank] = rank;
    }
    return p->hosts != NULL;
}

cairn_status cairn_hosts_gather(cairn_process *p, uint32_t launched)
{
    uint64_t *ids = calloc(launched, sizeof *ids);
    cairn_status status = CAIRN_E_NOMEM;

    if (ids != NULL && make_map(p)) {
        status = cairn_link_gather(p->link, cairn_place_host(), ids, p->deadline, "finding the hosts", &p->error);
    }
    for (uint32_t rank = 0; status == CAIRN_OK && rank < launched; rank++) {
        const uint32_t host = cairn_host_with_id(p, ids[rank]);

        if (host != CAIRN_NO_RANK) {
            p->hosts[rank] = host;
        } else if (!add_host(runtime_of(p), ids[rank], rank)) {
            status = CAIRN_E_NOMEM;
        }
    }
    free(ids);
    return status == CAIRN_E_NOMEM ? cairn_fail(&p->error, status, "the hosts of %u ranks", launched) : status;
}

void cairn_set_host(cairn_process *p, uint32_t rank, uint32_t host)
{
    p->hosts[rank] = host;
}

void cairn_hosts_pack(const cairn_process *p, cairn_pack *pack)
{
    const runtime *own = runtime_of(p);

    cairn_pack_bytes(pack, p->hosts, p->peers * sizeof *p->hosts);
    cairn_pack_u32(pack, (uint32_t)own->known_host_count);
    for (size_t i = 0; i < own->known_host_count; i++) {
        cairn_pack_u64(pack, own->known_hosts[i].id);
        cairn_pack_u32(pack, own->known_hosts[i].host);
    }
}

cairn_status cairn_hosts_unpack(cairn_process *p, cairn_unpack *from)
{
    const uint8_t *hosts = cairn_unpack_bytes(from, p->peers * sizeof *p->hosts);
    bool has_memory = make_map(p);

    if (has_memory && hosts != NULL) {
        memcpy(p->hosts, hosts, p->peers * sizeof *p->hosts);
    }
    for (uint32_t left = cairn_unpack_u32(from); has_memory && left > 0 && !from->bad; left--) {
        const uint64_t id = cairn_unpack_u64(from);

        has_memory = add_host(runtime_of(p), id, cairn_unpack_u32(from));
    }
    return has_memory ? CAIRN_OK : cairn_fail(&p->error, CAIRN_E_NOMEM, "the hosts of %u ranks", p->peers);
}
