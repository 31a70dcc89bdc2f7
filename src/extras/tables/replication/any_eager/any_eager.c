/* Hermes: Katsarakis et al., "Hermes: a Fast, Fault-Tolerant and Linearizable Replication Protocol"
 * (ASPLOS 2020). Any member writes: it gives the value a later timestamp and tells all (INVALIDATE).
 * When all have it on disk the write is answered, and the value is valid (VALIDATE). Every member
 * reads by itself what is valid, while it has a lease.
 *
 * What the paper leaves open, and its TLA+ specification or later corrections say:
 *   - A plain write raises the version by 2, a compare-and-set by 1. So of two that began with the
 *     same value the plain one wins.
 *   - What a client waits for (ae_op) is kept apart from the key (ae_cell). A write that was
 *     overwritten ends by its own acknowledgements, and makes nothing valid.
 *   - A lower plain write is acknowledged. A lower compare-and-set is answered with what is there.
 *   - A new view voids acknowledgements: one that had agreed to a compare-and-set may have a later
 *     write of a member that is gone.
 *   - Who waits for a key repeats its write with the same timestamp, although the writer may live.
 * A write names the valid value that it began with (base). So whoever sees a compare-and-set
 * overwritten knows whether it was done: if and only if the later write began with it.
 *
 *   H1  A timestamp names one value of a key. So a process writes only when its log has that it
 *       began once more, and that number is a part of the timestamp
 *   H2  The timestamp of a key never falls
 *   H3  A write is answered, and a value valid, when all members have that timestamp or a later one
 *       on disk
 *   H4  A request has one timestamp, also if it was asked of several members. The later one counts,
 *       and who knows it tells those who do not
 *   H5  A joining member is waited for from the first message of the view on
 *
 * Read beside the paper: _ask.c (reads, and the timestamp of a write), _ops.c (the writer waits
 * for acknowledgements), _hear.c (INVALIDATE and VALIDATE at the others), _wait.c (keys that are
 * not valid, and repeated writes), _join.c, _cells.c (values, the disk). Here are views and time. */
#include "extras/tables/replication/any_eager/any_eager.h"

enum {
    LIVES = 619,    /* the first life of a generation: far from those that others may have seen */
    SILENT_MOST = 5 /* repeats become rarer until they are 2^5 times as far apart */
};

/* --- views --- */

static void give_up_all(tb_replica *r)
{
    for (ae_op *op = r->ops, *next = NULL; op != NULL; op = next) {
        ae_wait *request = op->request;

        next = op->next;
        ae_drop_op(r, op);
        if (request != NULL) {
            ae_refuse(r, request, CAIRN_E_PEER, "this replica was left out: the write may be done or not");
        }
    }
    ae_refuse_waiting(r);
}

uint32_t ae_place_in(const tb_view *view, uint32_t id)
{
    uint32_t i = 0;

    while (i < view->count && view->members[i].id != id) {
        i++;
    }
    return i;
}

static bool view(tb_replica *r, const tb_view *v, uint64_t now)
{
    const tb_member *self;

    if (v->epoch <= r->view.epoch) {
        return true;
    }
    r->view = *v;
    r->place = ae_place_in(v, r->options.self);
    self = r->place < v->count ? &v->members[r->place] : NULL;
    r->member = self != NULL && self->generation == r->options.generation && !self->joining;
    r->joining = self != NULL && self->generation == r->options.generation && self->joining;
    r->owed_count = 0;
    r->owes_piece = false;
    r->pieces = 0;
    r->giver_copy = 0;
    if (!r->member) {
        give_up_all(r);
    }
    if (r->joining && r->emptied != v->epoch) { /* what it has may be older than a delete that others forgot */
        ae_empty(r);
        r->emptied = v->epoch;
        ae_log_mark(r, AE_EMPTY, v->epoch);
    }
    if (r->begun == 0) {
        r->life = (r->life == 0 ? r->options.generation * LIVES : r->life) + 1;
        ae_log_mark(r, AE_LIFE, r->life);
        r->begun = r->logged;
    }
    ae_drop_copies(r);
    for (ae_op *op = r->ops; op != NULL; op = op->next) {
        op->missing = ae_all_members(r);
        op->silent = 0;
        op->content = op->cell == NULL ? op->ts : op->cell->ts;
        ae_owe(r, r->logged, op->id, r->place);
        ae_tell_missing(r, op, now);
    }
    for (uint32_t i = 0; i < v->count && (r->member || r->joining); i++) {
        if (i != r->place) {
            cairn_pack_u8(ae_tell(r, i), AE_HERE);
        }
    }
    return ae_end_event(r, now);
}

static void lease(tb_replica *r, uint64_t until)
{
    r->lease = until;
}

static bool durable(tb_replica *r, uint64_t number, uint64_t now)
{
    r->durable = number > r->durable ? number : r->durable;
    return ae_end_event(r, now);
}

/* --- time --- */

static uint64_t op_due(const tb_replica *r, const ae_op *op)
{
    return op->sent_at + (r->options.again << op->silent);
}

static bool tick(tb_replica *r, uint64_t now)
{
    for (ae_op *op = r->ops; op != NULL; op = op->next) {
        if (now >= op_due(r, op)) {
            op->silent += op->silent < SILENT_MOST;
            ae_tell_missing(r, op, now);
        }
    }
    ae_look_at_waiting(r, now);
    if (r->member && r->durable >= r->begun) {
        ae_look_at_doubts(r, now);
    }
    ae_copy_on(r, now);
    return ae_end_event(r, now);
}

static uint64_t next_tick(const tb_replica *r)
{
    uint64_t next = ae_copy_due(r);

    if (r->member && r->durable >= r->begun && r->doubts != NULL && r->doubt_at < next) {
        next = r->doubt_at;
    }
    for (const ae_op *op = r->ops; op != NULL; op = op->next) {
        next = op_due(r, op) < next ? op_due(r, op) : next;
    }
    for (const ae_cell *cell = r->listed; cell != NULL; cell = cell->next_listed) {
        uint64_t due = cell->asked_at + r->options.again;

        next = due < next ? due : next;
    }
    return next;
}

/* --- the rest of tb_core --- */

static bool ask(tb_replica *r, const tb_request *request, uint64_t now)
{
    return ae_ask(r, request, now) ? ae_end_event(r, now) : !r->failed;
}

static void forget(tb_replica *r, uint64_t tag)
{
    for (ae_op *op = r->ops; op != NULL; op = op->next) {
        if (op->request != NULL && op->request->request.tag == tag) {
            free(op->request);
            op->request = NULL;
            if (op->cell == NULL) { /* that it failed was not answered, so nobody has to know */
                ae_drop_op(r, op);
            }
            return;
        }
    }
    ae_forget(r, tag);
}

static tb_replica *open_replica(const tb_options *options, const tb_host *host)
{
    tb_replica *r = calloc(1, sizeof *r);

    if (r != NULL) {
        r->options = *options;
        r->host = *host;
        r->doubts_end = &r->doubts;
        r->clients.counts = true; /* versions are numbered for each key */
    }
    return r;
}

static void close_replica(tb_replica *r)
{
    if (r == NULL) {
        return;
    }
    for (ae_op *op = r->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        free(op->request);
        ae_drop_op(r, op);
    }
    ae_drop_waiting(r);
    r->view.count = 0;
    ae_drop_copies(r);
    ae_empty(r);
    for (uint32_t i = 0; i < TB_REPLICAS_MAX; i++) {
        free(r->out[i].data);
    }
    free(r->record.data);
    free(r->by_id);
    free(r->owed);
    free(r);
}

/* Views of this mode have no primary, so nobody is to be chosen by this. */
static uint64_t position(const tb_replica *r)
{
    return r->durable;
}

static uint64_t digest(const tb_replica *r)
{
    uint64_t sum = 0;

    for (tb_entry *at = tb_map_next(&r->map, NULL); at != NULL; at = tb_map_next(&r->map, at)) {
        tb_value value;

        if (ae_value((const ae_cell *)at, true, &value)) {
            sum += (at->hash ^ tb_hash(value.value, value.bytes) * 0x9e3779b97f4a7c15U) * 0xbf58476d1ce4e5b9U + 1;
        }
    }
    return sum;
}

static void stats(const tb_replica *r, tb_stats *out)
{
    *out = r->stats;
    for (tb_entry *at = tb_map_next(&r->map, NULL); at != NULL; at = tb_map_next(&r->map, at)) {
        out->tombstones += ((const ae_cell *)at)->dead;
    }
    out->keys = r->map.count - out->tombstones;
}

static bool check(const tb_replica *r, const char **broken)
{
    *broken = NULL;
    for (const ae_op *op = r->ops; op != NULL; op = op->next) {
        if (op->cell != NULL && (ae_order(op->ts, op->cell->ts) > 0 || ae_order(op->content, op->cell->ts) > 0)) {
            *broken = "H2: a write is under way that is later than its key";
        } else if (op->missing == 0) {
            *broken = "H3: a write that all have was not answered";
        }
    }
    for (tb_entry *at = tb_map_next(&r->map, NULL); at != NULL; at = tb_map_next(&r->map, at)) {
        const ae_cell *cell = (const ae_cell *)at;

        if (cell->ts.number == 0 || ae_order(cell->base, cell->ts) >= 0) {
            *broken = "H2: a value is not later than the one that it replaced";
        } else if (cell->valid && (cell->op != NULL || cell->old_there)) {
            *broken = "H3: a valid value is still being told";
        } else if (cell->op != NULL && ae_order(cell->op->ts, cell->ts) != 0) {
            *broken = "H4: another request makes a value valid";
        } else if (cell->valid && cell->first != NULL) {
            *broken = "a request waits for a valid key";
        }
    }
    return *broken == NULL;
}

const tb_core tb_any_eager = {
    .name = "any-eager",
    .open = open_replica,
    .close = close_replica,
    .load = ae_load,
    .redo = ae_redo,
    .save = ae_save,
    .view = view,
    .lease = lease,
    .message = ae_message,
    .durable = durable,
    .tick = tick,
    .next_tick = next_tick,
    .ask = ask,
    .forget = forget,
    .position = position,
    .digest = digest,
    .stats = stats,
    .check = check,
};
