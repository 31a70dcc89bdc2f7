/* Snapshots on several levels, each with its own interval; the coordinator says of each attempt,
 * when it records, on which level it is:
 *
 *   shared   parts and record in DIR: what a restart finds wherever its processes are
 *   local    each part in a folder on the host of its process (local.c): survives all processes,
 *            but no host; the newest one may be sent on to DIR now and then (flush.c), and then
 *            counts there too
 *   memory   each part in its owner's memory and in its partner's (partner.c): survives one of the
 *            two
 *
 * Those that are not in DIR are committed by the log as any other: the keys "cairn/local/RUN" and
 * "cairn/memory/RUN/LAUNCH" hold the newest one of their level (the value begins with its number).
 * The second is of this launch, and a new one never goes back to what it says. When all of the job
 * is lost the newest one in DIR counts, or the newest local one if that is newer and every process
 * finds its part; neither is shadowed by what was lost. In a recovery in place it is the newest on
 * any level. A process that cannot have its part of one that is not in DIR says so (CONTROL_VOID),
 * and the next view goes back to the next older one, on whatever level, and takes the key of the
 * lost one away in the same transaction. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "protocols/snapshot/interval.h"
#include "protocols/snapshot/store/report.h"
#include "rank/coord/keys.h"
#include "rank/snapshot/checkpoint_parts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

cairn_status cairn_levels_start(cairn_process *p, cairn_error *error)
{
    checkpoint *own = p->checkpoint;
    const char *text = cairn_config_text(CONFIG_INTERVAL);
    const char *copies = cairn_config_text(CONFIG_COPIES);
    const char *local = cairn_config_text(CONFIG_LOCAL);
    cairn_intervals intervals;

    if (!cairn_intervals_parse(text == NULL ? "auto" : text, &intervals)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: seconds, auto, off, or shared=...,local=SECONDS,memory=SECONDS,flush=SECONDS, not %s",
                          cairn_config_name(CONFIG_INTERVAL), text);
    }
    own->interval = intervals.shared;
    own->pace.is_automatic = intervals.shared_auto;
    own->level.interval[CAIRN_LEVEL_LOCAL] = intervals.local;
    own->level.interval[CAIRN_LEVEL_MEMORY] = intervals.memory;
    own->flush.interval = intervals.flush;
    own->level.on = intervals.local >= 0.0 || intervals.memory >= 0.0;
    if (intervals.memory >= 0.0 && (copies == NULL || strcmp(copies, "none") == 0)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: snapshots in memory need a partner: %s=partner",
                          cairn_config_name(CONFIG_INTERVAL), cairn_config_name(CONFIG_COPIES));
    }
    if (intervals.local >= 0.0 && (local == NULL || local[0] != '/' || strlen(local) >= sizeof own->local)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: local snapshots need the absolute path of a directory on each host in %s",
                          cairn_config_name(CONFIG_INTERVAL), cairn_config_name(CONFIG_LOCAL));
    }
    (void)snprintf(own->local, sizeof own->local, "%s", local == NULL || intervals.local < 0.0 ? "" : local);
    if (own->local[0] != '\0') {
        (void)cairn_local_claim(p, false, NULL); /* the first use reports a failure */
    }
    return CAIRN_OK;
}

void cairn_levels_begin(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    own->level.attempt = 0;
    own->level.wanted = CAIRN_LEVEL_SHARED;
    for (int i = CAIRN_LEVEL_LOCAL; i < CAIRN_LEVELS; i++) {
        own->level.next[i] = now + own->level.interval[i];
    }
}

void cairn_levels_ended(cairn_process *p, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;

    /* One on a level serves the levels below it. */
    for (uint32_t i = cairn_level_of(p, attempt); i < CAIRN_LEVELS; i++) {
        own->level.next[i] = own->attempt_began + own->level.interval[i];
    }
}

bool cairn_levels_due(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    for (int i = CAIRN_LEVEL_LOCAL; i < CAIRN_LEVELS; i++) {
        if (own->level.interval[i] >= 0.0 && own->level.on && now >= own->level.next[i]) {
            own->level.wanted = (cairn_level)i;
            return true;
        }
    }
    return false;
}

typedef struct number_task {
    cairn_task base; /* first */
    uint64_t number;
    bool syncs; /* files must not roll back behind a local snapshot that a power loss has left */
} number_task;

static void write_number(cairn_process *p, cairn_task *base)
{
    cairn_end_if_superseded(p);
    cairn_store_note_number(p->dir, ((const number_task *)base)->number);
    if (((const number_task *)base)->syncs) {
        cairn_store_sync_number(p->dir);
    }
}

void cairn_levels_note_number(cairn_process *p, uint64_t number)
{
    levels *level = &p->checkpoint->level;
    number_task *t = p->writer.started && number != level->noted ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        level->noted = number;
        *t = (number_task){.base = {.work = write_number}, .number = number};
        t->syncs = level->of == CAIRN_LEVEL_LOCAL && p->checkpoint->captured != NULL;
        cairn_writer_post(&p->writer, &t->base);
    }
}

void cairn_levels_heed_lenders(cairn_process *p)
{
    levels *level = &p->checkpoint->level;

    if (cairn_level_of(p, p->checkpoint->copying.lending) != CAIRN_LEVEL_MEMORY) {
        return;
    }
    level->of = CAIRN_LEVEL_SHARED;
    if (!level->has_warned) {
        level->has_warned = true;
        cairn_notify(CAIRN_NOTE,
                     "snapshot %" PRIu64 " is written to DIR instead of memory, since a whole copy of a rank's state "
                     "does not fit; so are later ones, until it does",
                     level->attempt);
    }
}

void cairn_levels_decide(cairn_process *p, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;

    if (own->level.on && p->self == COORDINATOR) {
        own->level.attempt = attempt;
        own->level.of = own->level.wanted;
        cairn_levels_heed_lenders(p);
        /* Going back learns of a local snapshot only by this, so it is written before the part. */
        if (own->level.of == CAIRN_LEVEL_LOCAL) {
            cairn_levels_note_number(p, attempt);
        }
    }
}

void cairn_levels_told(cairn_process *p, uint64_t attempt, uint32_t level)
{
    checkpoint *own = p->checkpoint;

    if (attempt > own->level.attempt && level < CAIRN_LEVELS) {
        own->level.attempt = attempt;
        own->level.of = (cairn_level)level;
    }
}

uint64_t cairn_levels_requested(cairn_process *p, uint64_t attempt)
{
    levels *level = &p->checkpoint->level;
    const bool is_decided = level->attempt >= attempt;

    if (!level->on || (is_decided && level->of == CAIRN_LEVEL_SHARED)) {
        return attempt;
    }
    level->wanted = CAIRN_LEVEL_SHARED;
    return is_decided ? level->attempt + 1 : attempt;
}

bool cairn_levels_on(const cairn_process *p)
{
    return p->checkpoint->level.on;
}

uint64_t cairn_levels_local(const cairn_process *p)
{
    return p->checkpoint->level.local;
}

cairn_level cairn_level_of(const cairn_process *p, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;

    return own->level.on && own->level.attempt == attempt ? own->level.of : CAIRN_LEVEL_SHARED;
}

/* ---------------------------------------------------------------- committing */

/* The number with which a value begins. */
static uint64_t number_of(const cairn_kv *kv)
{
    char text[32] = "";

    memcpy(text, kv->value, kv->bytes < sizeof text ? kv->bytes : sizeof text - 1);
    return cairn_leading_u64(text, 0);
}

uint64_t cairn_levels_key(const cairn_process *p, cairn_level level, char key[CAIRN_LOST_KEY_BYTES], uint64_t *number)
{
    if (level == CAIRN_LEVEL_LOCAL) {
        (void)snprintf(key, CAIRN_LOST_KEY_BYTES, "cairn/local/%s", p->run);
    } else {
        (void)snprintf(key, CAIRN_LOST_KEY_BYTES, "cairn/memory/%s/%u", p->run, p->launch);
    }
    const cairn_kv *kv = p->checkpoint->level.on ? cairn_peek_key((cairn_process *)(uintptr_t)p, key) : NULL;
    *number = kv == NULL ? 0 : number_of(kv);
    return kv == NULL ? 0 : kv->modified;
}

uint64_t cairn_levels_newest(const cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t local;
    uint64_t memory;

    (void)cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &local);
    (void)cairn_levels_key(p, CAIRN_LEVEL_MEMORY, key, &memory);
    return local > memory ? local : memory;
}

uint64_t cairn_levels_below(const cairn_process *p, uint64_t durable, uint64_t number)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t newest = durable < number ? durable : 0;

    for (int i = CAIRN_LEVEL_LOCAL; i < CAIRN_LEVELS; i++) {
        uint64_t other;

        (void)cairn_levels_key(p, (cairn_level)i, key, &other);
        newest = other < number && other > newest ? other : newest;
    }
    return newest;
}

/* A report goes along all edges of the tree, so each rank handles a few messages however many ranks
 * report. A rank passes it on only when it is in that view, and so knows the replacements. The
 * spares get it because one of them may lead the recovery. */
static void forward_void(cairn_process *p, uint32_t from)
{
    levels *level = &p->checkpoint->level;
    const spanning_tree tree = spanning_of(p->count);
    const void_report *report = &level->voided;

    if (p->self >= p->count || report->view != p->incarnation - p->launch || report->view <= level->forwarded) {
        return;
    }
    level->forwarded = report->view;
    const uint32_t parent = spanning_parent(&tree, p->self);

    if (parent != SPANNING_NONE && parent != from) {
        cairn_send_control_bytes(p, parent, CONTROL_VOID, 0, report, sizeof *report);
    }
    for (uint32_t child = spanning_next_child(&tree, p->self, p->self); child != SPANNING_NONE;
         child = spanning_next_child(&tree, p->self, child)) {
        if (child != from) {
            cairn_send_control_bytes(p, child, CONTROL_VOID, 0, report, sizeof *report);
        }
    }
    for (uint32_t spare = p->count + p->self; spare < p->peers; spare += p->count) {
        cairn_send_control_bytes(p, spare, CONTROL_VOID, 0, report, sizeof *report);
    }
}

void cairn_levels_viewed(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t local;

    own->level.attempt = 0;
    (void)cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &local);
    own->level.local = local; /* who takes a place must not sweep that */
    forward_void(p, SPANNING_NONE);
}

typedef struct choice {
    cairn_process *process;
    uint32_t incarnation;
    uint64_t number;
} choice;

/* If nobody knows whether it was chosen it is given up: should a view name it, it cannot be had,
 * and the next view is about an older one. If a view came first, that view ends the attempt. */
static void chosen(void *context, const cairn_response *response)
{
    choice *c = context;
    cairn_process *p = c->process;

    if (c->incarnation == p->incarnation && response->status != CAIRN_OK) {
        cairn_notify(CAIRN_WARNING, "snapshot %" PRIu64 " not committed: %s", c->number,
                     cairn_status_text(response->status));
        cairn_result_put(p, RESULT_COMMIT, c->number, false);
    } else if (c->incarnation == p->incarnation && response->held) {
        cairn_result_put(p, RESULT_COMMIT, c->number, true);
    }
    free(c);
}

/* The log's value for a local attempt, whose reports are all there. storage/local.c reads it. */
static cairn_pack describe_local(cairn_process *p, uint64_t attempt, uint64_t step)
{
    char now[CAIRN_TIMESTAMP_BYTES];
    cairn_pack value = {0};
    cairn_reported reported;

    cairn_pack_printf(&value, "%" PRIu64 " %" PRIu64 " %s %" PRIu32, attempt, step, cairn_timestamp(now, time(NULL)),
                      p->count);
    if (p->count > CAIRN_SMALL_JOB_MAX) {
        cairn_pack_printf(&value, " incarnation %" PRIu32, p->incarnation);
        return value;
    }
    if (cairn_reports_unpack(cairn_gather_entries(p, &p->checkpoint->parts), p->count, &reported, NULL, NULL) !=
        CAIRN_OK) {
        value.failed = true;
    }
    for (uint32_t i = 0; i < p->count && !value.failed; i++) {
        cairn_pack_printf(&value, " %016" PRIx64, reported.parts[i].digest.low);
    }
    cairn_reported_free(&reported);
    return value;
}

/* It begins with the number. */
static cairn_pack value_of(cairn_process *p, uint64_t attempt, uint64_t step)
{
    cairn_pack value = {0};

    if (cairn_level_of(p, attempt) != CAIRN_LEVEL_MEMORY) {
        return describe_local(p, attempt, step);
    }
    cairn_pack_printf(&value, "%" PRIu64 " memory", attempt);
    return value;
}

void cairn_levels_commit(cairn_process *p, uint64_t attempt, uint64_t step)
{
    char key[CAIRN_LOST_KEY_BYTES];
    char view[CAIRN_LOST_KEY_BYTES];
    uint64_t before;
    cairn_compare unchanged = {.kind = CAIRN_COMPARE_MODIFIED, .key = view, .number = cairn_view_key(p, view)};
    const cairn_pack value = value_of(p, attempt, step);
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = key, .value = (const char *)value.data, .bytes = value.bytes};
    const cairn_txn txn = {.compares = &unchanged, .compare_count = p->recover ? 1 : 0, .then = &put, .then_count = 1};
    choice *c = malloc(sizeof *c);

    (void)cairn_levels_key(p, cairn_level_of(p, attempt), key, &before);
    if (c != NULL) {
        *c = (choice){.process = p, .incarnation = p->incarnation, .number = attempt};
    }
    if (c == NULL || !cairn_pack_ok(&value) || cairn_submit_txn(p, &txn, chosen, c) != CAIRN_OK) {
        cairn_notify(CAIRN_WARNING, "snapshot %" PRIu64 " not committed: it cannot be written to the consensus log",
                     attempt);
        free(c);
        cairn_result_put(p, RESULT_COMMIT, attempt, false);
    }
    free(value.data);
}

/* ---------------------------------------------------------------- the own part */

void cairn_levels_held(cairn_process *p, uint64_t number, bool held)
{
    checkpoint *own = p->checkpoint;
    cut *c = own->cut;

    if (cairn_level_of(p, number) != CAIRN_LEVEL_MEMORY || c == NULL || c->head.number != number || c->dead) {
        return;
    }
    if (held) {
        cairn_result_part(p, c, NULL, 0, cairn_cut_checksum(c));
    } else {
        cairn_result_put(p, RESULT_PART, number, false);
    }
}

/* ---------------------------------------------------------------- what cannot be had */

static void note_void(cairn_process *p, const void_report *report, uint32_t from)
{
    levels *level = &p->checkpoint->level;

    if (report->view > level->voided.view) {
        level->voided = *report;
        forward_void(p, from);
    }
}

void cairn_levels_void(cairn_process *p, uint64_t view, uint64_t snapshot)
{
    note_void(p, &(void_report){.view = view, .snapshot = snapshot}, SPANNING_NONE);
}

void cairn_levels_void_told(cairn_process *p, const cairn_frame *frame)
{
    void_report report;

    if (frame->envelope->bytes == sizeof report) {
        memcpy(&report, frame->payload, sizeof report);
        note_void(p, &report, frame->from);
    }
}

bool cairn_levels_voided(const cairn_process *p, uint64_t view, uint64_t snapshot)
{
    const void_report *voided = &p->checkpoint->level.voided;

    return view > 0 && voided->view == view && voided->snapshot == snapshot;
}

/* ---------------------------------------------------------------- a new launch */

uint64_t cairn_levels_forget(cairn_process *p, const cairn_response *response)
{
    char own[CAIRN_LOST_KEY_BYTES];
    uint64_t newest = 0;

    (void)snprintf(own, sizeof own, "cairn/memory/%s/", p->run);
    for (size_t i = 0; i < response->kv_count; i++) {
        const cairn_kv *kv = &response->kvs[i];
        char key[CAIRN_LOST_KEY_BYTES];

        if (cairn_starts_with(kv->key, own) && number_of(kv) > newest) {
            newest = number_of(kv);
        }
        (void)snprintf(key, sizeof key, "%s", kv->key);
        cairn_forget_key(p, key);
    }
    return newest;
}

char *cairn_local_value(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t number = 0;
    const bool exists = p->checkpoint->local[0] != '\0' && cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &number) != 0;
    const cairn_kv *kv = exists ? cairn_peek_key(p, key) : NULL;

    return kv == NULL ? NULL : strndup(kv->value, kv->bytes);
}
