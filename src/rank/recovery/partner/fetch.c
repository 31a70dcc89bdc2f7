/* A recovery: this process's part of a snapshot comes from the memory of others, and becomes a cut
 * like theirs. So the job can go back to it again, and it can be copied again. */
#include "rank/recovery/partner/parts.h"

#include "foundation/base/text.h"
#include "foundation/os/notify.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A state that is no array has memory of its own. */
static bool copy_states(cut *k, const cairn_opened_parcel *o)
{
    for (size_t i = 0; i < o->state_count; i++) {
        cairn_state *s = &k->states[i];

        *s = o->states[i];
        if (s->kind == CAIRN_STATE_BYTES) {
            char *own = malloc((size_t)s->bytes + 1);

            if (own == NULL) {
                return false;
            }
            if (s->bytes != 0) {
                memcpy(own, s->data, (size_t)s->bytes);
            }
            s->data = own;
        }
        k->state_count++;
    }
    return true;
}

static bool copy_messages(cairn_process *p, cut *k, const cairn_opened_parcel *o)
{
    for (size_t i = 0; i < o->message_count; i++) {
        const cairn_in_flight *m = &o->messages[i];
        node *n = cairn_node_in_flight(p, m);

        if (n == NULL) {
            return false;
        }
        k->nodes[k->node_count++] = n;
    }
    return true;
}

/* The arrays stay in the parcel. The cut takes over the counts and the vector clock. */
static cut *cut_of(cairn_process *p, cairn_opened_parcel *o)
{
    cut *k = calloc(1, sizeof *k);

    if (k == NULL) {
        return NULL;
    }
    k->states = calloc(o->state_count + 1, sizeof *k->states);
    k->nodes = calloc(o->message_count + 1, sizeof(node *));
    k->node_capacity = o->message_count + 1;
    if (k->states == NULL || k->nodes == NULL || !copy_states(k, o) || !copy_messages(p, k, o)) {
        cairn_cut_discard(p, k);
        return NULL;
    }
    k->head = o->head;
    k->channels = (cairn_channel_list){o->channels, o->head.channel_count, o->head.channel_count};
    k->vector = o->vector;
    o->channels = NULL;
    o->vector = NULL;
    (void)snprintf(k->head.job, sizeof k->head.job, "%s", p->job);
    (void)snprintf(k->head.run, sizeof k->head.run, "%s", p->run);
    return k;
}

/* What came is the part of this process in this snapshot. */
static cut *open_part(cairn_process *p, uint64_t number, cairn_status *status)
{
    copies *c = p->copies;
    uint64_t total = rebuild_offered(c, c->fetched_from);
    pc_event gone = {.kind = PC_GONE, .number = number};
    cairn_opened_parcel o;
    cut *k = NULL;

    *status = CAIRN_E_NOT_FOUND;
    if (!rebuild_is_whole(c, total)) {
        cairn_notify(CAIRN_NOTE, "rank %u: the XOR parity of its part of snapshot %llu in memory is damaged", p->self,
                     (unsigned long long)number);
        (void)copies_step(p, &gone);
        return NULL;
    }
    if (cairn_parcel_open(&o, c->rebuilt.data, total, &p->error) != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "rank %u: %s", p->self, p->error.text);
        return NULL;
    }
    if (o.head.number != number || o.head.process != p->self || o.head.count != p->count) {
        cairn_notify(CAIRN_NOTE, "rank %u: the copy at rank %u is the part of rank %u in snapshot %llu", p->self,
                     c->fetched_from, o.head.process, (unsigned long long)o.head.number);
    } else {
        k = cut_of(p, &o);
        *status = k != NULL ? CAIRN_OK : cairn_fail(&p->error, CAIRN_E_NOMEM, "a part from memory");
    }
    cairn_parcel_close(&o);
    return k;
}

static cairn_status adopt(cairn_process *p, uint64_t number, const cut **out)
{
    copies *c = p->copies;
    cairn_status status;
    cut *k = open_part(p, number, &status);

    if (k == NULL) {
        return status;
    }
    k->arena = c->rebuilt;
    c->rebuilt = (cairn_arena){0};
    cairn_cut_keep(p, k);
    (void)own_keep(c, k);
    cairn_copies_from(p, number, c->group_size != 0 ? CAIRN_FROM_GROUP : CAIRN_FROM_MEMORY + c->fetched_from);
    *out = k;
    return CAIRN_OK;
}

static void report_unfitted(const cairn_process *p, uint64_t number)
{
    char size[CAIRN_SIZE_TEXT_BYTES];

    if (p->copies->unfitted != 0) {
        cairn_notify(CAIRN_NOTE, "rank %u: not enough memory to fetch the copy of its part of snapshot %llu (%s)",
                     p->self, (unsigned long long)number, cairn_format_bytes(size, p->copies->unfitted));
    }
}

cairn_status cairn_copies_fetch(cairn_process *p, uint64_t number, const cut **out)
{
    copies *c = p->copies;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    /* A survivor that has no cut of its own lacked the memory for one. Under --transparent that
     * memory would look free now, since the programs are gone. */
    if (c == NULL || c->has_run) {
        return CAIRN_E_NOT_FOUND;
    }
    c->unfitted = 0;
    c->has_fetched = false;
    c->unavailable = false;
    rebuild_drop(c);
    c->offer_count = 0;
    c->fetching = true;
    place_want(p, number);
    while (!c->has_fetched && !c->unavailable && status == CAIRN_OK) {
        status = cairn_pause(p, &w);
    }
    if (c->has_fetched && status == CAIRN_OK) {
        status = adopt(p, number, out);
    } else if (status == CAIRN_E_TIMEOUT) {
        status = cairn_fail(&p->error, status, "cairn_recover: no copy of this rank's part was located within %.3g s",
                            p->deadline);
    } else if (status == CAIRN_OK) {
        report_unfitted(p, number);
        status = CAIRN_E_NOT_FOUND;
    }
    c->fetching = false;
    rebuild_drop(c);
    return status;
}
