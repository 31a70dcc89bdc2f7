/* Keys of any_eager that are not valid: requests wait for them, and the write is repeated if its
 * writer does not end it. */
#include "extras/tables/replication/any_eager/any_eager.h"

enum {
    PATIENCE = 20, /* a request is refused after so many times options.again, */
    DOUBT = 4,     /* and a key that nobody waits for is asked about          */
    AT_ONCE = 256
};

static bool in_view(const tb_replica *r, uint32_t writer)
{
    for (uint32_t i = 0; i < r->view.count; i++) {
        if ((r->view.members[i].id & AE_ID) == (writer & AE_ID)) {
            return true;
        }
    }
    return false;
}

/* Nobody makes it valid: its writer is gone, or its VALIDATE was lost. */
static void replay(tb_replica *r, ae_cell *cell, uint64_t now)
{
    if (!cell->valid && cell->op == NULL) {
        (void)ae_begin_op(r, cell, cell->ts, NULL, now);
    }
}

void ae_repair(tb_replica *r, ae_cell *cell, uint64_t now)
{
    if (!in_view(r, cell->ts.replica) || cell->logged == 0) { /* 0: it is from before a restart */
        replay(r, cell, now);
    }
}

void ae_queue(tb_replica *r, ae_cell *cell, ae_wait *wait, uint64_t now)
{
    wait->next = NULL;
    *cell->last = wait;
    cell->last = &wait->next;
    if (!cell->listed) {
        cell->listed = true;
        cell->asked_at = now;
        cell->next_listed = r->listed;
        r->listed = cell;
    }
    ae_repair(r, cell, now);
}

static ae_wait *pop(ae_cell *cell)
{
    ae_wait *wait = cell->first;

    cell->first = wait->next;
    if (cell->first == NULL) {
        cell->last = &cell->first;
    }
    return wait;
}

void ae_wake(tb_replica *r, ae_cell *cell, uint64_t now)
{
    while (cell->valid && cell->first != NULL && !r->failed) {
        ae_run(r, pop(cell), now);
    }
}

void ae_look_at_waiting(tb_replica *r, uint64_t now)
{
    ae_cell **link = &r->listed;

    while (*link != NULL) {
        ae_cell *cell = *link;

        while (cell->first != NULL && now >= cell->first->since + PATIENCE * r->options.again) {
            ae_refuse(r, pop(cell), CAIRN_E_AGAIN, "a write of this key is under way, and does not end");
        }
        if (cell->first == NULL) {
            *link = cell->next_listed;
            cell->listed = false;
            continue;
        }
        if (now >= cell->asked_at + r->options.again) {
            cell->asked_at = now;
            replay(r, cell, now);
        }
        link = &cell->next_listed;
    }
}

/* A VALIDATE that was lost is missed by nobody but weak readers, who do not wait. So each key that was
 * written is looked at some time later. */
void ae_look_at_doubts(tb_replica *r, uint64_t now)
{
    uint32_t repeated = 0;

    while (now >= r->doubt_at && r->doubts != NULL && repeated < AT_ONCE) {
        ae_cell *cell = r->doubts;

        if (!cell->valid && now < cell->since + DOUBT * r->options.again) {
            r->doubt_at = cell->since + DOUBT * r->options.again;
            return;
        }
        r->doubts = cell->next_doubt;
        r->doubts_end = r->doubts == NULL ? &r->doubts : r->doubts_end;
        cell->next_doubt = NULL;
        cell->in_doubt = false;
        if (!cell->valid) {
            replay(r, cell, now);
            repeated++;
        }
    }
    r->doubt_at = r->doubts == NULL || now < r->doubt_at ? r->doubt_at : now + r->options.again;
}

void ae_refuse_waiting(tb_replica *r)
{
    while (r->listed != NULL) {
        ae_cell *cell = r->listed;

        while (cell->first != NULL) {
            ae_refuse(r, pop(cell), CAIRN_E_AGAIN, "this replica has no part in the table any more");
        }
        cell->listed = false;
        r->listed = cell->next_listed;
    }
}

void ae_drop_waiting(tb_replica *r)
{
    for (ae_cell *cell = r->listed; cell != NULL; cell = cell->next_listed) {
        while (cell->first != NULL) {
            free(pop(cell));
        }
    }
    r->listed = NULL;
}

void ae_forget(tb_replica *r, uint64_t tag)
{
    for (ae_cell *cell = r->listed; cell != NULL; cell = cell->next_listed) {
        for (ae_wait **link = &cell->first; *link != NULL; link = &(*link)->next) {
            ae_wait *wait = *link;

            if (wait->request.tag == tag) {
                *link = wait->next;
                cell->last = wait->next == NULL ? link : cell->last;
                free(wait);
                return;
            }
        }
    }
}
