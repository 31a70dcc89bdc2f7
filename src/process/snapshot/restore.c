/* Putting the state of a snapshot back into protected memory and channels. */
#include "process/snapshot/captured/parts.h"

#include "os/memory/populate.h"

#include <stdlib.h>
#include <string.h>

static cairn_status misfit(cairn_process *p, const char *name, const char *why)
{
    return cairn_fail(&p->error, CAIRN_E_MISMATCH, "state %s: %s", name, why);
}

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
            (void)cairn_fail(&p->error, status, "state %s: the job cannot load what process %u saved: %s", s->name,
                             old_process, cairn_status_text(status));
        }
    }
    free(data);
    return status;
}

/* From this process's own part of as many processes. */
static cairn_status load_own(cairn_process *p, cairn_region *r, const opened *o)
{
    cairn_part *part = o->parts[p->self];
    const cairn_state *s = cairn_part_find(part, r->state.name);
    cairn_populate *pages;
    cairn_status status;

    if (s == NULL) {
        return misfit(p, r->state.name, "the snapshot has no state of that name");
    }
    if (r->state.kind == CAIRN_STATE_BYTES) {
        return s->kind != CAIRN_STATE_BYTES ? misfit(p, s->name, "is of another kind in the snapshot")
                                            : load_bytes(p, r, part, s, p->self, p->count);
    }
    if (!cairn_same_layout(s, &r->state)) {
        return misfit(p, s->name, "has another kind, type or shape in the snapshot");
    }
    if (s->kind == CAIRN_STATE_CAPTURED) {
        return cairn_captured_load_part(p, part, s);
    }
    pages = cairn_populate_begin(r->data, (size_t)s->bytes);
    status = cairn_part_read(part, s, r->data, &p->error);
    cairn_populate_end(pages);
    return status;
}

static cairn_status load_slab(cairn_process *p, cairn_region *r, const opened *o)
{
    uint64_t elements = 0;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; status == CAIRN_OK && i < o->commit->count; i++) {
        const cairn_state *s = cairn_part_find(o->parts[i], r->state.name);
        uint64_t got = 0;

        if (s == NULL || s->kind != CAIRN_STATE_SLAB || s->type != r->state.type || s->rank != r->state.rank ||
            memcmp(s->global_shape, r->state.global_shape, s->rank * sizeof s->shape[0]) != 0) {
            return misfit(p, r->state.name, "is no slab of the same global array in the snapshot");
        }
        status = cairn_part_read_slab(o->parts[i], s, r->state.offset, r->state.shape, r->data, &got, &p->error);
        elements += got;
    }
    if (status == CAIRN_OK && elements * cairn_type_bytes(r->state.type) != r->state.bytes) {
        status = cairn_fail(&p->error, CAIRN_E_CORRUPT, "state %s: the parts of the snapshot do not cover this slab",
                            r->state.name);
    }
    return status;
}

/* From the parts of another number of processes. */
static cairn_status load_divided(cairn_process *p, cairn_region *r, const opened *o)
{
    cairn_status status = CAIRN_OK;

    if (r->state.kind == CAIRN_STATE_SLAB) {
        return load_slab(p, r, o);
    }
    if (r->state.kind == CAIRN_STATE_REPLICATED) {
        const cairn_state *s = cairn_part_find(o->parts[0], r->state.name);

        if (s == NULL || !cairn_same_layout(s, &r->state)) {
            return misfit(p, r->state.name, "has another kind, type or shape in the snapshot");
        }
        return cairn_part_read(o->parts[0], s, r->data, &p->error);
    }
    if (r->state.kind == CAIRN_STATE_ARRAY || (r->state.flags & CAIRN_REDIVIDE) == 0) {
        (void)cairn_fail(&p->error, CAIRN_E_MISMATCH,
                         "state %s is per process, so this snapshot restarts only on %u processes, not on %u",
                         r->state.name, o->commit->count, p->count);
        return CAIRN_E_MISMATCH;
    }
    for (uint32_t i = p->self; status == CAIRN_OK && i < o->commit->count; i += p->count) {
        const cairn_state *s = cairn_part_find(o->parts[i], r->state.name);

        status = s == NULL || s->kind != CAIRN_STATE_BYTES
                     ? misfit(p, r->state.name, "the snapshot has no state of that name and kind")
                     : load_bytes(p, r, o->parts[i], s, i, o->commit->count);
    }
    return status;
}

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

/* Every state of the snapshot must be somebody's. */
static cairn_status check_names(cairn_process *p, cairn_part *part)
{
    for (size_t i = 0; i < cairn_part_state_count(part); i++) {
        const cairn_state *s = cairn_part_state(part, i);

        if (cairn_region_find(p, s->name) == NULL) {
            return misfit(p, s->name, "is in the snapshot, but this job does not protect it");
        }
    }
    return CAIRN_OK;
}

static cairn_status put_back_messages(cairn_process *p, cairn_part *part)
{
    const cairn_part_head *h = cairn_part_get_head(part);

    cairn_channels_set_counts(p, h->sent, h->received);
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

cairn_status cairn_snapshot_apply(cairn_process *p, const opened *o, cairn_restored *out)
{
    bool same = o->commit->count == p->count;
    bool redivides = false;
    uint64_t latest = p->lamport;
    cairn_part *part = o->parts[same ? p->self : 0];
    const cairn_part_head *h = cairn_part_get_head(part);
    cairn_status status = check_captured(p, part);

    status = status == CAIRN_OK ? check_names(p, part) : status;
    for (cairn_region *r = p->checkpoint->regions; status == CAIRN_OK && r != NULL; r = r->next) {
        redivides = redivides || (r->state.flags & CAIRN_REDIVIDE) != 0;
        status = same ? load_own(p, r, o) : load_divided(p, r, o);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    out->restored = true;
    out->number = o->commit->number;
    out->old_count = o->commit->count;
    if (same) {
        cairn_set_clock(p, h->lamport, h->vector);
        out->messages = cairn_part_message_count(o->parts[p->self]);
        return put_back_messages(p, o->parts[p->self]);
    }
    for (uint32_t i = 0; i < o->commit->count; i++) {
        latest = o->commit->lamport[i] > latest ? o->commit->lamport[i] : latest;
    }
    cairn_set_clock(p, latest, NULL);
    for (uint32_t i = 0; i < o->commit->count; i++) {
        if (cairn_part_message_count(o->parts[i]) > 0 && !redivides) {
            return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                              "snapshot %llu has messages in flight: it restarts on %u processes, not on %u",
                              (unsigned long long)o->commit->number, o->commit->count, p->count);
        }
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- by itself, in a recovery in
 *   place */

cairn_status cairn_restore_part(cairn_process *p, uint64_t number, cairn_restored *out)
{
    opened o = {0};
    cairn_status status = cairn_snapshot_open(p, number, NULL, &o);

    if (status == CAIRN_OK && o.commit->count != p->count) {
        status = cairn_fail(&p->error, CAIRN_E_MISMATCH, "snapshot %llu is of %u processes, not of %u",
                            (unsigned long long)number, o.commit->count, p->count);
    }
    if (status == CAIRN_OK) {
        status = cairn_snapshot_apply(p, &o, out);
    }
    cairn_snapshot_close(&o);
    return status;
}

cairn_status cairn_restore_local(cairn_process *p, uint64_t number, cairn_restored *out)
{
    opened o = {0};
    char *value = cairn_local_value(p);
    cairn_status status = value == NULL ? CAIRN_E_NOT_FOUND : cairn_snapshot_open(p, number, value, &o);

    if (status == CAIRN_OK && o.commit->number != number) {
        status = CAIRN_E_NOT_FOUND;
    }
    if (status == CAIRN_OK) {
        status = cairn_snapshot_apply(p, &o, out);
    }
    if (status != CAIRN_OK && value != NULL) {
        fprintf(stderr, "cairn: process %u: its local part of snapshot %llu: %s\n", p->self, (unsigned long long)number,
                p->error.text);
    }
    cairn_snapshot_close(&o);
    free(value);
    return status;
}

static void match_states(cairn_process *p, const cut *c)
{
    for (cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        r->stored = NULL;
    }
    for (size_t i = 0; i < c->state_count; i++) {
        cairn_region *r = cairn_region_find(p, c->states[i].name);

        if (r != NULL) {
            r->stored = &c->states[i];
        }
    }
}

static cairn_status load_copy(cairn_process *p, cairn_region *r, const cut *c)
{
    const cairn_state *s = r->stored;
    bool fresh = c != p->checkpoint->kept; /* a spare's memory */
    cairn_status status = CAIRN_OK;

    if (s == NULL) {
        return misfit(p, r->state.name, "the snapshot has no state of that name");
    }
    if (r->state.kind == CAIRN_STATE_BYTES) {
        cairn_registers_clean();
        status = s->kind != CAIRN_STATE_BYTES ? CAIRN_E_MISMATCH
                                              : r->load(r->context, s->data, (size_t)s->bytes, p->self, p->count);
        return status == CAIRN_OK ? status
                                  : cairn_fail(&p->error, status, "state %s: the job cannot load what it saved: %s",
                                               s->name, cairn_status_text(status));
    }
    if (!cairn_same_layout(s, &r->state)) {
        return misfit(p, s->name, "has another kind, type or shape in the snapshot");
    }
    if (s->kind == CAIRN_STATE_CAPTURED) {
        cairn_captured_load(p, s->data, (size_t)s->bytes);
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
    cairn_status status = CAIRN_OK;

    match_states(p, c);
    for (cairn_region *r = p->checkpoint->regions; status == CAIRN_OK && r != NULL; r = r->next) {
        status = load_copy(p, r, c);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    cairn_set_clock(p, h->lamport, h->vector);
    cairn_channels_set_counts(p, h->sent, h->received);
    for (size_t i = 0; i < c->node_count; i++) {
        node *n = c->nodes[i];

        /* It was delivered before the rollback, or dropped in it: it is in no queue. */
        n->references++;
        cairn_channels_put_back(p, n);
    }
    *out = (cairn_restored){.restored = true, .number = h->number, .old_count = p->count, .messages = c->node_count};
    return CAIRN_OK;
}
