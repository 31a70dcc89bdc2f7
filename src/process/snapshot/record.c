/* Recording: the state of the job and of its in-channels, copied aside. */
#include "process/runtime/tracing.h"
#include "process/snapshot/captured/parts.h"

#include "base/array.h"
#include "os/rank/buffered.h"
#include "os/time.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct cairn_sink {
    char *data;
    size_t bytes, capacity;
};

cairn_status cairn_sink_write(cairn_sink *sink, const void *data, size_t bytes)
{
    if (bytes > SIZE_MAX - sink->bytes || !CAIRN_RESERVE(sink->data, sink->capacity, sink->bytes + bytes)) {
        return CAIRN_E_NOMEM;
    }
    if (bytes != 0) {
        memcpy(sink->data + sink->bytes, data, bytes);
    }
    sink->bytes += bytes;
    cairn_registers_clean();
    return CAIRN_OK;
}

cairn_status cairn_region_save(const cairn_region *r, cairn_state *s)
{
    cairn_sink sink = {0};
    cairn_status status;

    cairn_registers_clean();
    status = r->save(r->context, &sink);
    if (status != CAIRN_OK) {
        free(sink.data);
        return status;
    }
    s->data = sink.data;
    s->bytes = sink.bytes;
    s->shape[0] = sink.bytes;
    return CAIRN_OK;
}

static bool record_states(cairn_process *p, cut *c)
{
    size_t needed = cairn_array_bytes(p);
    char *at;

    if (needed > c->arena_bytes) {
        cairn_arena_free(c->arena, c->arena_bytes);
        c->arena = cairn_arena_new(needed);
        c->arena_bytes = c->arena == NULL ? 0 : needed;
        if (c->arena == NULL) {
            return false;
        }
    }
    at = c->arena;
    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        cairn_state *s = &c->states[c->state_count];

        if (r->state.kind == CAIRN_STATE_CAPTURED) {
            continue;
        }
        *s = r->state;
        if (r->save != NULL) {
            const cairn_status status = cairn_region_save(r, s);

            if (status != CAIRN_OK) {
                fprintf(stderr, "cairn: process %u: snapshot %llu: state %s was not saved: %s\n", p->self,
                        (unsigned long long)c->head.number, s->name, cairn_status_text(status));
                c->refused = true;
                return false;
            }
        } else {
            if (s->bytes != 0) {
                memcpy(at, r->data, (size_t)s->bytes);
            }
            s->data = at;
            at += (s->bytes + 63) / 64 * 64;
        }
        c->state_count++;
    }
    return true;
}

void cairn_record_head(cairn_process *p, cut *c, uint64_t attempt, uint64_t step)
{
    cairn_part_head *h = &c->head;
    uint64_t *sent = c->counts;
    uint64_t *received = sent + (size_t)p->count * CAIRN_STREAMS;
    uint64_t *vector = received + (size_t)p->count * CAIRN_STREAMS;

    memset(h, 0, sizeof *h);
    (void)snprintf(h->job, sizeof h->job, "%s", p->job);
    (void)snprintf(h->run, sizeof h->run, "%s", p->run);
    h->number = attempt;
    h->process = p->self;
    h->count = p->count;
    h->incarnation = p->incarnation;
    h->step = step;
    h->lamport = p->lamport;
    cairn_channels_get_counts(p, sent, received);
    h->sent = sent;
    h->received = received;
    h->unwanted = &c->unwanted;
    h->rests_until = p->recover ? &p->checkpoint->rests_until : NULL;
    h->unfreed = &p->checkpoint->unfreed;
    if (p->vector != NULL) {
        memcpy(vector, p->vector, p->count * sizeof *vector);
        h->vector = vector;
    }
}

/* The owner's hooks run even without a cut: it has to know of every attempt. */
static void record_with_captured(cairn_process *p, cut *c, uint64_t attempt)
{
    const cairn_status status = cairn_captured_begin(p, c, attempt);

    if (c != NULL && status == CAIRN_OK && !record_states(p, c)) {
        c->dead = true;
    }
    cairn_captured_finish(p, c, attempt, status);
}

void cairn_record(cairn_process *p, uint64_t attempt, uint64_t step)
{
    checkpoint *own = p->checkpoint;
    double begin = cairn_monotonic();
    cut *c = cairn_cut_new(p, own->index.count);

    own->cut = c;
    if (c != NULL) {
        cairn_record_head(p, c, attempt, step);
        cairn_note(p, TRACE_RECORD, 0, 0, attempt);
    }
    if (own->captured != NULL) {
        record_with_captured(p, c, attempt);
    } else if (c != NULL && !record_states(p, c)) {
        c->dead = true;
    }
    if (c == NULL) {
        return; /* said to the core when the part would be written */
    }
    cairn_regions_check(p, attempt);
    cairn_flush_buffered_output();          /* a restart does not write it again */
    cairn_channels_visit(p, cairn_cut_add); /* the beginning of the state of every in-channel */
    c->recorded_at = begin;
    own->recorded_at = begin;
    c->blocked = cairn_monotonic() - begin;
    own->stats.blocked = c->blocked;
    own->stats.blocked_total += c->blocked;
    cairn_levels_decide(p, attempt);
}
