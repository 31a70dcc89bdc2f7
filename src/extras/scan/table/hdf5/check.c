/* Whether rows of a shard are as they were written: by the checksums of its runs (shard.h). */
#include "extras/scan/table/hdf5/text.h"
#include "extras/scan/table/shard.h"
#include "foundation/base/xxh3.h"
#include "foundation/os/durable.h"

#include <inttypes.h>
#include <string.h>

enum { ROWS_USED = 512 };

/* Rows of one run, from data on: used, and their digest. */
static cairn_status digest_run(const cairn_hdf5_rows *r, const char *data, uint64_t first, uint64_t rows,
                               cairn_hdf5_use *use, void *context, XXH3_state_t *state)
{
    cairn_status status = CAIRN_OK;

    (void)XXH3_128bits_reset(state);
    for (uint64_t at = 0; at < rows && status == CAIRN_OK; at += ROWS_USED) {
        size_t some = (size_t)(rows - at < ROWS_USED ? rows - at : ROWS_USED);

        (void)XXH3_128bits_update(state, data + at * r->raw.width, some * r->raw.width);
        status = use == NULL ? CAIRN_OK : use(context, data + at * r->raw.width, first + at, some);
    }
    return status;
}

static cairn_status check_run(const cairn_hdf5_rows *r, uint64_t first, uint64_t expected, cairn_hdf5_use *use,
                              void *context, XXH3_state_t *state, cairn_error *error)
{
    uint64_t left = r->first + r->rows - first, rows = left < CAIRN_SHARD_RUN ? left : CAIRN_SHARD_RUN;
    cairn_status status = digest_run(r, r->data + (first - r->first) * r->raw.width, first, rows, use, context, state);

    if (status == CAIRN_OK && XXH3_128bits_digest(state).low64 != expected) {
        status = cairn_fail(error, CAIRN_E_INVALID,
                            "%s: column %s, rows %" PRIu64 " to %" PRIu64 ": not as they were written (checksum)",
                            r->path, r->name, first + 1, first + rows);
    }
    return status;
}

cairn_status cairn_hdf5_check_runs(const cairn_hdf5_rows *r, cairn_hdf5_use *use, void *context, cairn_error *error)
{
    enum { AT_ONCE = 64 };
    uint64_t checks[AT_ONCE], run = r->first / CAIRN_SHARD_RUN;
    uint64_t end = (r->first + r->rows + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN;
    XXH3_state_t *state = XXH3_createState();
    cairn_status status = state == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    while (run < end && status == CAIRN_OK) {
        size_t count = (size_t)(end - run < AT_ONCE ? end - run : AT_ONCE);
        uint64_t where = r->raw.checks + run * sizeof checks[0];

        if (r->mapped != NULL) {
            memcpy(checks, r->mapped + where, count * sizeof checks[0]);
        } else {
            status = cairn_read_at(r->fd, checks, count * sizeof checks[0], where, r->path, error);
        }
        for (size_t i = 0; i < count && status == CAIRN_OK; i++, run++) {
            status = check_run(r, run * CAIRN_SHARD_RUN, checks[i], use, context, state, error);
        }
    }
    (void)XXH3_freeState(state);
    return status;
}
