/* Protecting variables at a fixed address. */
#include "binding.h"

/* `layout` has the kind, and what a slab needs besides. */
static void protect(const char *procedure, const CFI_cdesc_t *name, const CFI_cdesc_t *x, cairn_layout layout,
                    int *stat)
{
    cairn_process *p = cairn_f_process();
    const char *why = why_not_a_block(x);
    const cairn_layout *l = &layout;
    cairn_status status;

    if (why != NULL) {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, name_of(name).text, why, stat);
        return;
    }
    entry *e = cairn_f_entry_new(name, procedure, stat);

    if (e == NULL) {
        return;
    }
    layout.type = element_of(x).type;
    layout.rank = shape_of(x, layout.shape);
    e->layout = layout;
    e->data = x->base_addr;
    e->element_bytes = x->elem_len;
    e->may_hold_addresses = x->type == CFI_type_struct && !is_empty(x);
    cairn_f_watch(e, e->data);
    if (l->kind == CAIRN_STATE_SLAB) {
        status = cairn_protect_slab(p, e->name.text, l->type, l->rank, l->global_shape, l->offset, l->shape, e->data,
                                    &e->region);
    } else if (l->kind == CAIRN_STATE_REPLICATED) {
        status = cairn_protect_replicated(p, e->name.text, l->type, l->rank, l->shape, e->data, &e->region);
    } else {
        status = cairn_protect_array(p, e->name.text, l->type, l->rank, l->shape, e->data, &e->region);
    }
    cairn_f_finish_entry(e, status, procedure, stat);
}

void cairn_fortran_protect(const CFI_cdesc_t *name, const CFI_cdesc_t *x, int *stat)
{
    protect("cairn_protect", name, x, (cairn_layout){.kind = CAIRN_STATE_ARRAY}, stat);
}

void cairn_fortran_protect_replicated(const CFI_cdesc_t *name, const CFI_cdesc_t *x, int *stat)
{
    protect("cairn_protect_replicated", name, x, (cairn_layout){.kind = CAIRN_STATE_REPLICATED}, stat);
}

void cairn_fortran_protect_slab(const CFI_cdesc_t *name, const CFI_cdesc_t *x, const CFI_cdesc_t *global_shape,
                                const CFI_cdesc_t *offset, int *stat)
{
    static const char procedure[] = "cairn_protect_slab";
    const element of = element_of(x);
    cairn_layout layout = {.kind = CAIRN_STATE_SLAB};
    uint64_t extents[CFI_MAX_RANK] = {0}, offsets[CFI_MAX_RANK] = {0};

    if (x->rank == 0 || x->rank + (of.has_parts ? 1 : 0) > CAIRN_DIMENSIONS_MAX) {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, name_of(name).text, "is a scalar, or has too many dimensions", stat);
    } else if (!list_get(global_shape, x->rank, extents) || !list_get(offset, x->rank, offsets)) {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, name_of(name).text,
                       "needs a global shape and an offset with one integer of at least 0 for each dimension", stat);
    } else {
        (void)reverse(extents, x->rank, of, of.parts, layout.global_shape);
        (void)reverse(offsets, x->rank, of, 0, layout.offset);
        protect(procedure, name, x, layout, stat);
    }
}

void cairn_fortran_move(const CFI_cdesc_t *name, const CFI_cdesc_t *x, int *stat)
{
    static const char procedure[] = "cairn_move";
    entry *e = cairn_f_entry_named(name, procedure, stat);
    const char *why = why_not_a_block(x);
    uint64_t shape[CAIRN_DIMENSIONS_MAX] = {0};
    cairn_status status = CAIRN_OK;

    if (e == NULL) {
        return;
    }
    if (why == NULL && e->data == NULL) {
        why = "is an allocatable array or has callbacks";
    } else if (why == NULL && (element_of(x).type != e->layout.type || x->elem_len != e->element_bytes ||
                               shape_of(x, shape) != e->layout.rank)) {
        why = "has another type or rank than before";
    }
    if (why != NULL) {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, e->name.text, why, stat);
        return;
    }
    if (memcmp(shape, e->layout.shape, sizeof shape) == 0) {
        cairn_region_move(e->region, x->base_addr);
    } else {
        status = cairn_region_resize(e->region, shape, x->base_addr);
    }
    if (status == CAIRN_OK) {
        memcpy(e->layout.shape, shape, sizeof shape);
        e->data = x->base_addr;
        cairn_f_watch(e, e->data);
        e->may_hold_addresses = e->may_hold_addresses && !is_empty(x);
    }
    cairn_f_finish(status, procedure, stat);
}
