/* Copies of parts in the memory of partners, or parities in that of a group: begin, end, and what
 * the runtime tells of snapshots and views. parts.h says what the other files do. */
#include "rank/recovery/partner/partner.h"

#include "foundation/rundir/config.h"
#include "rank/recovery/partner/parts.h"
#include "rank/recovery/recover_parts.h"
#include "rank/runtime/allowance.h"

#include <stdlib.h>
#include <string.h>

_Static_assert(CAIRN_COPIES_GROUP_MAX == PC_GROUP_MAX, "what may be asked for is what there is room for");

static void give_up_held(cairn_process *p)
{
    held_free(p->copies);
    copies_report_short(p);
}

static void heed_supply(cairn_process *p)
{
    const cairn_memory_supply supply = cairn_allowance_supply();

    if (supply == CAIRN_MEMORY_SHORT) {
        give_up_held(p);
    } else if (supply == CAIRN_MEMORY_SUFFICIENT) {
        held_collect(p->copies, true);
        held_offer(p->copies);
    }
}

void cairn_copies_drive(cairn_process *p)
{
    copies *c = p->copies;

    if (c->in != NULL) {
        transfer_take_arrived(p);
    }
    if (c->out != NULL) {
        transfer_reap_sent(p);
    }
    if (p->self >= p->count) {
        return;
    }
    if (!c->placed && rc_running(&p->recovery->core)) {
        c->has_run = true;
        place_copies(p);
    }
    if (c->held != NULL && rc_running(&p->recovery->core)) { /* in a recovery a copy may be promised */
        heed_supply(p);
    }
    if (pc_has_next(c->core)) {
        transfer_send(p);
    }
    cairn_driver_hurry(p, c->in != NULL || c->out != NULL || pc_has_next(c->core));
}

bool cairn_copies_taken(cairn_process *p, const cut *k)
{
    pc_event event = {.kind = PC_TAKEN};
    const own_part *o;

    if (p->copies == NULL) {
        return false;
    }
    if (k == NULL) {
        copies_report_short(p);
        return false;
    }
    o = own_keep(p->copies, k);
    if (o == NULL) {
        return false;
    }
    event.number = o->number;
    event.pieces = pieces_of(o->parcel.bytes);
    (void)copies_step(p, &event);
    return true;
}

void cairn_copies_gone(cairn_process *p, const cut *k)
{
    copies *c = p->copies;

    for (size_t i = 0; c != NULL && i < OWN_PARTS; i++) {
        own_part *o = &c->own[i];

        if (o->number != 0 && o->cut == k) {
            pc_event event = {.kind = PC_GONE, .number = o->number};

            (void)copies_step(p, &event);
            own_drop(o);
        }
    }
}

void cairn_copies_committed(cairn_process *p, uint64_t number)
{
    pc_event event = {.kind = PC_COMMITTED, .number = number};

    if (p->copies != NULL) {
        (void)copies_step(p, &event);
    }
}

void cairn_copies_viewed(cairn_process *p)
{
    copies *c = p->copies;
    const rc_view *view;
    pc_event event = {.kind = PC_VIEWED};

    if (c == NULL) {
        return;
    }
    view = rc_current(&p->recovery->core);
    c->placed = false;
    c->has_fetched = false;
    c->unavailable = false;
    c->source = CAIRN_FROM_OWN;
    cairn_beat_set_held(p, 0);
    event.view = view->number;
    event.number = view->snapshot;
    event.peer = p->self < p->count ? p->self : PC_NONE;
    (void)copies_step(p, &event);
    if (!held_pin(c)) {
        give_up_held(p);
    }
    place_in_group(p);
}

/* ---------------------------------------------------------------- begin and end */

static copies *new_copies(const cairn_process *p, uint32_t group_size)
{
    copies *c = calloc(1, sizeof *c);
    void *memory = malloc(pc_bytes(NULL, NULL));

    if (c == NULL || memory == NULL) {
        free(c);
        free(memory);
        return NULL;
    }
    c->core = pc_init(memory, p->count, p->self < p->count ? p->self : PC_NONE);
    c->in_end = &c->in;
    c->group_size = group_size;
    return c;
}

cairn_status cairn_copies_start(cairn_process *p)
{
    const char *text = cairn_config_text(CONFIG_COPIES);
    uint32_t size;

    if (text == NULL || strcmp(text, "none") == 0) {
        return CAIRN_OK;
    }
    if (!cairn_copies_kind(text, &size)) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: partner, xor, xor=PROCESSES (2 to %d) or none, not %s",
                          cairn_config_name(CONFIG_COPIES), PC_GROUP_MAX, text);
    }
    if (p->count == 1) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: one rank has no partner", cairn_config_name(CONFIG_COPIES));
    }
    p->copies = new_copies(p, size);
    if (p->copies == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "copies in memory");
    }
    place_in_group(p);
    return p->fatal;
}

void cairn_copies_free(cairn_process *p)
{
    copies *c = p->copies;

    if (c == NULL) {
        return;
    }
    for (size_t i = 0; i < OWN_PARTS; i++) {
        cairn_parcel_free(&c->own[i].parcel);
    }
    held_free(c);
    transfer_free(c);
    rebuild_drop(c);
    free(c->core);
    free(c->offers);
    free(c);
    p->copies = NULL;
}
