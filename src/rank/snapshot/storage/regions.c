/* Making the protected regions match the states of the snapshot that is being loaded. */
#include "rank/snapshot/storage/storage.h"

#include <string.h>

/* After a rollback the regions are those of a later step. A new launch may well load the
 * snapshot. */
static cairn_status conclude(cairn_process *p)
{
    if (p->checkpoint->storage->is_rolling_back) {
        p->error.status = CAIRN_E_PEER;
        return cairn_wrap(&p->error, CAIRN_E_PEER, "cannot roll back in place, so the job is relaunched");
    }
    return CAIRN_E_MISMATCH;
}

cairn_status cairn_misfit(cairn_process *p, const cairn_region *r, const cairn_state *s, const char *why)
{
    char stored[CAIRN_LAYOUT_TEXT_BYTES];
    char wanted[CAIRN_LAYOUT_TEXT_BYTES];

    (void)cairn_fail(&p->error, CAIRN_E_MISMATCH, "state %s: %s: it is %s there, and %s in the program", s->name, why,
                     cairn_layout_text(stored, s), cairn_layout_text(wanted, &r->state));
    return conclude(p);
}

/* The callers take CAIRN_E_NOT_FOUND for a missing file. */
static cairn_status from_program(cairn_status status)
{
    return status == CAIRN_E_NOT_FOUND ? CAIRN_E_MISMATCH : status;
}

/* The gate is open meanwhile, since the function calls Cairn. So another failure may be found. */
static cairn_status call_prepare(cairn_process *p)
{
    const region_index *index = &p->checkpoint->index;

    p->error.status = CAIRN_OK;
    cairn_exit_call(p);
    const cairn_status status = index->prepare(index->prepare_context, p);

    cairn_enter(p);
    if (p->fatal != CAIRN_OK || status == CAIRN_OK) {
        return p->fatal;
    }
    if (p->error.status != status) {
        (void)cairn_fail(&p->error, status, "%s", cairn_status_text(status));
    }
    p->error.status = from_program(status);
    return cairn_wrap(&p->error, p->error.status, "the function of cairn_on_restore has failed");
}

cairn_status cairn_fit_prepare(cairn_process *p, const cairn_state *states, size_t count, uint32_t old_count,
                               bool is_rollback)
{
    cairn_status status = CAIRN_OK;

    p->checkpoint->storage->is_rolling_back = is_rollback;
    for (cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        r->is_loaded = false;
    }
    if (p->checkpoint->index.prepare != NULL) {
        status = cairn_layouts_note(p, states, count, old_count);
        status = status == CAIRN_OK ? call_prepare(p) : status;
    }
    cairn_layouts_forget(p);
    return status;
}

cairn_status cairn_fit_claim(cairn_process *p, const cairn_state *s)
{
    char stored[CAIRN_LAYOUT_TEXT_BYTES];

    if (cairn_region_find(p, s->name) != NULL || cairn_state_is_ignored(p, s->name) ||
        strcmp(s->name, CAIRN_FILE_STATE_NAME) == 0) {
        return CAIRN_OK;
    }
    (void)cairn_fail(&p->error, CAIRN_E_MISMATCH,
                     "state %s: is in the snapshot, but this job does not protect it: it is %s there; "
                     "cairn_ignore_stored gives it up",
                     s->name, cairn_layout_text(stored, s));
    return conclude(p);
}

cairn_status cairn_fit_region(cairn_process *p, cairn_region *r, const cairn_state *s, uint32_t old_count)
{
    char wanted[CAIRN_LAYOUT_TEXT_BYTES];

    /* A new launch would give it its first value. The survivors of a failure have a later one. */
    if (s == NULL && r->is_optional && r->is_initial && p->checkpoint->storage->is_rolling_back) {
        (void)cairn_fail(&p->error, CAIRN_E_MISMATCH, "state %s: is optional, and not in the snapshot", r->state.name);
        return conclude(p);
    }
    if (s == NULL && r->is_optional) {
        return CAIRN_OK;
    }
    if (s == NULL) {
        (void)cairn_fail(&p->error, CAIRN_E_MISMATCH,
                         "state %s: the snapshot has no state of that name: it is %s in the program; "
                         "cairn_region_optional accepts that",
                         r->state.name, cairn_layout_text(wanted, &r->state));
        return conclude(p);
    }
    if (r->locate != NULL && cairn_same_type(s, &r->state)) {
        const cairn_layout layout = cairn_layout_of(s, old_count);
        const cairn_status status = cairn_region_locate(r, &layout);

        if (status != CAIRN_OK) {
            return from_program(status);
        }
    }
    r->is_loaded = cairn_same_layout(s, &r->state);
    return r->is_loaded ? CAIRN_OK : cairn_misfit(p, r, s, "has another kind, type or shape in the snapshot");
}

cairn_status cairn_fit_slabs(cairn_process *p, const cairn_part *first)
{
    cairn_status status = CAIRN_OK;

    for (cairn_region *r = p->checkpoint->regions; status == CAIRN_OK && r != NULL; r = r->next) {
        if (r->locate == NULL || r->state.kind != CAIRN_STATE_SLAB) {
            continue;
        }
        const cairn_state *s = cairn_part_find(first, r->state.name);

        status = cairn_region_locate(r, NULL);
        if (status == CAIRN_OK && s != NULL && cairn_same_type(s, &r->state)) {
            cairn_layout layout = cairn_layout_of(&r->state, cairn_part_get_head(first)->count);

            memcpy(layout.global_shape, s->global_shape, s->rank * sizeof *s->global_shape);
            status = cairn_region_locate(r, &layout);
        }
    }
    return from_program(status);
}
