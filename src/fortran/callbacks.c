/* State that the program saves and loads itself. */
#include "binding.h"

/* Copies the first `rank` dimensions of x at `at` to `to`, or else from `from`. */
static cairn_status copy(const CFI_cdesc_t *x, int rank, char *at, cairn_sink *to, cairn_cursor *from)
{
    cairn_status status = CAIRN_OK;
    size_t bytes;

    if (rank <= contiguous_dimensions(x, &bytes)) {
        return to != NULL ? cairn_sink_write(to, at, bytes) : cairn_cursor_read(from, at, bytes);
    }
    for (CFI_index_t i = 0; status == CAIRN_OK && i < x->dim[rank - 1].extent; i++) {
        status = copy(x, rank - 1, at + i * x->dim[rank - 1].sm, to, from);
    }
    return status;
}

static void transfer(const CFI_cdesc_t *x, cairn_sink *to, cairn_cursor *from, int *status)
{
    const char *why = why_unknown(x);

    if (why == NULL && is_strided(x)) {
        why = "is not contiguous in its first dimension";
    }
    if (*status == CAIRN_OK && why != NULL) {
        fprintf(stderr, "cairn: %s: the array %s\n", to != NULL ? "cairn_write" : "cairn_read", why);
        *status = CAIRN_E_INVALID;
    } else if (*status == CAIRN_OK && !is_empty(x)) {
        *status = (int)copy(x, x->rank, x->base_addr, to, from);
    }
}

void cairn_fortran_write(sink *to, const CFI_cdesc_t *x)
{
    transfer(x, to->handle, NULL, &to->status);
}

void cairn_fortran_read(source *from, const CFI_cdesc_t *x)
{
    transfer(x, NULL, &from->cursor, &from->status);
    if (from->status != CAIRN_OK && x->rank == 0 && x->base_addr != NULL) {
        memset(x->base_addr, 0, x->elem_len); /* it may be a count, by which the program is about to allocate */
    }
}

static cairn_status save_entry(void *context, cairn_sink *handle)
{
    const entry *e = context;
    sink to = {handle, CAIRN_OK};

    e->save(&to);
    return (cairn_status)to.status;
}

static cairn_status load_entry(void *context, const void *data, size_t bytes, uint32_t old_rank, uint32_t old_count)
{
    const entry *e = context;
    source from = {{data, bytes}, CAIRN_OK, (int)old_rank, (int)old_count};

    e->load(&from);
    return from.status == CAIRN_OK && from.cursor.bytes != 0 ? CAIRN_E_MISMATCH : (cairn_status)from.status;
}

void cairn_fortran_callbacks(const CFI_cdesc_t *name, void (*save)(sink *), void (*load)(source *), bool redivide,
                             int *stat)
{
    static const char procedure[] = "cairn_protect_callbacks";
    cairn_process *p = cairn_f_process();
    entry *e = cairn_f_entry_new(name, procedure, stat);

    if (e != NULL) {
        const unsigned flags = redivide ? CAIRN_REDIVIDE : 0;

        e->save = save;
        e->load = load;
        cairn_f_finish_entry(e, cairn_protect_callbacks(p, e->name.text, save_entry, load_entry, e, flags, &e->region),
                             procedure, stat);
    }
}
