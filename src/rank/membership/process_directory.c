#include "rank/membership/process_directory.h"

#include "foundation/base/array.h"
#include "foundation/os/host.h"
#include "protocols/detector/watch.h"

#include <unistd.h>

#define WHAT "exchanging the addresses of the ranks"

/* The ranks gather 64 bits at a time: the place, the number of addresses and the port; then the start
 * time and the pid, which Linux keeps below 2^22; then two addresses a round. */
enum { PORT_BITS = 16, COUNT_BITS = 4, PLACE_SHIFT = PORT_BITS + COUNT_BITS, PID_BITS = 22 };

typedef struct directory_entry {
    uint64_t process; /* start time and pid */
    uint32_t site, port;
} directory_entry;

typedef struct directory_site {
    uint64_t place;
    uint32_t address_count;
    uint32_t addresses[CAIRN_TETHER_ADDRESSES_MAX];
} directory_site;

static uint64_t low_bits(uint64_t value, unsigned bits)
{
    return value & ((UINT64_C(1) << bits) - 1);
}

static uint64_t token_of(const process_directory *d, uint32_t rank)
{
    return d->secret + (rank * UINT64_C(0x9e3779b97f4a7c15));
}

rank_location directory_own_location(const cairn_tether *tether)
{
    rank_location own = {.place = cairn_place() >> PLACE_SHIFT, .pid = (uint32_t)getpid()};

    (void)cairn_pidwatch_begun(getpid(), &own.begun);
    if (tether != NULL) {
        own.address = *cairn_tether_own_address(tether);
    }
    return own;
}

cairn_status directory_share_secret(cairn_process *p, process_directory *d, uint64_t *token)
{
    const cairn_status drawn = cairn_random(&d->secret, sizeof d->secret, &p->error);
    const cairn_status status =
        cairn_link_broadcast(p->link, &d->secret, sizeof d->secret, p->deadline, WHAT, &p->error);

    *token = token_of(d, p->self);
    return status != CAIRN_OK ? status : drawn;
}

/* A rank mostly shares its place with the rank before it, or with the first one of its host.
 * UINT32_MAX: no memory. */
static uint32_t find_site(const cairn_process *p, process_directory *d, uint32_t rank, uint64_t place)
{
    const uint32_t likely[] = {rank - 1, cairn_host_of(p, rank)};

    for (size_t i = 0; i < CAIRN_COUNT_OF(likely); i++) {
        if (likely[i] < rank && d->sites[d->entries[likely[i]].site].place == place) {
            return d->entries[likely[i]].site;
        }
    }
    directory_site *site = CAIRN_APPEND(d->sites, d->site_count, d->site_capacity);

    if (site == NULL) {
        return UINT32_MAX;
    }
    *site = (directory_site){.place = place};
    return d->site_count - 1;
}

/* *most: addresses of a site. */
static cairn_status gather_sites(cairn_process *p, process_directory *d, const rank_location *own, uint64_t *values,
                                 uint32_t *most)
{
    const uint64_t value = own->place << PLACE_SHIFT | (uint64_t)own->address.count << PORT_BITS | own->address.port;
    const cairn_status status = cairn_link_gather(p->link, value, values, p->deadline, WHAT, &p->error);

    for (uint32_t rank = 0; status == CAIRN_OK && rank < p->peers; rank++) {
        const uint32_t count = (uint32_t)low_bits(values[rank] >> PORT_BITS, COUNT_BITS);
        directory_entry *entry = &d->entries[rank];

        entry->site = find_site(p, d, rank, values[rank] >> PLACE_SHIFT);
        entry->port = (uint32_t)low_bits(values[rank], PORT_BITS);
        if (entry->site == UINT32_MAX) {
            return cairn_fail(&p->error, CAIRN_E_NOMEM, WHAT);
        }
        if (entry->port != 0) {
            d->sites[entry->site].address_count = count;
            *most = count > *most ? count : *most;
        }
    }
    return status;
}

static cairn_status gather_addresses(cairn_process *p, process_directory *d, const rank_location *own, uint64_t *values,
                                     uint32_t first)
{
    uint64_t pair;

    memcpy(&pair, &own->address.hosts[first], sizeof pair);
    const cairn_status status = cairn_link_gather(p->link, pair, values, p->deadline, WHAT, &p->error);

    for (uint32_t rank = 0; status == CAIRN_OK && rank < p->peers; rank++) {
        if (d->entries[rank].port != 0) {
            memcpy(&d->sites[d->entries[rank].site].addresses[first], &values[rank], sizeof pair);
        }
    }
    return status;
}

cairn_status directory_gather(cairn_process *p, process_directory *d, const rank_location *own)
{
    uint64_t *values = calloc(p->peers, sizeof *values);
    uint32_t most = 0;

    d->entries = calloc(p->peers, sizeof *d->entries);
    if (values == NULL || d->entries == NULL) {
        free(values);
        return cairn_fail(&p->error, CAIRN_E_NOMEM, WHAT);
    }
    cairn_status status = gather_sites(p, d, own, values, &most);

    if (status == CAIRN_OK) {
        status = cairn_link_gather(p->link, own->begun << PID_BITS | own->pid, values, p->deadline, WHAT, &p->error);
    }
    for (uint32_t rank = 0; status == CAIRN_OK && rank < p->peers; rank++) {
        d->entries[rank].process = values[rank];
    }
    for (uint32_t first = 0; status == CAIRN_OK && first < most; first += 2) {
        status = gather_addresses(p, d, own, values, first);
    }
    free(values);
    return status;
}

rank_location directory_find(const process_directory *d, uint32_t rank)
{
    const directory_entry *entry = &d->entries[rank];
    const directory_site *site = &d->sites[entry->site];
    rank_location location = {
        .place = site->place,
        .begun = entry->process >> PID_BITS,
        .pid = (uint32_t)low_bits(entry->process, PID_BITS),
        .address = {.token = token_of(d, rank), .port = entry->port, .count = site->address_count}};

    memcpy(location.address.hosts, site->addresses, sizeof site->addresses);
    return location;
}
