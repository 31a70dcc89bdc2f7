/* Tentative cuts: at which safe points they are made, and the state of their channels
 * (tentative.h). */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "rank/runtime/messages/flow.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NEAR_STRIDES 3    /* the end is near within so many increases of the progress, */
#define NEAR_SHARE   100  /* or within this part of the total */
#define FAR_SHARE    4.0  /* the coordinator vouches for this part of the steps that it expects */
#define HOLD_SECONDS 2.0  /* a wait for held messages may last this long, or two steps */
#define TIMEOUTS_MAX 3    /* after so many, the job does need such messages */
#define COSTLY_SHARE 0.05 /* of the time; the user is told how to avoid more */
#define COSTLY_AFTER 10.0 /* seconds */

cairn_status cairn_tentative_start(cairn_process *p, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    double is_wanted = 0.0;
    double from = -1.0;

    if (cairn_config_read(CONFIG_FINAL_SNAPSHOT, &is_wanted, error) != CAIRN_OK ||
        cairn_config_read(CONFIG_FINAL_FROM, &from, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    if (is_wanted <= 0.0) {
        return CAIRN_OK;
    }
    if (p->dir[0] == '\0') {
        return cairn_fail(error, CAIRN_E_INVALID, "%s needs %s", cairn_config_name(CONFIG_FINAL_SNAPSHOT),
                          cairn_config_name(CONFIG_DIR));
    }
    if (p->checkpoint->copying.is_off) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s does not work with %s, which keeps a copy of the last safe point",
                          cairn_config_name(CONFIG_NO_COPY), cairn_config_name(CONFIG_FINAL_SNAPSHOT));
    }
    tentative *own = calloc(1, sizeof *own);

    if (own == NULL || (own->peers = calloc(p->count, sizeof *own->peers)) == NULL) {
        free(own);
        return cairn_fail(error, CAIRN_E_NOMEM, "the final snapshot");
    }
    own->from = from < 0.0 ? CAIRN_NO_STEP : (uint64_t)from;
    p->checkpoint->tentative = own;
    if (p->self == COORDINATOR && cairn_rundir_path(path, p->dir, RUNDIR_FINAL, NULL) == CAIRN_OK) {
        (void)unlink(path); /* of an earlier launch */
    }
    return CAIRN_OK;
}

bool cairn_tentative_is_active(const cairn_process *p)
{
    const tentative *own = p->checkpoint->tentative;

    return own != NULL && (own->id != 0 || own->newest_mark > own->passed);
}

static void update_runtime(cairn_process *p)
{
    cairn_set_active(p, !cl_idle(p->checkpoint->core) || cairn_tentative_is_active(p));
    cairn_set_reports_sends(p, p->checkpoint->tentative->id != 0);
}

static void forget_cut(cairn_process *p, tentative *own)
{
    if (own->cut != NULL) {
        cairn_cut_recycle(p, own->cut);
    }
    own->cut = NULL;
    own->id = 0;
}

void cairn_tentative_reset(cairn_process *p)
{
    tentative *own = p->checkpoint->tentative;

    if (own != NULL) {
        forget_cut(p, own);
        memset(own->peers, 0, p->count * sizeof *own->peers);
        *own = (tentative){.peers = own->peers, .from = own->from, .has_warned = own->has_warned};
        update_runtime(p);
    }
}

void cairn_tentative_free(cairn_process *p)
{
    tentative *own = p->checkpoint->tentative;

    if (own != NULL) {
        forget_cut(p, own);
        free(own->peers);
        free(own);
        p->checkpoint->tentative = NULL;
    }
}

/* ---------------------------------------------------------------- channels */

void cairn_tentative_sends(cairn_process *p, uint32_t to)
{
    const tentative *own = p->checkpoint->tentative;

    if (own != NULL && own->id != 0 && own->peers[to].sent != own->id) {
        const uint64_t lamport = p->lamport;

        own->peers[to].sent = own->id;
        cairn_send_control_bytes(p, to, CONTROL_TENTATIVE, own->id, &lamport, sizeof lamport);
    }
}

void cairn_tentative_stands(cairn_process *p, uint64_t step)
{
    const uint64_t id = step == CAIRN_NO_STEP ? p->checkpoint->tentative->passed + 1 : step + 1;

    for (uint32_t to = 0; to < p->count; to++) {
        if (to != p->self) {
            cairn_send_control(p, to, CONTROL_TENTATIVE, id);
        }
    }
}

/* A wait for any rank is most likely for one that is late, so it gets half of its time. */
void cairn_tentative_waits(cairn_process *p, uint32_t from, double since)
{
    const tentative *own = p->checkpoint->tentative;

    if (own == NULL || p->checkpoint->files == NULL || since <= 0.0) {
        return;
    }
    const double limit = cairn_config_number(CONFIG_WAIT_TIMEOUT, CAIRN_WAIT_TIMEOUT_DEFAULT) / 2;
    const bool is_hopeless = from != CAIRN_ANY ? own->peers[from].stands > own->passed
                                               : own->newest_mark > own->passed && cairn_monotonic() - since > limit;

    if (is_hopeless) {
        p->checkpoint->files->leave_steps(p);
    }
}

/* Ranks return from cairn_serve at no common step, so those marks hold nothing. */
bool cairn_tentative_is_ahead(const cairn_process *p, uint32_t from)
{
    const tentative *own = p->checkpoint->tentative;
    const tentative_peer *peer = own != NULL ? &own->peers[from] : NULL;

    return peer != NULL && peer->received > own->passed && peer->received > own->released &&
           peer->received < TENTATIVE_SERVED && !peer->is_superseded;
}

bool cairn_tentative_holds(cairn_process *p, const node *n)
{
    return cairn_tentative_is_ahead(p, n->from) && n->lamport > p->checkpoint->tentative->peers[n->from].lamport;
}

/* If an attempt holds a channel, all its held messages are behind the marker. */
static bool stays_held(cairn_process *p, const node *n)
{
    return cl_holds(p->checkpoint->core, cairn_channel_snapshot(p, n->from)) || cairn_tentative_holds(p, n);
}

bool cairn_tentative_is_recording(const cairn_process *p, uint32_t from)
{
    const tentative *own = p->checkpoint->tentative;

    return own != NULL && own->cut != NULL && own->peers[from].received != own->id;
}

void cairn_tentative_add(cairn_process *p, node *n)
{
    cut *c = p->checkpoint->tentative->cut;

    c->dead = c->dead || !cairn_cut_take(c, n);
}

void cairn_tentative_told(cairn_process *p, const cairn_frame *frame)
{
    tentative *own = p->checkpoint->tentative;
    const cairn_envelope *e = frame->envelope;

    if (own == NULL || frame->from >= p->count) {
        return;
    }
    tentative_peer *peer = &own->peers[frame->from];

    if (e->tag == CONTROL_FAR_FROM_END) {
        own->estimate.far_until = e->sequence;
    } else if (e->bytes == 0) {
        peer->stands = e->sequence;
        own->newest_mark = peer->stands > own->newest_mark ? peer->stands : own->newest_mark;
        update_runtime(p);
    } else if (e->bytes == sizeof peer->lamport) {
        memcpy(&peer->lamport, frame->payload, sizeof peer->lamport);
        peer->received = e->sequence;
        peer->is_superseded = false;
        if (peer->received < TENTATIVE_SERVED && peer->received > own->newest_mark) {
            own->newest_mark = peer->received;
        }
        cairn_channels_release_held(p, frame->from, stays_held);
        update_runtime(p);
    }
}

void cairn_tentative_superseded(cairn_process *p, uint32_t from)
{
    if (cairn_tentative_is_ahead(p, from)) {
        p->checkpoint->tentative->peers[from].is_superseded = true;
        cairn_channels_release_held(p, from, stays_held);
    }
}

void cairn_tentative_stop_holding(cairn_process *p)
{
    if (p->checkpoint->tentative != NULL) {
        p->checkpoint->tentative->released = UINT64_MAX;
        cairn_channels_release_held(p, CAIRN_ANY, stays_held);
    }
}

void cairn_tentative_blocks(cairn_process *p)
{
    tentative *own = p->checkpoint->tentative;

    if (own != NULL && own->blocked_since <= 0.0 && own->newest_mark > own->passed &&
        own->newest_mark > own->released) {
        own->blocked_since = cairn_monotonic();
    }
}

/* An attempt gives way at once, since it can be repeated. The last safe point does not come again,
 * and a wait for any rank is most likely for one that is late. */
void cairn_tentative_drive(cairn_process *p, double now)
{
    tentative *own = p->checkpoint->tentative;

    if (own == NULL || own->blocked_since <= 0.0 || now - own->blocked_since < HOLD_SECONDS ||
        now - own->blocked_since < 2 * own->longest_step) {
        return;
    }
    own->blocked_since = 0.0;
    own->released = ++own->timeouts < TIMEOUTS_MAX ? own->newest_mark : UINT64_MAX;
    cairn_channels_release_held(p, CAIRN_ANY, stays_held);
}

/* ---------------------------------------------------------------- safe points */

/* Often only the coordinator reports progress. Each of its estimates covers a fixed share of the
 * remaining steps, so their number is logarithmic. */
static void spread_estimate(cairn_process *p, end_estimate *e, uint64_t step, uint64_t left)
{
    if (p->self != COORDINATOR || step < e->next_told || e->done <= e->first_done) {
        return;
    }
    const double steps = (double)left / (double)(e->done - e->first_done) * (double)(step - e->first_step) / FAR_SHARE;
    const uint64_t ahead = steps < UINT32_MAX ? (uint64_t)steps : UINT32_MAX;

    e->next_told = step + (ahead / 2);
    if (ahead > 1) {
        cairn_send_control(p, CAIRN_SPREAD_PROCESSES, CONTROL_FAR_FROM_END, step + ahead);
    }
}

static bool may_be_last(cairn_process *p, tentative *own, uint64_t step)
{
    end_estimate *e = &own->estimate;
    uint64_t done = 0;
    uint64_t total = 0;

    if (own->from != CAIRN_NO_STEP) {
        return step >= own->from;
    }
    cairn_get_progress(p, &done, &total);
    if (total == 0) {
        return step >= e->far_until;
    }
    if (!e->has_report || done < e->done) {
        *e = (end_estimate){.has_report = true, .first_done = done, .first_step = step, .done = done};
    }
    const uint64_t left = total > done ? total - done : 0;

    e->stride = done - e->done > e->stride ? done - e->done : e->stride;
    e->done = done;
    if (e->stride == 0 || left / NEAR_STRIDES <= e->stride || left <= total / NEAR_SHARE) {
        return true;
    }
    spread_estimate(p, e, step, left);
    return false;
}

static void warn_of_cost(const cairn_process *p, tentative *own, double now)
{
    const double elapsed = now - own->began;

    if (p->self == COORDINATOR && !own->has_warned && !own->estimate.has_report && own->from == CAIRN_NO_STEP &&
        elapsed > COSTLY_AFTER && own->copying > COSTLY_SHARE * elapsed) {
        own->has_warned = true;
        cairn_notify(CAIRN_NOTE,
                     "--final-snapshot copies the state at every safe point, which takes %.0f %% of the time; call "
                     "cairn_progress, or give the last step as --final-from",
                     100 * own->copying / elapsed);
    }
}

static void make_cut(cairn_process *p, tentative *own, uint64_t step)
{
    const double begin = cairn_monotonic();

    own->began = own->began > 0.0 ? own->began : begin;
    cairn_flow_settle(p);
    own->id = own->passed;
    update_runtime(p); /* the failure detector allows for the copy */
    own->cut = cairn_record_aside(p, step);
    if (own->cut != NULL) {
        cairn_channels_visit(p, cairn_tentative_add);
        cairn_channels_visit_held(p, cairn_tentative_add);
    }
    if (own->step_began > 0.0 && begin - own->step_began > own->longest_step) {
        own->longest_step = begin - own->step_began;
    }
    own->step_began = cairn_monotonic();
    own->copying += own->step_began - begin;
    warn_of_cost(p, own, own->step_began);
}

void cairn_tentative_step(cairn_process *p, uint64_t step)
{
    tentative *own = p->checkpoint->tentative;
    const bool was_active = cairn_tentative_is_active(p);

    forget_cut(p, own);
    own->passed = step + 1;
    own->blocked_since = 0.0;
    if (was_active) {
        cairn_channels_release_held(p, CAIRN_ANY, stays_held);
    }
    if (p->checkpoint->can_snapshot && may_be_last(p, own, step)) {
        make_cut(p, own, step);
    } else if (was_active) {
        own->step_began = 0.0;
        update_runtime(p);
    }
    if (p->checkpoint->files != NULL) {
        p->checkpoint->files->record_tentative(p, own->cut);
    }
}

void cairn_tentative_served(cairn_process *p)
{
    tentative *own = p->checkpoint->tentative;

    forget_cut(p, own);
    own->passed = own->passed < TENTATIVE_SERVED ? TENTATIVE_SERVED : own->passed + 1;
    if (p->checkpoint->can_snapshot && p->checkpoint->captured == NULL) {
        make_cut(p, own, CAIRN_NO_STEP);
    }
    /* The ranks return at no common moment, at which files could be cut. */
    if (p->checkpoint->files != NULL && own->cut != NULL && p->checkpoint->files->has_changed_files()) {
        own->cut->dead = true;
    }
}

/* ---------------------------------------------------------------- the final attempt */

bool cairn_tentative_is_final(const cairn_process *p)
{
    return p->checkpoint->tentative != NULL && p->checkpoint->tentative->is_final;
}

void cairn_tentative_adopt(cairn_process *p, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;

    own->cut = own->tentative->cut;
    own->tentative->cut = NULL;
    own->recorded_at = cairn_monotonic();
    if (own->cut != NULL) {
        own->cut->head.number = attempt;
        own->cut->recorded_at = own->recorded_at;
        own->cut->blocked = 0.0;
    }
    cairn_levels_decide(p, attempt);
}

/* The attempt has recorded each channel up to its marker. The cut ends at the mark. */
void cairn_tentative_complete(cairn_process *p, cut *c)
{
    const tentative *own = p->checkpoint->tentative;
    size_t kept = 0;

    if (!cairn_tentative_is_final(p)) {
        return;
    }
    for (size_t i = 0; i < c->node_count; i++) {
        node *n = c->nodes[i];
        const tentative_peer *peer = &own->peers[n->from];

        if (peer->received == own->id && n->lamport > peer->lamport) {
            cairn_node_release(p, n);
        } else {
            c->nodes[kept++] = n;
        }
    }
    c->node_count = kept;
}

bool cairn_tentative_commits(cairn_process *p, uint64_t *step)
{
    tentative *own = p->checkpoint->tentative;

    *step = own->id < TENTATIVE_SERVED ? own->id - 1 : CAIRN_NO_STEP;
    own->is_inconsistent = p->checkpoint->parts.totals.checksum != 0;
    return !own->is_inconsistent;
}
