/* The epochs of a table with a lazy primary copy: which records are whose, and up to where two replicas
 * have the same ones. */
#include "extras/tables/replication/primary_lazy/parts.h"

#include "foundation/base/array.h"

bool pl_begin_epoch(pl_order *o, uint64_t epoch, uint64_t number)
{
    if (!CAIRN_RESERVE(o->epochs, o->epoch_room, o->epoch_count + 1)) {
        return false;
    }
    o->epochs[o->epoch_count++] = (pl_epoch){epoch, number};
    return true;
}

uint64_t pl_epoch_of(const pl_order *o, uint64_t number)
{
    uint32_t i = o->epoch_count;

    while (i > 0 && o->epochs[i - 1].number > number) {
        i--;
    }
    return i == 0 ? 0 : o->epochs[i - 1].epoch;
}

/* Records of one epoch come from one primary, which had all before them. So both orders agree up to
 * the end of the newest epoch that both have, in that which has less of it. `theirs` are a primary's;
 * all of the last one of them is in its order, since it ships nothing that it may lose. */
uint64_t pl_common(const pl_order *o, const pl_epoch *theirs, uint32_t count)
{
    uint32_t i = o->epoch_count;
    uint32_t j = count;

    while (i > 0 && j > 0) {
        if (o->epochs[i - 1].epoch == theirs[j - 1].epoch) {
            uint64_t end = i == o->epoch_count ? o->last : o->epochs[i].number - 1;

            return j == count || end < theirs[j].number ? end : theirs[j].number - 1;
        }
        if (o->epochs[i - 1].epoch > theirs[j - 1].epoch) {
            i--;
        } else {
            j--;
        }
    }
    return 0;
}

const pl_epoch *pl_epochs(const tb_replica *r, uint32_t *count)
{
    *count = r->order.epoch_count;
    return r->order.epochs;
}
