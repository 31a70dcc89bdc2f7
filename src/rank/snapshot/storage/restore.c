/* Putting the state of a snapshot back into protected memory and channels. */
#include "foundation/os/notify.h"
#include "rank/snapshot/captured/parts.h"
#include "rank/snapshot/storage/storage.h"

#include "foundation/os/memory/populate.h"
#include "protocols/snapshot/part/read/sparse.h"
#include "rank/membership/transfer_meter.h"
#include "rank/runtime/allowance.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SPARSE_BYTES_MIN ((uint64_t)256 << 10) /* below it, reading the kernel's counters costs too much */

static cairn_status load_bytes(cairn_process *p, cairn_region *r, cairn_part *part, const cairn_state *s,
                               uint32_t old_process, uint32_t old_count)
{
    char *data = malloc((size_t)s->bytes + 1);
    cairn_status status;

    if (data == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "state %s: %llu bytes", s->name, (unsigned long long)s->bytes);
    }
    status = cairn_part_read(part, s, data, &p->error);
    if (status == CAIRN_OK) {
        cairn_registers_clean();
        status = r->load(r->context, data, (size_t)s->bytes, old_process, old_count);
        if (status != CAIRN_OK) {
            (void)cairn_fail(&p->error, status, "state %s: the job cannot load what rank %u saved: %s", s->name,
                             old_process, cairn_status_text(status));
        }
    }
    free(data);
    return status;
}

/* An array may be declared larger than the program uses it, and than the job's memory. Filling it
 * whole is faster, where all arrays fit. */
static bool is_loaded_sparsely(const cairn_process *p, const cairn_state *s)
{
    return s->bytes > SPARSE_BYTES_MIN && !cairn_allowance_fits_all(cairn_array_bytes(p));
}

/* From a part of as many processes; a replicated value from any. */
static cairn_status load_whole(cairn_process *p, cairn_region *r, const opened *o)
{
    cairn_part *part = o->parts[0].part;
    const cairn_state *s = cairn_part_find(part, r->state.name);
    cairn_status status = cairn_fit_region(p, r, s, cairn_part_get_head(part)->count);

    if (status != CAIRN_OK || s == NULL) {
        return status;
    }
    if (s->kind == CAIRN_STATE_BYTES) {
        return load_bytes(p, r, part, s, p->self, p->count);
    }
    if (s->kind == CAIRN_STATE_CAPTURED) {
        return cairn_captured_load_part(p, part);
    }
    const bool is_sparse = is_loaded_sparsely(p, s);
    cairn_populate *pages = is_sparse ? NULL : cairn_populate_begin(r->data, (size_t)s->bytes);
    cairn_error error;

    cairn_reading_begin(p);
    status = is_sparse ? cairn_part_read_sparsely(part, s, r->data, &error) : cairn_part_read(part, s, r->data, &error);
    cairn_populate_end(pages);
    return cairn_reading_end(p, o, status, &error);
}

/* ---------------------------------------------------------------- on another number of
 * processes */

static cairn_status load_slab(cairn_process *p, cairn_region *r, opened *o)
{
    uint64_t elements = 0;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < o->part_count; i++) {
        cairn_part *part = NULL;
        uint64_t got = 0;

        status = cairn_snapshot_part(p, o, i, &part);
        const cairn_state *s = status == CAIRN_OK ? cairn_part_find(part, r->state.name) : NULL;

        if (s == NULL) {
            continue;
        }
        if (s->kind != CAIRN_STATE_SLAB || s->type != r->state.type || s->rank != r->state.rank ||
            memcmp(s->global_shape, r->state.global_shape, s->rank * sizeof s->shape[0]) != 0) {
            return cairn_misfit(p, r, s, "is no slab of the same global array in the snapshot");
        }
        cairn_error error;

        cairn_reading_begin(p);
        status = cairn_part_read_slab(part, s, r->state.offset, r->state.shape, r->data, &got, &error);
        status = cairn_reading_end(p, o, status, &error);
        elements += got;
        r->is_loaded = true;
    }
    if (status == CAIRN_OK && !r->is_loaded) {
        return cairn_fit_region(p, r, NULL, o->summary.count);
    }
    if (status == CAIRN_OK && elements * cairn_type_bytes(r->state.type) != r->state.bytes) {
        status = cairn_fail(&p->error, CAIRN_E_CORRUPT, "state %s: the parts of the snapshot do not cover this slab",
                            r->state.name);
    }
    return status;
}

static cairn_status refuse_messages(cairn_process *p, const opened *o)
{
    return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                      "snapshot %" PRIu64 " has messages in flight: it restarts on %" PRIu32 " ranks, not on %" PRIu32,
                      o->summary.number, o->summary.count, p->count);
}

/* The layer's state is also loaded from the first part, so that every process gets a call. */
static cairn_status load_redivided(cairn_process *p, cairn_region *r, opened *o)
{
    const bool is_layer = cairn_is_layer_state(p, r->state.name);
    cairn_status status = CAIRN_OK;
    bool is_loaded = cairn_part_find(o->parts[0].part, r->state.name) != NULL;

    for (size_t i = 0; status == CAIRN_OK && i < o->part_count; i++) {
        cairn_part *part = NULL;

        if (!cairn_snapshot_inherits(p, o, o->parts[i].process) && !(is_layer && i == 0)) {
            continue;
        }
        status = cairn_snapshot_part(p, o, i, &part);
        const cairn_state *s = status == CAIRN_OK ? cairn_part_find(part, r->state.name) : NULL;

        status = status == CAIRN_OK ? cairn_fit_region(p, r, s, o->summary.count) : status;
        if (status == CAIRN_OK && s != NULL) {
            status = load_bytes(p, r, part, s, o->parts[i].process, o->summary.count);
            status = is_layer && status == CAIRN_E_MISMATCH ? refuse_messages(p, o) : status;
            is_loaded = true;
        }
    }
    r->is_loaded = is_loaded;
    return status;
}

static bool is_per_process(const cairn_process *p, const cairn_region *r)
{
    return r->state.kind == CAIRN_STATE_ARRAY ||
           (r->state.kind == CAIRN_STATE_BYTES && (r->state.flags & CAIRN_REDIVIDE) == 0 &&
            !cairn_is_layer_state(p, r->state.name));
}

static cairn_status refuse_per_process(cairn_process *p, const char *name, const opened *o)
{
    return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                      "state %s is per rank, so this snapshot restarts only on %" PRIu32 " ranks, not on %" PRIu32,
                      name, o->summary.count, p->count);
}

static cairn_status load_divided(cairn_process *p, cairn_region *r, opened *o)
{
    if (is_per_process(p, r)) { /* check_part has refused a part that has it */
        return r->is_optional ? CAIRN_OK : refuse_per_process(p, r->state.name, o);
    }
    if (r->state.kind == CAIRN_STATE_SLAB) {
        return load_slab(p, r, o);
    }
    return r->state.kind == CAIRN_STATE_REPLICATED ? load_whole(p, r, o) : load_redivided(p, r, o);
}

/* ---------------------------------------------------------------- from files */

static cairn_status check_captured(cairn_process *p, const cairn_part *part)
{
    const cairn_part_head *h = cairn_part_get_head(part);
    const bool is_captured = cairn_part_captured(part, NULL) != NULL;

    if (is_captured != (p->checkpoint->captured != NULL)) {
        return cairn_fail(&p->error, CAIRN_E_MISMATCH, "snapshot %llu was taken %s --transparent, and resumes only so",
                          (unsigned long long)h->number, is_captured ? "with" : "without");
    }
    if (is_captured && h->count != p->count) {
        return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                          "snapshot %llu holds process images, so it resumes only with -n %u, not with -n %u",
                          (unsigned long long)h->number, h->count, p->count);
    }
    return CAIRN_OK;
}

/* No state of the part is given up unnoticed. */
static cairn_status check_part(cairn_process *p, const opened *o, const cairn_part *part)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < cairn_part_state_count(part); i++) {
        const cairn_state *s = cairn_part_state(part, i);
        const cairn_region *r = cairn_region_find(p, s->name);
        const bool is_private =
            r != NULL ? is_per_process(p, r) : s->kind == CAIRN_STATE_ARRAY && !cairn_state_is_ignored(p, s->name);

        status = is_private && o->summary.count != p->count ? refuse_per_process(p, s->name, o) : cairn_fit_claim(p, s);
    }
    return status;
}

static cairn_status check_states(cairn_process *p, opened *o)
{
    cairn_status status = check_captured(p, o->parts[0].part);

    for (size_t i = 0; status == CAIRN_OK && i < o->part_count; i++) {
        cairn_part *part = NULL;

        if (i == 0 || cairn_snapshot_inherits(p, o, o->parts[i].process)) {
            status = cairn_snapshot_part(p, o, i, &part);
            status = status == CAIRN_OK ? check_part(p, o, part) : status;
        }
    }
    return status;
}

static cairn_status put_back_messages(cairn_process *p, cairn_part *part)
{
    const cairn_part_head *h = cairn_part_get_head(part);

    cairn_channels_set_counts(p, h->channels, h->channel_count);
    for (size_t i = 0; i < cairn_part_message_count(part); i++) {
        const cairn_in_flight *m = cairn_part_message(part, i);
        node *n = cairn_node_in_flight(p, m);

        if (n == NULL) {
            return cairn_fail(&p->error, CAIRN_E_NOMEM, "a message in flight of %llu bytes",
                              (unsigned long long)m->bytes);
        }
        cairn_channels_put_back(p, n);
    }
    return CAIRN_OK;
}

static void note_restored_step(cairn_process *p, uint64_t step)
{
    p->checkpoint->restored_step = step == CAIRN_NO_STEP ? 0 : step;
}

static uint64_t bytes_to_load(const cairn_process *p, const opened *o)
{
    const cairn_part *part = o->parts[0].part;
    uint64_t bytes = 0;

    for (size_t i = 0; i < cairn_part_state_count(part); i++) {
        bytes += cairn_part_state(part, i)->bytes;
    }
    return o->summary.count == p->count ? bytes : cairn_array_bytes(p);
}

/* Captured state is read later, by its owner. */
void cairn_reading_done(const cairn_process *p)
{
    if (!cairn_captured_is_loading(p)) {
        cairn_transfer_end_restoring();
    }
}

cairn_status cairn_snapshot_apply(cairn_process *p, opened *o, cairn_restored *out)
{
    const snapshot_summary *summary = &o->summary;
    const bool same = summary->count == p->count;
    cairn_part *part = o->parts[0].part;
    const cairn_part_head *h = cairn_part_get_head(part);
    cairn_status status = check_states(p, o);

    cairn_transfer_restores(summary->number, bytes_to_load(p, o));
    status = status == CAIRN_OK && p->checkpoint->files != NULL ? p->checkpoint->files->load(p, part) : status;
    for (cairn_region *r = p->checkpoint->regions; status == CAIRN_OK && r != NULL; r = r->next) {
        status = same ? load_whole(p, r, o) : load_divided(p, r, o);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    note_restored_step(p, same ? h->step : summary->step); /* another rank's own step may be later */
    o->is_read = p->checkpoint->captured == NULL;
    out->restored = true;
    out->number = summary->number;
    out->old_count = summary->count;
    if (same) {
        cairn_storage_restored(p, o);
        cairn_set_clock(p, h->lamport, h->vector);
        out->messages = cairn_part_message_count(part);
        return put_back_messages(p, part);
    }
    cairn_set_clock(p, summary->latest_lamport > p->lamport ? summary->latest_lamport : p->lamport, NULL);
    if (p->layer != NULL) { /* the messages of its setup phase were dropped */
        cairn_channels_set_counts(p, NULL, 0);
    }
    return summary->has_messages && (p->layer != NULL || !o->is_redivided) ? refuse_messages(p, o) : CAIRN_OK;
}

/* ---------------------------------------------------------------- in a recovery in place */

static cairn_status restore_opened(cairn_process *p, opened *o, cairn_restored *out)
{
    const cairn_state *states = cairn_part_state(o->parts[0].part, 0);
    const size_t count = cairn_part_state_count(o->parts[0].part);

    if (out == NULL) {
        return cairn_layouts_note(p, states, count, p->count);
    }
    const cairn_status status = cairn_fit_prepare(p, states, count, p->count, true);

    return status == CAIRN_OK ? cairn_snapshot_apply(p, o, out) : status;
}

cairn_status cairn_restore_part(cairn_process *p, uint64_t number, cairn_restored *out)
{
    opened o = {.is_rollback = true};

    cairn_transfer_checks(number);
    cairn_status status = cairn_snapshot_open_own(p, number, &o);

    if (status == CAIRN_OK) {
        status = restore_opened(p, &o, out);
    }
    cairn_snapshot_close(&o);
    cairn_reading_done(p);
    return status;
}

cairn_status cairn_restore_local(cairn_process *p, uint64_t number, cairn_restored *out)
{
    opened o = {.is_rollback = true};
    char *value = cairn_local_value(p);

    cairn_transfer_checks(number);
    cairn_status status = value == NULL ? CAIRN_E_NOT_FOUND : cairn_snapshot_open_local(p, value, &o);

    if (status == CAIRN_OK && o.summary.number != number) {
        status = CAIRN_E_NOT_FOUND;
    }
    if (status == CAIRN_OK) {
        status = restore_opened(p, &o, out);
    }
    if (status != CAIRN_OK && value != NULL && p->fatal == CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "rank %u: its local part of snapshot %llu: %s", p->self, (unsigned long long)number,
                     p->error.text);
    }
    cairn_snapshot_close(&o);
    cairn_reading_done(p);
    free(value);
    return status;
}

static cairn_status match_states(cairn_process *p, const cut *c)
{
    cairn_status status = CAIRN_OK;

    for (cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        r->stored = NULL;
    }
    for (size_t i = 0; status == CAIRN_OK && i < c->state_count; i++) {
        cairn_region *r = cairn_region_find(p, c->states[i].name);

        if (r != NULL) {
            r->stored = &c->states[i];
        }
        status = cairn_fit_claim(p, &c->states[i]);
    }
    return status;
}

static cairn_status load_copy(cairn_process *p, cairn_region *r, const cut *c)
{
    const cairn_state *s = r->stored;
    bool fresh = c != p->checkpoint->kept; /* a spare's memory */
    cairn_status status = cairn_fit_region(p, r, s, p->count);

    if (status != CAIRN_OK || s == NULL) {
        return status;
    }
    if (s->kind == CAIRN_STATE_BYTES) {
        cairn_registers_clean();
        status = r->load(r->context, s->data, (size_t)s->bytes, p->self, p->count);
        return status == CAIRN_OK ? status
                                  : cairn_fail(&p->error, status, "state %s: the job cannot load what it saved: %s",
                                               s->name, cairn_status_text(status));
    }
    if (s->kind == CAIRN_STATE_CAPTURED) {
        cairn_captured_load(p, s->data, (size_t)s->bytes);
    } else if (is_loaded_sparsely(p, s)) {
        cairn_copy_sparsely(r->data, s->data, (size_t)s->bytes);
    } else if (s->bytes != 0) {
        cairn_populate *pages = fresh ? cairn_populate_begin(r->data, (size_t)s->bytes) : NULL;

        memcpy(r->data, s->data, (size_t)s->bytes);
        cairn_populate_end(pages);
    }
    return CAIRN_OK;
}

cairn_status cairn_restore_cut(cairn_process *p, const cut *c, cairn_restored *out)
{
    const cairn_part_head *h = &c->head;

    if (out == NULL) {
        return cairn_layouts_note(p, c->states, c->state_count, p->count);
    }
    cairn_status status = cairn_fit_prepare(p, c->states, c->state_count, p->count, true);

    status = status == CAIRN_OK ? match_states(p, c) : status;
    for (cairn_region *r = p->checkpoint->regions; status == CAIRN_OK && r != NULL; r = r->next) {
        status = load_copy(p, r, c);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    note_restored_step(p, h->step);
    cairn_set_clock(p, h->lamport, h->vector);
    cairn_channels_set_counts(p, h->channels, h->channel_count);
    for (size_t i = 0; i < c->node_count; i++) {
        node *n = c->nodes[i];

        /* It was delivered before the rollback, or dropped in it: it is in no queue. */
        n->references++;
        cairn_channels_put_back(p, n);
    }
    *out = (cairn_restored){.restored = true, .number = h->number, .old_count = p->count, .messages = c->node_count};
    return CAIRN_OK;
}
