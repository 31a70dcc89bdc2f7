#include "transparent/companion/awaited.h"

#include "foundation/rundir/steps/awaited.h"

static cairn_status save(void *context, cairn_sink *sink)
{
    const companion *const c = context;
    cairn_pack state = {0};

    if (c->program.tree != NULL) {
        cairn_awaited_pack(&state, c->process->dir, cairn_tree_keeper(c->program.tree));
    }
    const cairn_status status = cairn_pack_ok(&state) ? cairn_sink_write(sink, state.data, state.bytes) : CAIRN_E_NOMEM;

    free(state.data);
    return status;
}

/* Only the check before a resume reads the state. */
static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_rank, uint32_t old_count)
{
    (void)context, (void)data, (void)bytes, (void)old_rank, (void)old_count;
    return CAIRN_OK;
}

cairn_status awaited_protect(companion *c)
{
    cairn_region *region = NULL;
    const cairn_status status = cairn_protect_callbacks(c->process, CAIRN_AWAITED_STATE, save, load, c, 0, &region);

    if (status == CAIRN_OK) {
        cairn_region_optional(region); /* the snapshots of earlier releases lack it */
    }
    return status;
}
