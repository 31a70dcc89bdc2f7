/* Recording: the state of the job and of its in-channels, copied aside. */
#include "foundation/os/notify.h"
#include "rank/runtime/tracing.h"
#include "rank/snapshot/captured/parts.h"

#include "foundation/base/array.h"
#include "foundation/os/rank/buffered.h"
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/opens.h"

#include <dlfcn.h>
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

cairn_status cairn_cursor_read(cairn_cursor *cursor, void *data, size_t bytes)
{
    if (bytes > cursor->bytes) {
        cursor->bytes = 0;
        return CAIRN_E_MISMATCH;
    }
    if (bytes != 0) {
        memcpy(data, cursor->data, bytes);
        cursor->data = (const char *)cursor->data + bytes;
        cursor->bytes -= bytes;
    }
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

static bool locate_regions(cairn_process *p, cut *c)
{
    for (cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        if (cairn_region_locate(r, NULL) != CAIRN_OK) {
            cairn_notify(CAIRN_WARNING, "rank %u: snapshot %llu not recorded: %s", p->self,
                         (unsigned long long)c->head.number, p->error.text);
            c->refused = true;
            return false;
        }
    }
    return true;
}

/* Saves the states of callbacks. Those of arrays point to the program's memory. */
static bool list_states(cairn_process *p, cut *c)
{
    if (!locate_regions(p, c)) {
        return false;
    }
    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        cairn_state *s = &c->states[c->state_count];

        if (r->state.kind == CAIRN_STATE_CAPTURED) {
            continue;
        }
        *s = r->state;
        if (r->save != NULL) {
            const cairn_status status = cairn_region_save(r, s);

            if (status != CAIRN_OK) {
                cairn_notify(CAIRN_WARNING, "rank %u: snapshot %llu: state %s was not saved: %s", p->self,
                             (unsigned long long)c->head.number, s->name, cairn_status_text(status));
                c->refused = true;
                return false;
            }
            c->saved_bytes += (size_t)s->bytes;
        } else {
            s->data = r->data;
        }
        c->state_count++;
    }
    return true;
}

static bool record_states(cairn_process *p, cut *c)
{
    return list_states(p, c) && cairn_supply_copy(p, c, 0, NULL) == CAIRN_OK;
}

void cairn_record_head(cairn_process *p, cut *c, uint64_t attempt, uint64_t step)
{
    cairn_part_head *h = &c->head;

    memset(h, 0, sizeof *h);
    (void)snprintf(h->job, sizeof h->job, "%s", p->job);
    (void)snprintf(h->run, sizeof h->run, "%s", p->run);
    h->number = attempt;
    h->process = p->self;
    h->count = p->count;
    h->incarnation = p->incarnation;
    h->step = step;
    h->lamport = p->lamport;
    h->unwanted = &c->unwanted;
    h->rests_until = p->recover ? &p->checkpoint->rests_until : NULL;
    h->unfreed = &p->checkpoint->unfreed;
    if (!cairn_channels_get_counts(p, &c->channels) || (p->vector != NULL && !CAIRN_RESIZE(c->vector, p->count))) {
        c->dead = true;
        return;
    }
    h->channels = c->channels.items;
    h->channel_count = c->channels.count;
    if (p->vector != NULL) {
        memcpy(c->vector, p->vector, p->count * sizeof *c->vector);
        h->vector = c->vector;
    }
}

static void record_files(cairn_process *p, cut *c)
{
    if (!c->dead && p->checkpoint->files->record(p, &c->head, &c->states[c->state_count])) {
        c->state_count++;
    } else if (!c->dead) {
        c->dead = true;
        c->refused = true;
    }
}

/* The owner's hooks run even without a cut: it has to know of every attempt. */
static void record_with_captured(cairn_process *p, cut *c, uint64_t attempt)
{
    const cairn_status status = cairn_captured_begin(p, c, attempt);

    if (c != NULL) { /* only now is a companion's program stopped */
        cairn_note(p, TRACE_RECORD, 0, 0, attempt);
        c->head.lamport = cairn_proxy.is_on && cairn_is_traced(p) ? cairn_proxy.lamport : c->head.lamport;
    }
    if (c != NULL && status == CAIRN_OK && !list_states(p, c)) {
        c->dead = true;
    }
    cairn_captured_finish(p, c, attempt, status);
}

cut *cairn_record_aside(cairn_process *p, uint64_t step)
{
    cut *c = cairn_cut_new(p, p->checkpoint->index.count + (p->checkpoint->files != NULL));

    if (c != NULL) {
        cairn_record_head(p, c, 0, step);
        c->dead = c->dead || p->checkpoint->captured != NULL || !record_states(p, c);
    }
    return c;
}

static void call_if_loaded(const char *function, uint64_t attempt)
{
    void (*tell)(uint64_t) = NULL;

    *(void **)&tell = dlsym(RTLD_DEFAULT, function);
    if (tell != NULL) {
        tell(attempt);
    }
}

void cairn_tell_opens(cairn_process *p, uint64_t attempt)
{
    p->checkpoint->is_set_up = true;
    call_if_loaded(CAIRN_OPENS_CUT, attempt);
}

void cairn_tell_outputs(uint64_t attempt)
{
    call_if_loaded(CAIRN_OUTPUTS_PASS, attempt);
}

void cairn_record(cairn_process *p, uint64_t attempt, uint64_t step)
{
    checkpoint *own = p->checkpoint;
    double begin = cairn_monotonic();
    cut *c = cairn_cut_new(p, own->index.count + (own->files != NULL));

    own->cut = c;
    cairn_tell_outputs(attempt);
    if (own->is_set_up) {
        cairn_tell_opens(p, attempt);
    }
    if (c != NULL) {
        cairn_record_head(p, c, attempt, step);
    }
    if (own->captured != NULL) {
        record_with_captured(p, c, attempt);
    } else if (c != NULL) {
        cairn_note(p, TRACE_RECORD, 0, 0, attempt);
        c->dead = !record_states(p, c) || c->dead;
    }
    if (c == NULL) {
        return; /* said to the core when the part would be written */
    }
    cairn_regions_check(p, attempt);
    if (own->files != NULL) {
        record_files(p, c);
    } else {
        cairn_flush_buffered_output(); /* a restart does not write it again */
    }
    cairn_channels_visit(p, cairn_cut_add); /* the beginning of the state of every in-channel */
    c->recorded_at = begin;
    own->recorded_at = begin;
    c->blocked = cairn_monotonic() - begin;
    own->copying.seconds = c->blocked;
    own->stats.blocked = c->blocked;
    own->stats.blocked_total += c->blocked;
    cairn_levels_decide(p, attempt);
}
