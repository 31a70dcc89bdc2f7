/* All ranks of a new launch load the snapshot that they have chosen. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/os/notify.h"

#include <inttypes.h>

/* What the job has sent before cairn_restore it has sent in the first launch, too. The snapshot has
 * what was left of that. So these messages are awaited and dropped, or they would come twice. */
static cairn_status drop_messages_of_start(cairn_process *p)
{
    static const char what[] = "the messages that were sent before cairn_restore";
    const double end = cairn_attended() + p->deadline;
    uint64_t on_their_way = 1;
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && on_their_way != 0) {
        cairn_drive(p);
        on_their_way = cairn_channels_balance(p);
        status = cairn_link_sum(p->link, &on_their_way, p->deadline, what, &p->error);
        if (status == CAIRN_OK && on_their_way != 0 && cairn_attended() > end) {
            status = cairn_fail(&p->error, CAIRN_E_TIMEOUT, "waited %.3g s for %s", p->deadline, what);
        }
    }
    if (status == CAIRN_OK) {
        cairn_channels_drop_arrived(p);
    }
    return status;
}

/* Collective. The ranks that are behind must complete a collective as the others have begun it. */
static cairn_status choose_collectives(cairn_process *p, cairn_part *part)
{
    uint64_t is_direct = 0;

    for (size_t i = 0; i < cairn_part_message_count(part) && is_direct == 0; i++) {
        const cairn_in_flight *m = cairn_part_message(part, i);

        is_direct = cairn_collective_is_direct(m->stream, m->tag);
    }
    const cairn_status status = cairn_link_max(p->link, &is_direct, p->deadline, "loading a snapshot", &p->error);

    if (status == CAIRN_OK && is_direct != 0) {
        cairn_collectives_keep_direct(p);
    }
    return status;
}

/* Collective. Returns this rank's error, or else that of the lowest rank that has one. That rank
 * reports its cause before any rank returns, since whichever returns first may end the job. */
static cairn_status agree(cairn_process *p, uint64_t number, cairn_status own)
{
    static const char what[] = "loading a snapshot";
    uint64_t lowest = own != CAIRN_OK ? UINT32_MAX - p->self : 0; /* inverted, for the maximum */
    cairn_status status = cairn_link_max(p->link, &lowest, p->deadline, what, &p->error);

    if (status != CAIRN_OK || lowest == 0) {
        return status;
    }
    const uint32_t failed = UINT32_MAX - (uint32_t)lowest;
    uint64_t cause = p->self == failed ? (uint64_t)own : 0;

    if (p->self == failed && p->count > 1) {
        cairn_notify(CAIRN_ERROR, "rank %" PRIu32 " cannot load snapshot %" PRIu64 ": %s", failed, number,
                     p->error.status == own ? p->error.text : cairn_status_text(own));
    }
    status = cairn_link_max(p->link, &cause, p->deadline, what, &p->error);
    if (status != CAIRN_OK || own != CAIRN_OK) {
        return status != CAIRN_OK ? status : own;
    }
    return cairn_fail(&p->error, (cairn_status)cause,
                      "snapshot %" PRIu64 " cannot be loaded: another rank has reported why", number);
}

/* Collective. An owner that has kept an empty or old slab would give up the rest unnoticed. */
static cairn_status check_tracked_slabs(cairn_process *p, const opened *o)
{
    const char *name = NULL;
    uint64_t chosen = 0;
    uint64_t stored = 0;

    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        if (r->locate != NULL && r->state.kind == CAIRN_STATE_SLAB &&
            cairn_part_find(o->parts[0].part, r->state.name) != NULL) {
            uint64_t bytes = cairn_type_bytes(r->state.type);

            for (uint32_t i = 0; i < r->state.rank; i++) {
                bytes *= r->state.global_shape[i];
            }
            name = name != NULL ? name : r->state.name;
            stored += bytes;
            chosen += r->state.bytes;
        }
    }
    const cairn_status status = cairn_link_sum(p->link, &chosen, p->deadline, "loading a snapshot", &p->error);

    if (status != CAIRN_OK || chosen >= stored) {
        return status;
    }
    return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                      "the tracked slabs, such as %s, cover only %" PRIu64 " of %" PRIu64 " stored bytes: on another "
                      "number of ranks `locate` must choose each slab's offset and shape",
                      name, chosen, stored);
}

/* Collective. Opens the parts that have the slabs which the program wants now. */
static cairn_status open_again(cairn_process *p, opened *o)
{
    const uint64_t number = o->summary.number;
    cairn_status own = CAIRN_OK;

    cairn_snapshot_close(o);
    const cairn_status status = cairn_snapshot_open_together(p, number, true, o, &own);

    return status == CAIRN_OK ? agree(p, number, own) : status;
}

cairn_status cairn_snapshot_load_together(cairn_process *p, opened *o, cairn_restored *out)
{
    const uint64_t number = o->summary.number;
    const bool is_same = o->summary.count == p->count;
    const cairn_part *first = o->parts[0].part;
    cairn_status own =
        cairn_fit_prepare(p, cairn_part_state(first, 0), cairn_part_state_count(first), o->summary.count, false);
    cairn_status status = CAIRN_OK;

    if (o->is_provisional) {
        own = own == CAIRN_OK ? cairn_fit_slabs(p, first) : own;
        status = agree(p, number, own);
        status = status == CAIRN_OK ? agree(p, number, check_tracked_slabs(p, o)) : status;
        status = status == CAIRN_OK ? open_again(p, o) : status;
    }
    if (status == CAIRN_OK && (is_same || p->layer != NULL)) {
        status = drop_messages_of_start(p);
    }
    if (status == CAIRN_OK) {
        status = agree(p, number, own == CAIRN_OK ? cairn_snapshot_apply(p, o, out) : own);
    }
    return status == CAIRN_OK && is_same ? choose_collectives(p, o->parts[0].part) : status;
}
