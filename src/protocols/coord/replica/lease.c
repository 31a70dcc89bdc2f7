/* The leader's clock over leases and sessions. Only a leader ends one, by a command; a new leader
 * gives all of them their whole time again, since it does not know when they were last kept
 * alive. */
#include "protocols/coord/replica/core.h"

#include "foundation/base/array.h"

#define CHECK_EVERY UINT64_C(20000) /* microseconds */

static lease_clock *find(cairn_replica *r, uint64_t id)
{
    size_t low = 0;
    size_t high = r->lease.count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (r->lease.clocks[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < r->lease.count && r->lease.clocks[low].id == id ? &r->lease.clocks[low] : NULL;
}

static uint64_t deadline(const cairn_replica *r, double ttl)
{
    return r->now + (uint64_t)(ttl * 1e6);
}

/* Ids rise: each new lease comes after all others. */
static void add(void *context, const cairn_lease_view *lease)
{
    cairn_replica *r = context;

    if (!CAIRN_RESERVE(r->lease.clocks, r->lease.room, r->lease.count + 1)) {
        (void)replica_fail(r, CAIRN_E_NOMEM, "leases");
        return;
    }
    r->lease.clocks[r->lease.count++] = (lease_clock){.id = lease->id, .deadline = deadline(r, lease->ttl)};
}

void lease_elected(cairn_replica *r)
{
    r->lease.count = 0;
    cairn_state_leases(r->state, add, r);
}

/* A session and the leases that it has. */
bool lease_extend(cairn_replica *r, uint64_t id)
{
    const lease_clock *own = find(r, id);

    if (own == NULL || own->expiring) {
        return false;
    }
    for (size_t i = 0; i < r->lease.count; i++) {
        cairn_lease_view view;

        if (cairn_state_lease(r->state, r->lease.clocks[i].id, &view) && (view.id == id || view.session == id)) {
            r->lease.clocks[i].deadline = deadline(r, view.ttl);
        }
    }
    return true;
}

/* Called after every command, whoever leads; the list is only kept by a leader. */
void lease_note(cairn_replica *r, const cairn_question *command, const cairn_response *response)
{
    cairn_lease_view view;

    if (!mp_is_leader(r->core) || response->status != CAIRN_OK) {
        return;
    }
    if ((command->op == CAIRN_OP_OPEN || command->op == CAIRN_OP_GRANT) && find(r, response->number) == NULL &&
        cairn_state_lease(r->state, response->number, &view)) {
        if (r->lease.count > 0 && view.id < r->lease.clocks[r->lease.count - 1].id) {
            lease_elected(r);
        } else {
            add(r, &view);
        }
    }
}

void lease_tick(cairn_replica *r, void (*expire)(cairn_replica *r, uint64_t id))
{
    size_t kept = 0;

    if (!mp_is_leader(r->core) || r->now < r->lease.checked + CHECK_EVERY) {
        return;
    }
    r->lease.checked = r->now;
    for (size_t i = 0; i < r->lease.count; i++) {
        lease_clock l = r->lease.clocks[i];
        cairn_lease_view view;

        if (!cairn_state_lease(r->state, l.id, &view)) {
            continue; /* closed or expired */
        }
        if (r->now >= l.deadline && !l.expiring) {
            expire(r, l.id);
            l.expiring = true;
        }
        r->lease.clocks[kept++] = l;
    }
    r->lease.count = kept;
}
