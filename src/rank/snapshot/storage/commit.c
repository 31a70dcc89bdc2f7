/* A snapshot counts when the log says so.
 *
 * The coordinator writes the commit record under a temporary name, has its seal chosen as the value
 * of the key "cairn/snapshot/NNNNNN" (once only: the key must not exist), and then gives it its
 * name. If it dies before the seal is chosen the snapshot does not count, on whatever process
 * looks. If it dies after, the record gets its name when the job is restarted. Either way all
 * agree: a restart asks the log (reconcile.c).
 *
 * The value is "BYTES XXH3 PARTS RUN": the seal, a digest of the parts' seals, and the run. The
 * last two let a restart write a lost record again; release 0.1 neither writes nor reads them.
 *
 * With recovery in place each commit also changes the key "cairn/shared/RUN/LAUNCH". A view
 * compares it, so none is chosen that misses a snapshot (recover/view.c). */
#include "foundation/os/notify.h"
#include "rank/snapshot/captured/parts.h"
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "rank/coord/keys.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void key_of(char key[64], uint64_t number)
{
    (void)snprintf(key, 64, CAIRN_SNAPSHOT_KEYS "%06" PRIu64, number);
}

#define VALUE_BYTES 96

static size_t value_text(char text[VALUE_BYTES], const commit_value *value)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(value->seal.digest, digest);
    return (size_t)snprintf(text, VALUE_BYTES, "%" PRIu64 " %s %016" PRIx64 " %s", value->seal.bytes, digest,
                            value->parts_digest, value->run);
}

bool cairn_commit_read_value(const cairn_kv *kv, commit_value *value)
{
    char text[VALUE_BYTES] = "";
    const char *at = text;

    if (kv->bytes >= sizeof text) {
        return false;
    }
    memcpy(text, kv->value, kv->bytes);
    *value = (commit_value){0};
    if (!cairn_take_u64(&at, &value->seal.bytes) || !cairn_take_text(&at, " ") ||
        !cairn_digest_parse(at, &value->seal.digest)) {
        return false;
    }
    at += CAIRN_DIGEST_TEXT_BYTES - 1;
    if (cairn_take_text(&at, " ") && cairn_take_hex(&at, &value->parts_digest) && cairn_take_text(&at, " ")) {
        (void)snprintf(value->run, sizeof value->run, "%.16s", at);
    }
    return true;
}

/* ---------------------------------------------------------------- the commit record */

static void record_written(cairn_process *p, cairn_task *base);

/* Under its temporary name. */
static void write_record(cairn_process *p, cairn_task *base)
{
    commit_task *t = (commit_task *)base;

    cairn_end_if_superseded(p);
    base->status = cairn_store_propose(p->dir, &t->commit, (cairn_unpack){.data = t->reports, .bytes = t->report_bytes},
                                       &t->proposal, &base->error);
}

commit_task *cairn_commit_task(cairn_process *p, uint64_t attempt, uint64_t step)
{
    const cairn_unpack reports = cairn_gather_entries(p, &p->checkpoint->parts);
    commit_task *t = reports.bad ? NULL : malloc(sizeof *t + reports.bytes);

    if (t == NULL) {
        return NULL;
    }
    *t = (commit_task){.base = {.work = write_record, .done = record_written},
                       .commit = {.number = attempt,
                                  .count = p->count,
                                  .incarnation = p->incarnation,
                                  .step = step,
                                  .argument_count = p->argument_count,
                                  .arguments = p->arguments},
                       .report_bytes = reports.bytes};
    (void)snprintf(t->commit.job, sizeof t->commit.job, "%s", p->job);
    (void)snprintf(t->commit.run, sizeof t->commit.run, "%s", p->run);
    memcpy(t->reports, reports.data, reports.bytes);
    return t;
}

void cairn_commit_begin(cairn_process *p, uint64_t attempt, uint64_t step)
{
    commit_task *t = cairn_commit_task(p, attempt, step);

    if (t == NULL) {
        cairn_result_put(p, RESULT_COMMIT, attempt, false);
        return;
    }
    cairn_writer_post(&p->writer, &t->base);
}

/* ---------------------------------------------------------------- committing */

typedef struct choice {
    cairn_process *process;
    uint32_t incarnation;
    uint64_t number;
    cairn_part_seal seal;
    bool flush;
} choice;

/* Of the attempt that is under way, or of a local snapshot that is on its way to DIR. */
static void ended(cairn_process *p, uint64_t number, bool flush, bool committed)
{
    cairn_result_put(p, flush ? RESULT_FLUSH : RESULT_COMMIT, number, committed);
}

static void record_named(cairn_process *p, cairn_task *base);

/* Its seal was chosen. */
static void name_record(cairn_process *p, cairn_task *base)
{
    const commit_task *t = (const commit_task *)base;

    base->status = cairn_store_confirm(p->dir, t->commit.number, &t->proposal.seal, &base->error);
}

static void confirm(cairn_process *p, const choice *c)
{
    commit_task *t = calloc(1, sizeof *t);

    if (t == NULL) {
        cairn_notify(CAIRN_NOTE,
                     "snapshot %" PRIu64 " is committed, but its commit record was not renamed: out of memory",
                     c->number);
        ended(p, c->number, c->flush, true);
        return;
    }
    t->base = (cairn_task){.work = name_record, .done = record_named};
    t->commit.number = c->number;
    t->proposal.seal = c->seal;
    t->flush = c->flush;
    cairn_writer_post(&p->writer, &t->base);
}

/* Nobody here can say whether it was chosen: the parts stay, and no other snapshot is begun in this
 * launch. */
static void undecided(cairn_process *p, uint64_t number, const char *why)
{
    cairn_notify(CAIRN_WARNING,
                 "whether snapshot %" PRIu64
                 " is committed will be known after a restart (%s); no more snapshots in this "
                 "launch",
                 number, why);
    p->checkpoint->undecided = true;
    cairn_result_put(p, RESULT_UNDECIDED, number, false);
    /* Directly: most acceptors have failed, and with them perhaps inner nodes of the tree. */
    cairn_send_control(p, CAIRN_TO_ALL, CONTROL_UNDECIDED, number);
}

/* If the key is free and the seal was not chosen, a view came first. That view ends the attempt. */
static void chosen(void *context, const cairn_response *response)
{
    choice *c = context;
    cairn_process *p = c->process;
    const bool is_taken = response->kv_count == 1 && response->kvs[0].key != NULL;
    commit_value other;

    if (response->status != CAIRN_OK && c->incarnation != p->incarnation) {
        free(c); /* of before a recovery: what was chosen is in the log */
        return;
    }
    if (response->status != CAIRN_OK) {
        undecided(p, c->number, response->text[0] != '\0' ? response->text : cairn_status_text(response->status));
    } else if (response->held ||
               (is_taken && cairn_commit_read_value(&response->kvs[0], &other) && other.seal.bytes == c->seal.bytes &&
                cairn_digest_equal(other.seal.digest, c->seal.digest))) {
        confirm(p, c); /* chosen now, or by the same proposal that was sent twice */
    } else if (is_taken && c->incarnation == p->incarnation) {
        cairn_notify(CAIRN_NOTE,
                     "snapshot %" PRIu64 " not committed: another snapshot with this number was chosen before",
                     c->number);
        ended(p, c->number, c->flush, false);
    }
    free(c);
}

uint64_t cairn_commit_key(cairn_process *p, char key[CAIRN_LOST_KEY_BYTES])
{
    (void)snprintf(key, CAIRN_LOST_KEY_BYTES, "cairn/shared/%s/%u", p->run, p->launch);
    const cairn_kv *kv = cairn_peek_key(p, key);
    return kv == NULL ? 0 : kv->modified;
}

cairn_status cairn_commit_propose(cairn_process *p, uint64_t number, const commit_value *value, bool replace,
                                  cairn_asked asked, void *context)
{
    char key[64];
    char text[VALUE_BYTES];
    size_t bytes = value_text(text, value);
    char view[CAIRN_LOST_KEY_BYTES];
    uint64_t view_revision = cairn_view_key(p, view);
    /* What was recorded before a recovery is not committed after it. */
    cairn_compare compares[2] = {{.kind = CAIRN_COMPARE_CREATED, .key = key, .number = 0},
                                 {.kind = CAIRN_COMPARE_MODIFIED, .key = view, .number = view_revision}};
    char latest[CAIRN_LOST_KEY_BYTES];
    cairn_do puts[2] = {{.kind = CAIRN_DO_PUT, .key = key, .value = text, .bytes = bytes},
                        {.kind = CAIRN_DO_PUT, .key = latest, .value = ""}};
    cairn_do get = {.kind = CAIRN_DO_GET, .key = key};
    const size_t count = p->recover ? 2 : 1;
    const cairn_txn txn = {.compares = compares,
                           .compare_count = replace ? 0 : count,
                           .then = puts,
                           .then_count = count,
                           .otherwise = &get,
                           .otherwise_count = 1};

    key_of(key, number);
    (void)cairn_commit_key(p, latest);
    return cairn_submit_txn(p, &txn, asked, context);
}

static void record_written(cairn_process *p, cairn_task *base)
{
    const commit_task *t = (const commit_task *)base;
    bool stale = t->commit.incarnation != p->incarnation; /* there was a recovery meanwhile */
    choice *c = base->status == CAIRN_OK && !stale ? malloc(sizeof *c) : NULL;
    cairn_status status = base->status == CAIRN_OK && c == NULL ? CAIRN_E_NOMEM : base->status;

    if (stale) {
        status = CAIRN_OK;
    } else if (status == CAIRN_OK) {
        commit_value value = {.seal = t->proposal.seal, .parts_digest = t->proposal.parts_digest};

        memcpy(value.run, p->run, sizeof value.run);
        *c = (choice){.process = p,
                      .incarnation = p->incarnation,
                      .number = t->commit.number,
                      .seal = t->proposal.seal,
                      .flush = t->flush};
        status = cairn_commit_propose(p, t->commit.number, &value, false, chosen, c);
    }
    if (status != CAIRN_OK) {
        cairn_notify(CAIRN_WARNING, "snapshot %" PRIu64 " not committed: %s", t->commit.number,
                     base->error.text[0] != '\0' ? base->error.text : cairn_status_text(status));
        free(c);
        if (status == CAIRN_E_FULL && !t->flush) {
            cairn_result_put(p, RESULT_NO_SPACE, t->commit.number, false);
        } else {
            ended(p, t->commit.number, t->flush, false);
        }
    }
}

static void record_named(cairn_process *p, cairn_task *base)
{
    const commit_task *t = (const commit_task *)base;

    if (base->status != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "snapshot %" PRIu64 " is committed, but its commit record was not renamed: %s",
                     t->commit.number, base->error.text);
    }
    if (base->status == CAIRN_OK && t->commit.number > p->checkpoint->newest_shared) {
        p->checkpoint->newest_shared = t->commit.number;
    }
    ended(p, t->commit.number, t->flush, true);
}

/* A key too many does no harm, so nobody waits for this. */
static void forget_key(cairn_process *p, uint64_t number)
{
    char key[64];

    key_of(key, number);
    cairn_forget_key(p, key);
}

typedef struct prune_task {
    cairn_task base; /* first */
    uint32_t keep;
    uint64_t newest;   /* of this launch; higher numbers may be a later one's */
    uint64_t *removed; /* the snapshots that went, malloc'ed */
    size_t removed_count;
    uint64_t oldest; /* with captured state: that is left in DIR; 0: not known */
} prune_task;

static void end_if_superseded(const void *process)
{
    cairn_end_if_superseded(process);
}

static void prune(cairn_process *p, cairn_task *base)
{
    prune_task *t = (prune_task *)base;

    base->status = cairn_store_prune_checked(p->dir, p->run, t->keep, CAIRN_DEPTH_SEALS, end_if_superseded, p,
                                             &t->removed, &t->removed_count, &base->error);
    if (p->checkpoint->captured != NULL) {
        t->oldest = cairn_store_oldest(p->dir, p->run);
    }
}

/* Without a snapshot in DIR a launch may start from the beginning, so nothing is given up. One in
 * memory is restored only if it is newer than those in DIR. */
static void announce_oldest(cairn_process *p, uint64_t oldest_in_dir)
{
    const checkpoint *own = p->checkpoint;
    const uint64_t others[] = {own->level.local, own->flush.number};
    uint64_t oldest = oldest_in_dir;

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        oldest = others[i] != 0 && others[i] < oldest ? others[i] : oldest;
    }
    if (oldest != 0 && own->can_snapshot && !p->stopped && !p->finishing) {
        cairn_notice_send(p, NOTICE_PRUNED, oldest);
    }
}

static void pruned(cairn_process *p, cairn_task *base)
{
    const prune_task *t = (const prune_task *)base;

    p->checkpoint->prunes--;
    if (base->status != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "old snapshots not removed: %s", base->error.text);
    }
    for (size_t i = 0; i < t->removed_count; i++) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "snapshot %" PRIu64 " is removed: the newest %" PRIu32 " are kept", t->removed[i],
                    t->keep);
        forget_key(p, t->removed[i]);
    }
    free(t->removed);
    announce_oldest(p, t->oldest);
}

void cairn_commit_prune(cairn_process *p)
{
    prune_task *t = p->writer.started ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        t->base = (cairn_task){.work = prune, .done = pruned};
        t->keep = p->checkpoint->keep;
        p->checkpoint->prunes++;
        cairn_writer_post(&p->writer, &t->base);
        if (p->checkpoint->files != NULL) {
            p->checkpoint->files->prune(p);
        }
    }
}

/* ---------------------------------------------------------------- a full disk */

typedef struct space_task {
    cairn_task base; /* first */
    cairn_space space;
    uint64_t oldest; /* as in prune_task */
} space_task;

static void free_space(cairn_process *p, cairn_task *base)
{
    cairn_end_if_superseded(p);
    base->status = cairn_store_free_space(p->dir, &((space_task *)base)->space, &base->error);
    if (p->checkpoint->captured != NULL) {
        ((space_task *)base)->oldest = cairn_store_oldest(p->dir, p->run);
    }
}

/* Keeping fewer snapshots from now on saves filling the disk again with every attempt, which would
 * also hit the program's own output and the consensus log. */
static void space_freed(cairn_process *p, cairn_task *base)
{
    const cairn_space *space = &((const space_task *)base)->space;
    checkpoint *own = p->checkpoint;

    own->disk_was_full = true;
    if (base->status != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "old snapshots not removed: %s", base->error.text);
    } else if (space->removed != 0) {
        own->keep = space->left >= own->keep ? own->keep : space->left > 0 ? space->left : 1;
        cairn_notify(CAIRN_WARNING,
                     "%s is full: removed snapshot %" PRIu64 " and continuing with --keep %" PRIu32
                     " (--keep K needs space for K + 1 snapshots)",
                     p->dir, space->removed, own->keep);
        forget_key(p, space->removed);
    } else if (!space->freed && space->pinned > 0 && own->failures <= 1) {
        cairn_notify(CAIRN_WARNING,
                     "%s is full, and snapshots that are kept or set aside are never removed for space: see `cairn "
                     "list`",
                     p->dir);
    } else if (!space->freed && space->kept != 0 && own->failures <= 1) {
        cairn_notify(CAIRN_WARNING,
                     "%s is full, and snapshot %" PRIu64 " is the only one, so it stays: even --keep 1 needs space "
                     "for two snapshots",
                     p->dir, space->kept);
    }
    if (!space->freed) {
        cairn_space_not_freed(p, space->failed);
        return;
    }
    own->failures = 0;
    own->next_snapshot = own->flush.next = cairn_monotonic();
    /* The journal of files need not reach back to the removed snapshot any more. */
    announce_oldest(p, ((const space_task *)base)->oldest);
    if (own->files != NULL && !p->finishing && p->writer.started) {
        own->files->prune(p);
    }
}

void cairn_commit_free_space(cairn_process *p, uint64_t failed)
{
    const checkpoint *own = p->checkpoint;
    space_task *t = p->writer.started && !own->undecided ? calloc(1, sizeof *t) : NULL;

    if (t != NULL) {
        t->base = (cairn_task){.work = free_space, .done = space_freed};
        t->space = (cairn_space){.failed = failed, .needed = own->newest_shared, .busy = own->flush.number};
        cairn_writer_post(&p->writer, &t->base);
    }
}

/* ---------------------------------------------------------------- in a recovery in place */

uint64_t cairn_commit_newest_durable(cairn_process *p, uint64_t before)
{
    const cairn_kv *kvs;
    const size_t count = cairn_peek_prefix(p, CAIRN_SNAPSHOT_KEYS, &kvs);
    uint64_t newest = 0;

    for (size_t i = 0; i < count; i++) {
        const uint64_t number = cairn_leading_u64(kvs[i].key + strlen(CAIRN_SNAPSHOT_KEYS), 0);

        newest = number > before && number > newest ? number : newest;
    }
    return newest;
}

uint64_t cairn_commit_newest(cairn_process *p, uint64_t before)
{
    uint64_t durable = cairn_commit_newest_durable(p, before);
    uint64_t other = cairn_levels_newest(p);

    return other > before && other > durable ? other : durable;
}

cairn_status cairn_commit_name(cairn_process *p, uint64_t number, cairn_error *error)
{
    char key[64];
    commit_value value;

    key_of(key, number);
    const cairn_kv *kv = cairn_peek_key(p, key);
    if (kv == NULL || !cairn_commit_read_value(kv, &value)) {
        return CAIRN_E_NOT_FOUND; /* not here yet, or pruned */
    }
    return cairn_store_confirm(p->dir, number, &value.seal, error);
}
