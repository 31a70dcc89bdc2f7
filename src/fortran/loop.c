/* Queries about the stored state, and the calls of the main loop. */
#include "binding.h"

static cairn_restored restored;
static void (*prepare)(void);

/* ---------------------------------------------------------------- the stored state */

void cairn_fortran_ignore_stored(const CFI_cdesc_t *name, int *stat)
{
    const state_name key = name_of(name), bounds = bounds_name(&key);
    cairn_status status = cairn_ignore_stored(cairn_f_process(), key.text);

    if (status == CAIRN_OK && strlen(bounds.text) <= CAIRN_NAME_MAX) {
        status = cairn_ignore_stored(cairn_f_process(), bounds.text);
    }
    cairn_f_finish(status, "cairn_ignore_stored", stat);
}

bool cairn_fortran_is_stored(const CFI_cdesc_t *name)
{
    cairn_layout layout;
    const cairn_status status = cairn_stored_layout(cairn_f_process(), name_of(name).text, &layout);

    cairn_f_finish(status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status, "cairn_is_stored", NULL);
    return status == CAIRN_OK;
}

void cairn_fortran_stored_name(int index, const CFI_cdesc_t *name)
{
    cairn_layout layout;
    const cairn_status status = cairn_stored_layout_at(cairn_f_process(), (size_t)index - 1, &layout);

    cairn_f_finish(status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status, "cairn_stored_name", NULL);
    if (status == CAIRN_OK) {
        set_string(name, layout.name);
    }
}

void cairn_fortran_stored_shape(const CFI_cdesc_t *name, const CFI_cdesc_t *shape, int *stat)
{
    static const char procedure[] = "cairn_stored_shape";
    const int count = list_length(shape);
    cairn_layout l;
    const cairn_status status = cairn_stored_layout(cairn_f_process(), name_of(name).text, &l);

    if (status != CAIRN_OK) {
        cairn_f_finish(status, procedure, stat);
        return;
    }
    const uint64_t *extents = l.kind == CAIRN_STATE_SLAB ? l.global_shape : l.shape;
    const bool is_real = l.type == CAIRN_F32 || l.type == CAIRN_F64;
    const bool may_have_parts = l.rank > 0 && (l.type == CAIRN_U8 || (is_real && extents[l.rank - 1] == 2));
    bool fits = count == (int)l.rank || (may_have_parts && count == (int)l.rank - 1);

    for (int i = 0; fits && i < count; i++) {
        fits = list_set(shape, i, extents[count - 1 - i]);
    }
    if (fits) {
        cairn_f_finish(CAIRN_OK, NULL, stat);
    } else {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, l.name, "needs a large enough integer for each of its dimensions",
                       stat);
    }
}

static cairn_status call_prepare(void *context, cairn_process *p)
{
    (void)context;
    (void)p;
    prepare();
    return CAIRN_OK;
}

void cairn_fortran_on_restore(void (*procedure)(void))
{
    prepare = procedure;
    cairn_on_restore(cairn_f_process(), call_prepare, NULL);
}

/* ---------------------------------------------------------------- the loop */

/* false: refused. */
static bool memory_is_valid(const char *procedure, int *stat)
{
    const entry *e = cairn_f_freed();

    if (e != NULL) {
        cairn_f_refuse(CAIRN_E_STATE, procedure, e->name.text,
                       "was deallocated or reallocated: it needs cairn_protect_allocatable, cairn_move or cairn_drop",
                       stat);
    }
    return e == NULL;
}

void cairn_fortran_restore(int *stat)
{
    if (memory_is_valid("cairn_restore", stat)) {
        cairn_f_finish(cairn_restore(cairn_f_process(), &restored), "cairn_restore", stat);
    }
}

void cairn_fortran_loop(void (*loop)(void), int *stat)
{
    if (!memory_is_valid("cairn_loop", stat)) {
        return;
    }
    const cairn_status status = cairn_mpi_restore(cairn_f_process(), &restored);

    cairn_f_finish(status, "cairn_loop", stat);
    if (status == CAIRN_OK) {
        loop();
    }
}

/* A blank name asks about the snapshot as a whole. */
bool cairn_fortran_restored(const CFI_cdesc_t *name)
{
    if (name_of(name).text[0] == '\0') {
        return restored.restored;
    }
    const entry *e = cairn_f_entry_named(name, "cairn_restored", NULL);

    return e != NULL && cairn_region_loaded(e->region);
}

void cairn_fortran_safepoint(int64_t step, int *stat)
{
    cairn_process *p = cairn_f_process();

    if (step < 0) {
        cairn_f_refuse(CAIRN_E_INVALID, "cairn_safepoint", "the step", "is negative", stat);
        return;
    }
    if (!memory_is_valid("cairn_safepoint", stat)) {
        return;
    }
    cairn_f_check_entries(); /* by now the variables have their values */
    cairn_f_finish(cairn_safepoint(p, (uint64_t)step), "cairn_safepoint", stat);
}

void cairn_fortran_progress(int64_t done, int64_t total)
{
    if (done >= 0 && total > 0) {
        cairn_progress(cairn_f_process(), (uint64_t)done, (uint64_t)total);
    }
}

void cairn_fortran_snapshot(int *stat)
{
    cairn_f_finish(cairn_snapshot(cairn_f_process()), "cairn_snapshot", stat);
}

/* ---------------------------------------------------------------- stopping */

bool cairn_fortran_should_stop(double seconds_needed)
{
    bool should_stop = false;

    cairn_f_finish(cairn_should_stop(cairn_f_process(), seconds_needed, &should_stop, NULL), "cairn_should_stop", NULL);
    return should_stop;
}

bool cairn_fortran_stop_requested(void)
{
    return cairn_stop_requested(cairn_f_process());
}

double cairn_fortran_seconds_left(void)
{
    return cairn_seconds_left(cairn_f_process());
}

void cairn_fortran_request_stop(int *stat)
{
    cairn_f_finish(cairn_request_stop(cairn_f_process()), "cairn_request_stop", stat);
}
