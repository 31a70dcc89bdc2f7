/* What a snapshot has: all that counts is with process 0. */
#include "farm.h"

#include <string.h>

void farm_forget(farm *f)
{
    memset(f->counts, 0, sizeof f->counts);
    memset(f->totals, 0, sizeof f->totals);
    f->open.count = f->again.count = 0;
}

/* The counts, how many tasks are open, these, and those that are to be handed out again. */
static cairn_status save_counts(void *context, cairn_sink *sink)
{
    const farm *f = context;
    cairn_status status = cairn_sink_write(sink, f->counts, sizeof f->counts);

    if (status == CAIRN_OK) {
        status = cairn_sink_write(sink, &f->open.count, sizeof f->open.count);
    }
    if (status == CAIRN_OK && f->open.count > 0) {
        status = cairn_sink_write(sink, f->open.all, f->open.count * sizeof *f->open.all);
    }
    return status == CAIRN_OK && f->again.count > 0
               ? cairn_sink_write(sink, f->again.all, f->again.count * sizeof *f->again.all)
               : status;
}

static cairn_status load_counts(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    farm *f = context;
    bool same = old_count == cairn_count(f->process);
    const size_t head = sizeof f->counts + sizeof(uint64_t);
    cairn_status status = CAIRN_OK;
    uint64_t open;

    if (!same && old_process != 0) {
        return CAIRN_OK; /* all that counts is with process 0 */
    }
    if (bytes < head || (bytes - head) % sizeof open != 0) {
        return CAIRN_E_CORRUPT;
    }
    f->open.count = f->again.count = 0;
    memcpy(f->counts, data, sizeof f->counts);
    memcpy(&open, (const char *)data + sizeof f->counts, sizeof open);
    for (uint64_t i = 0; i < (bytes - head) / sizeof open && status == CAIRN_OK; i++) {
        uint64_t task;

        memcpy(&task, (const char *)data + head + i * sizeof task, sizeof task);
        status = farm_add(same && i < open ? &f->open : &f->again, task);
    }
    if (!same) { /* nothing is on its way, no END either */
        f->counts[COUNT_STARTED] = f->counts[COUNT_ENDED] = 0;
    }
    return status;
}

static cairn_status save_totals(void *context, cairn_sink *sink)
{
    const farm *f = context;

    return cairn_sink_write(sink, f->totals, sizeof f->totals);
}

static cairn_status load_totals(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    farm *f = context;

    (void)old_count;
    if (bytes != sizeof f->totals) {
        return CAIRN_E_CORRUPT;
    }
    if (old_process == 0) {
        memcpy(f->totals, data, bytes);
    }
    return CAIRN_OK;
}

cairn_status farm_protect(farm *f)
{
    static const uint64_t plans[1] = {PLANS};
    cairn_status status =
        cairn_protect_callbacks(f->process, "counts", save_counts, load_counts, f, CAIRN_REDIVIDE, NULL);

    if (status == CAIRN_OK) {
        status = cairn_protect_replicated(f->process, "plan", CAIRN_U64, 1, plans, f->plan, NULL);
    }
    if (status != CAIRN_OK || f->kinds == 0) { /* without --kinds, snapshots are those of earlier releases */
        return status;
    }
    status = cairn_protect_replicated(f->process, "kinds", CAIRN_U64, 0, NULL, &f->kinds, NULL);
    return status == CAIRN_OK
               ? cairn_protect_callbacks(f->process, "totals", save_totals, load_totals, f, CAIRN_REDIVIDE, NULL)
               : status;
}
