/* How this process stands in a deadlock. `cairn run` asks for it before it ends the job
 * (rundir/requests/run_request.h), and hears of it by what this process has written of its wait
 * (rundir/blocked.h).
 *
 * The process waits in the middle of a step. So its state is to be looked into, and not to go on
 * from; and what holds at safe points only may not be relied on here:
 *
 *   - Protected memory may be gone, and cairn_region_move about to be called. So the kernel copies
 *     it, which fails where there is none.
 *   - A structure may be half changed. So `save` is called only if the process waits at a safe
 *     point, and so is `locate`. Else such a state is left out, by name. So are all arrays of a
 *     job that has no memory for a copy. */
#include "rank/runtime/standstill.h"
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/os/file.h"
#include "foundation/os/host/peek.h"
#include "foundation/rundir/paths.h"

#include <stdlib.h>
#include <string.h>

/* For the writer. */
typedef struct state_task {
    cairn_task base; /* first */
    cut *cut;
    uint64_t serial;
    char waits[CAIRN_WAITS_BYTES], left_out[CAIRN_LEFT_OUT_BYTES];
} state_task;

static size_t count_regions(const cairn_process *p)
{
    size_t count = 0;

    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        count += !cairn_is_layer_state(p, r->state.name);
    }
    return count;
}

/* ---------------------------------------------------------------- recording */

static void leave_out(state_task *t, const char *name)
{
    size_t used = strlen(t->left_out);

    if (used + CAIRN_NAME_MAX + 8 < sizeof t->left_out) {
        (void)snprintf(t->left_out + used, sizeof t->left_out - used, "%s%s", used == 0 ? "" : ", ", name);
    } else if (t->left_out[used - 1] != '.') {
        (void)snprintf(t->left_out + used, sizeof t->left_out - used, ", ...");
    }
}

static void record_states(cairn_process *p, state_task *t, bool safe)
{
    cut *c = t->cut;
    int memory = cairn_peek_open_own();
    bool is_located = safe;
    char *at;

    for (cairn_region *r = p->checkpoint->regions; r != NULL && is_located; r = r->next) {
        is_located = cairn_region_locate(r, NULL) == CAIRN_OK;
    }
    const size_t bytes = cairn_array_bytes(p);
    const bool has_copy = !p->checkpoint->copying.is_off && cairn_supply_provide(p, c, 0, bytes) == bytes;

    at = c->arena.data;
    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        cairn_state *s = &c->states[c->state_count];
        bool there;

        if (cairn_is_layer_state(p, r->state.name)) {
            continue;
        }
        *s = r->state;
        if (r->save != NULL) {
            there = safe && cairn_region_save(r, s) == CAIRN_OK;
        } else if (s->kind == CAIRN_STATE_CAPTURED || !has_copy || (r->locate != NULL && !is_located)) {
            there = false;
        } else {
            there =
                s->bytes == 0 || cairn_pread_all(memory, at, (size_t)s->bytes, (uintptr_t)r->data) == (ssize_t)s->bytes;
            s->data = at;
            at += (s->bytes + 63) / 64 * 64;
        }
        if (there) {
            c->state_count++;
        } else {
            leave_out(t, r->state.name);
        }
    }
    cairn_close(&memory);
}

/* Only what is whole and stays as it is: the receive that waits may go on. */
static void add_message(cairn_process *p, node *n)
{
    cut *c = p->checkpoint->deadlocked.cut;

    if (n->transfer == NULL && !n->direct) {
        c->dead = !cairn_cut_take(c, n) || c->dead;
    }
}

/* ---------------------------------------------------------------- writing */

static void write_state(cairn_process *p, cairn_task *base)
{
    state_task *t = (state_task *)base;
    const cut *c = t->cut;
    cairn_in_flight *messages = cairn_cut_messages(c);
    char path[CAIRN_PATH_BYTES];
    cairn_part_seal seal;

    cairn_end_if_superseded(p);
    (void)cairn_rundir_path(path, p->dir, RUNDIR_DEADLOCK, NULL);
    base->status = messages == NULL ? CAIRN_E_NOMEM
                                    : cairn_part_write(path, &c->head, c->states, c->state_count, messages,
                                                       c->node_count, &seal, &base->error);
    free(messages);
}

static void state_written(cairn_process *p, cairn_task *base)
{
    const state_task *t = (const state_task *)base;

    cairn_standstill_state(p, t->serial, base->status == CAIRN_OK ? BLOCKED_STATE_WRITTEN : BLOCKED_STATE_FAILED,
                           base->status);
    cairn_cut_discard(p, t->cut);
}

/* false: no memory. */
static bool begin(cairn_process *p, const cairn_blocked *wait)
{
    deadlocked *own = &p->checkpoint->deadlocked;
    state_task *t = calloc(1, sizeof *t);
    cut *c = t == NULL ? NULL : cairn_cut_new(p, count_regions(p));

    if (c == NULL) {
        free(t);
        return false;
    }
    t->base = (cairn_task){.work = write_state, .done = state_written};
    t->cut = c;
    t->serial = wait->serial;
    (void)cairn_blocked_text(wait, t->waits, sizeof t->waits);
    cairn_record_head(p, c, 0, p->step);
    c->head.waits = t->waits;
    c->head.left_out = t->left_out;
    own->cut = c;
    record_states(p, t, wait->safe != 0);
    cairn_channels_visit(p, add_message);
    own->cut = NULL;
    if (c->dead) {
        cairn_cut_discard(p, c);
        free(t);
        return false;
    }
    cairn_writer_post(&p->writer, &t->base);
    return true;
}

void cairn_deadlocked_drive(cairn_process *p)
{
    deadlocked *own = &p->checkpoint->deadlocked;
    const cairn_blocked *wait = cairn_standstill_wait(p);
    uint64_t serial;

    if (wait == NULL || wait->serial == own->serial || !cairn_beat_request()->states ||
        (wait->by != BLOCKED_BY_MPI && !cairn_is_waiting(p))) {
        return;
    }
    serial = own->serial = wait->serial;
    if (count_regions(p) == 0) {
        cairn_standstill_state(p, serial, BLOCKED_STATE_NONE, CAIRN_OK);
        return;
    }
    cairn_standstill_state(p, serial, BLOCKED_STATE_BEGUN, CAIRN_OK);
    if (!begin(p, wait)) {
        cairn_standstill_state(p, serial, BLOCKED_STATE_FAILED, CAIRN_E_NOMEM);
    }
}
