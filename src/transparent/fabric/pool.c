#include "transparent/fabric/pool.h"

#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/provider.h"

#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <string.h>
#include <sys/mman.h>

#define UNIT_BYTES  ((size_t)ENDPOINT_FRAME_MAX) /* a bulk of 512 KiB takes eight */
#define FRAME_UNITS ENDPOINT_FRAMES
#define BULK_UNITS  64U
#define SEND_UNITS  128U
#define UNITS       (FRAME_UNITS + BULK_UNITS + SEND_UNITS)
#define POOL_BYTES  (UNITS * UNIT_BYTES)
#define SHARE_BYTES ((size_t)2 << 20U) /* of the sends to one receiver */
#define NO_SPACE    UINT32_MAX

/* The first unit of each part, and the end of the last one. */
static const uint32_t bounds[] = {0, FRAME_UNITS, FRAME_UNITS + BULK_UNITS, UNITS};

static struct pool {
    struct fid_domain *domain;
    struct fid_ep *owner; /* with FI_MR_ENDPOINT */
    struct fid_mr *region;
    char *memory;
    uint64_t keys;
    bool is_taken[UNITS];
} pool;

static void end_region(struct fid_mr **region)
{
    if (*region != NULL) {
        (void)fi_close(&(*region)->fid);
        *region = NULL;
    }
}

static cairn_status begin_region(void *data, size_t bytes, uint64_t access, struct fid_mr **region, cairn_error *error)
{
    struct fid_mr *made = NULL;

    if (provider_failed(fi_mr_reg(pool.domain, data, bytes, access, 0, ++pool.keys, 0, &made, NULL),
                        "cannot register memory; is ulimit -l too low? fi_mr_reg", error)) {
        return CAIRN_E_IO;
    }
    if (pool.owner != NULL && (provider_failed(fi_mr_bind(made, &pool.owner->fid, 0), "fi_mr_bind", error) ||
                               provider_failed(fi_mr_enable(made), "fi_mr_enable", error))) {
        end_region(&made);
        return CAIRN_E_IO;
    }
    *region = made;
    return CAIRN_OK;
}

cairn_status pool_open(struct fid_domain *domain, struct fid_ep *ep, const struct fi_info *info, cairn_error *error)
{
    const unsigned mode = (unsigned)info->domain_attr->mr_mode;

    if ((mode & FI_MR_LOCAL) == 0) {
        return CAIRN_OK;
    }
    void *const memory = mmap(NULL, POOL_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (memory == MAP_FAILED) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the buffers of an endpoint");
    }
    pool = (struct pool){.domain = domain, .owner = (mode & FI_MR_ENDPOINT) != 0 ? ep : NULL, .memory = memory};
    return begin_region(memory, POOL_BYTES, FI_SEND | FI_RECV, &pool.region, error);
}

bool pool_is_used(void)
{
    return pool.memory != NULL;
}

bool pool_is_bound(void)
{
    return pool.owner != NULL;
}

void pool_deregister(void)
{
    end_region(&pool.region);
}

void pool_close(void)
{
    if (pool.memory != NULL) {
        (void)munmap(pool.memory, POOL_BYTES);
    }
    pool = (struct pool){0};
}

static uint32_t units_of(size_t bytes)
{
    return bytes == 0 ? 1 : (uint32_t)((bytes + UNIT_BYTES - 1) / UNIT_BYTES);
}

/* The lowest free units are the likeliest to be in the processor's cache. */
static uint32_t find_space(pool_part part, uint32_t units)
{
    uint32_t found = 0;

    for (uint32_t unit = bounds[part]; unit < bounds[part + 1]; unit++) {
        found = pool.is_taken[unit] ? 0 : found + 1;
        if (found == units) {
            return unit + 1 - units;
        }
    }
    return NO_SPACE;
}

bool pool_delays_send(size_t held, size_t bytes)
{
    return pool_is_used() && held > 0 &&
           (held + bytes > SHARE_BYTES || find_space(POOL_SENDS, units_of(bytes)) == NO_SPACE);
}

cairn_status pool_take(pool_part part, void *data, size_t bytes, pool_buffer *buffer, cairn_error *error)
{
    pool_buffer taken = {.data = data};

    if (pool_is_used()) {
        const uint32_t units = units_of(bytes);
        const uint32_t first = find_space(part, units);

        if (first != NO_SPACE) {
            taken = (pool_buffer){.data = pool.memory + (first * UNIT_BYTES), .first = first, .units = units};
            memset(&pool.is_taken[first], true, units);
        } else if (begin_region(data, bytes, part == POOL_SENDS ? FI_SEND : FI_RECV, &taken.region, error) !=
                   CAIRN_OK) {
            return CAIRN_E_IO;
        }
        taken.descriptor = fi_mr_desc(taken.region != NULL ? taken.region : pool.region);
    }
    *buffer = taken;
    return CAIRN_OK;
}

void pool_release(pool_buffer *buffer)
{
    end_region(&buffer->region);
    memset(&pool.is_taken[buffer->first], false, buffer->units);
    *buffer = (pool_buffer){0};
}
