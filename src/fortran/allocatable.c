/* Following allocatable arrays, through the subroutines of allocatable.inc. */
#include "binding.h"

/* allocatable.inc calls this with an allocatable argument. */
void cairn_fortran_capture(void *descriptor, allocation *out)
{
    out->data = descriptor;
}

static allocation inquire(const entry *e)
{
    allocation a = {.replace = 0};

    e->access(e->descriptor, &a);
    for (int i = 0; !a.is_allocated && i < ALLOCATABLE_RANK_MAX; i++) {
        a.lower[i] = 1;
        a.upper[i] = 0;
    }
    return a;
}

/* Cairn loads regions in the order of protection, so the bounds come just before the array. */
static cairn_status locate_bounds(void *context, bool resize, cairn_layout *layout, void **data)
{
    entry *e = context;
    const allocation a = inquire(e);

    memcpy(e->bounds, a.lower, (size_t)e->rank * sizeof *a.lower);
    e->bounds[e->rank] = a.is_allocated;
    e->bounds_loaded = resize;
    layout->shape[0] = (uint64_t)e->rank + 1;
    *data = e->bounds;
    return CAIRN_OK;
}

/* Memory that has the right bounds is kept, so pointers to it stay valid. */
static cairn_status reallocate(entry *e, const cairn_layout *stored, allocation *a)
{
    allocation wanted = *a;

    wanted.is_allocated = !e->bounds_loaded || e->bounds[e->rank] != 0;
    wanted.replace = wanted.is_allocated != a->is_allocated;
    for (int i = 0; i < e->rank; i++) {
        const uint64_t extent = stored->shape[e->rank - 1 - i];

        wanted.lower[i] = e->bounds_loaded ? e->bounds[i] : a->lower[i];
        if (extent > INT64_MAX || (extent > 0 && wanted.lower[i] > INT64_MAX - (int64_t)extent) ||
            wanted.lower[i] == INT64_MIN) {
            return CAIRN_E_CORRUPT;
        }
        wanted.upper[i] = wanted.lower[i] + (int64_t)extent - 1;
        wanted.replace |= wanted.lower[i] != a->lower[i] || wanted.upper[i] != a->upper[i];
    }
    *a = wanted;
    e->access(e->descriptor, a);
    return a->is_allocated == wanted.is_allocated ? CAIRN_OK : CAIRN_E_NOMEM;
}

static cairn_status locate_array(void *context, bool resize, cairn_layout *layout, void **data)
{
    entry *e = context;
    allocation a = inquire(e);
    uint64_t extents[ALLOCATABLE_RANK_MAX] = {0};

    if (a.rank != e->rank && (resize || a.is_allocated)) { /* the variable has ceased to exist */
        return CAIRN_E_STATE;
    }
    /* Cairn reports a snapshot whose elements have another size. */
    const bool fits = resize && (!e->of.has_parts || layout->shape[e->rank] == e->of.parts);
    const cairn_status status = fits ? reallocate(e, layout, &a) : CAIRN_OK;

    for (int i = 0; i < e->rank; i++) {
        extents[i] = a.upper[i] < a.lower[i] ? 0 : (uint64_t)(a.upper[i] - a.lower[i]) + 1;
    }
    (void)reverse(extents, e->rank, e->of, e->of.parts, layout->shape);
    e->bounds_loaded = false;
    *data = a.data;
    return status;
}

void cairn_fortran_track(const CFI_cdesc_t *name, const CFI_cdesc_t *mold, void *descriptor, accessor access,
                         bool replicated, int *stat)
{
    static const char procedure[] = "cairn_protect_allocatable";
    cairn_process *p = cairn_f_process();
    const int rank = inquire(&(entry){.access = access, .descriptor = descriptor}).rank;
    const uint64_t extents[ALLOCATABLE_RANK_MAX] = {0}, length = (uint64_t)rank + 1;
    uint64_t shape[CAIRN_DIMENSIONS_MAX];

    if (rank < 1 || rank > ALLOCATABLE_RANK_MAX) {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, name_of(name).text, "is not an array of 1 to 7 dimensions", stat);
        return;
    }
    entry *e = cairn_f_entry_new(name, procedure, stat);

    if (e == NULL) {
        return;
    }
    e->access = access;
    e->descriptor = descriptor;
    e->of = element_of(mold);
    e->rank = rank;
    const uint32_t dimensions = reverse(extents, rank, e->of, e->of.parts, shape);
    cairn_status (*add)(cairn_process *, const char *, cairn_type, uint32_t, const uint64_t *, void *,
                        cairn_region **) = replicated ? cairn_protect_replicated : cairn_protect_array;
    cairn_status status = add(p, bounds_name(&e->name).text, CAIRN_I64, 1, &length, e->bounds, &e->bounds_region);

    if (status == CAIRN_OK) {
        cairn_region_optional(e->bounds_region); /* absent if cairn_protect has stored the array */
        status = cairn_region_track(e->bounds_region, locate_bounds, e);
    }
    status = status == CAIRN_OK ? add(p, e->name.text, e->of.type, dimensions, shape, NULL, &e->region) : status;
    status = status == CAIRN_OK ? cairn_region_track(e->region, locate_array, e) : status;
    cairn_f_finish_entry(e, status, procedure, stat);
}
