/* The journal's side of the writes that pass its filter (image/grants.h). A grant belongs to the
 * entry of the write that has asked for it. To the recorder that write is unfinished while the
 * grant is open (core/grants.h). */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>

#define ARRIVALS_MIN 16 /* of them are listed before /proc is asked */

_Static_assert(CAIRN_GRANT_BARS == JN_GRANT_BARS, "the table takes all bars");

/* ---------------------------------------------------------------- the epoch */

/* It changes before a call is resumed, and again when that is known to have returned. */
static void advance(jn_grants *grants)
{
    const bool is_stable = grants->arrival_count == 0 && !grants->has_unlisted;

    if (grants->table.shared != NULL) {
        grants->table.shared->epoch = (grants->table.shared->epoch | 1U) + 1 + is_stable;
    }
}

static void remove_arrival(jn_grants *grants, size_t index)
{
    grants->arrivals[index] = grants->arrivals[--grants->arrival_count];
    advance(grants);
}

static void review_arrivals(jn_grants *grants, bool needs_all)
{
    for (size_t i = grants->arrival_count; i-- > 0;) {
        if (jn_has_left(grants->arrivals[i].thread, grants->arrivals[i].number)) {
            remove_arrival(grants, i);
        } else if (needs_all) {
            return;
        }
    }
}

void jn_add_arrival(cairn_journal *journal, const jn_call *call)
{
    jn_grants *grants = &journal->grants;

    if (grants->arrival_count >= ARRIVALS_MIN + (2 * grants->arrivals_left)) {
        review_arrivals(grants, false);
        grants->arrivals_left = grants->arrival_count;
    }
    jn_arrival *added = CAIRN_APPEND(grants->arrivals, grants->arrival_count, grants->arrival_capacity);

    if (added != NULL) {
        *added = (jn_arrival){call->thread, call->number};
    }
    grants->has_unlisted |= added == NULL;
    advance(grants);
}

void jn_end_arrival(cairn_journal *journal, pid_t thread)
{
    jn_grants *grants = &journal->grants;

    for (size_t i = grants->arrival_count; i-- > 0;) {
        if (grants->arrivals[i].thread == thread) {
            remove_arrival(grants, i);
        }
    }
}

/* ---------------------------------------------------------------- closing */

/* `is_over`: the program is stopped or gone. */
static void finish_pending(cairn_journal *journal, unsigned index, bool is_over)
{
    jn_grant *own = &journal->grants.items[index];
    const uint64_t state = journal->grants.table.shared->items[index].state;

    if (own->use != JN_GRANT_PENDING || ((state & CAIRN_GRANT_BUSY) != 0 && !is_over)) {
        return;
    }
    if ((state & (CAIRN_GRANT_BUSY | CAIRN_GRANT_SHORT)) != 0) {
        jn_check_short_write(journal, &journal->recorder.known[own->file]);
    }
    jn_finish(&journal->recorder, own->file, JN_UNKNOWN);
    own->use = JN_GRANT_FREE;
}

/* The manifest describes a file up to the end of the rank's last append. */
static void announce_appends(const cairn_journal *journal, const jn_known *file, const jn_granted *granted)
{
    const cairn_journal_options *options = &journal->options;

    if (options->before_change != NULL && (file->last.flags & JN_APPEND) != 0) {
        options->before_change(options->context, file->path, CAIRN_CHANGE_APPENDS, granted->runs[0].range.to);
    }
}

static void close_grant(cairn_journal *journal, unsigned index, bool is_over)
{
    jn_grant *own = &journal->grants.items[index];
    cairn_grant *grant = &journal->grants.table.shared->items[index];

    if (own->use == JN_GRANT_OPEN) {
        const uint64_t state = atomic_fetch_and(&grant->state, ~(uint64_t)CAIRN_GRANT_OPEN);
        jn_granted granted;

        jn_read_grant(grant, state, &granted);
        jn_note_granted(&journal->recorder, own->file, &granted);
        jn_writer_flush(journal->writer);
        if (journal->writer->failure == 0) { /* else only the table tells an undo of these writes */
            grant->log_offset = 0;
        }
        announce_appends(journal, &journal->recorder.known[own->file], &granted);
        own->use = jn_has_pending(&granted) ? JN_GRANT_PENDING : JN_GRANT_FREE;
    }
    finish_pending(journal, index, is_over);
}

void jn_close_grants(cairn_journal *journal, const jn_known *file)
{
    const jn_grants *grants = &journal->grants;

    for (unsigned i = 0; grants->table.shared != NULL && i < CAIRN_GRANTS; i++) {
        if (grants->items[i].use != JN_GRANT_FREE &&
            (file == NULL || file == &journal->recorder.known[grants->items[i].file])) {
            close_grant(journal, i, false);
        }
    }
}

bool jn_close_idle_grants(cairn_journal *journal)
{
    jn_grants *grants = &journal->grants;
    bool is_any_used = false;

    for (unsigned i = 0; grants->table.shared != NULL && i < CAIRN_GRANTS; i++) {
        jn_grant *own = &grants->items[i];

        if (own->use == JN_GRANT_FREE) {
            continue;
        }
        const cairn_grant *grant = &grants->table.shared->items[i];
        const uint64_t state = grant->state;
        const bool is_used = grant->pending_from != own->seen_from || cairn_grant_earlier(state) != own->seen_runs;

        /* A write that is pending at the close would pass for another thread's. */
        if (own->use == JN_GRANT_OPEN && (is_used || (state & CAIRN_GRANT_BUSY) != 0)) {
            is_any_used |= is_used;
            own->seen_from = grant->pending_from;
            own->seen_runs = cairn_grant_earlier(state);
        } else {
            close_grant(journal, i, false);
        }
    }
    return is_any_used;
}

/* A thread that was stopped in a write has lost the table, and so can never give its grant back. */
void cairn_journal_note_stop(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    cairn_grants *table = journal->grants.table.shared;

    for (unsigned i = 0; table != NULL && i < CAIRN_GRANTS; i++) {
        if ((table->items[i].state & CAIRN_GRANT_BUSY) != 0) {
            close_grant(journal, i, true);
            table->items[i].state &= ~(uint64_t)CAIRN_GRANT_BUSY;
        }
    }
    (void)pthread_mutex_unlock(&journal->lock);
}

void jn_end_grants(cairn_journal *journal)
{
    jn_grants *grants = &journal->grants;

    if (grants->table.shared != NULL) {
        for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
            close_grant(journal, i, true);
        }
        grants->has_unlisted = true; /* for a process that has outlived the journal */
        grants->table.shared->admits_reads = 0;
        advance(grants);
        if (journal->writer->failure == 0) {
            jn_remove_grant_table(&grants->table, journal->directory, journal->writer->name);
        } else {
            (void)munmap(grants->table.shared, sizeof *grants->table.shared);
        }
    }
    free(grants->arrivals);
    *grants = (jn_grants){0};
}

/* ---------------------------------------------------------------- opening */

static bool has_anything_ahead(const jn_ahead *ahead)
{
    for (size_t i = 0; i < ahead->count; i++) {
        if (ahead->items[i].left != JN_LEFT_LINGERED) {
            return true;
        }
    }
    return false;
}

static void create_table(cairn_journal *journal)
{
    if (!jn_has_space(journal, sizeof(cairn_grants))) {
        return;
    }
    (void)jn_create_grant_table(&journal->grants.table, journal->directory, journal->writer->name);
    cairn_grants *table = journal->grants.table.shared;

    if (table == NULL) {
        return;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(table->watched); i++) {
        const char *path = journal->options.watched[i];

        (void)snprintf(table->watched[i], sizeof table->watched[i], "%s", path != NULL ? cairn_path_base(path) : "");
    }
    advance(&journal->grants);
    /* Neither of these conditions can end before the segment does. */
    table->admits_reads =
        journal->sharing != NULL && journal->sharing->is_alone && !has_anything_ahead(&journal->ahead);
}

bool jn_answer_grants(cairn_journal *journal, const jn_call *call)
{
    const jn_name *name = &journal->writer->name;
    const unsigned bits = CAIRN_GRANTS_NAME_BITS;

    if (call->number != SYS_fchmod || (int)call->arguments[0] != CAIRN_GRANTS_REQUEST ||
        journal->channel.listener < 0) {
        return false;
    }
    const bool is_possible = call->arguments[1] == CAIRN_GRANTS_VERSION && !journal->options.watches_itself &&
                             (name->generation | name->attempt | name->rank) >> bits == 0;

    if (is_possible && journal->grants.table.shared == NULL) {
        create_table(journal);
    }
    review_arrivals(&journal->grants, true);
    (void)jn_channel_complete(&journal->channel, call,
                              is_possible && journal->grants.table.shared != NULL
                                  ? (int64_t)((((name->generation << bits) | name->attempt) << bits) | name->rank)
                                  : -ENOTSUP);
    return true;
}

/* A thread may still hold a grant that was closed before it could announce its write. */
static bool is_free(const jn_grants *grants, unsigned index)
{
    return grants->items[index].use == JN_GRANT_FREE &&
           (grants->table.shared->items[index].state & CAIRN_GRANT_BUSY) == 0;
}

/* A file keeps its grant as long as it can, since agents remember that. Returns CAIRN_GRANTS if
 * none is free. */
static unsigned choose(cairn_journal *journal, const jn_known *file)
{
    jn_grants *grants = &journal->grants;

    for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
        if (grants->table.shared->files[i].inode == file->inode &&
            grants->table.shared->files[i].device == file->device) {
            return i;
        }
    }
    for (unsigned tries = 0; tries < CAIRN_GRANTS; tries++) {
        const unsigned i = grants->next++ % CAIRN_GRANTS;

        if (grants->items[i].use != JN_GRANT_FREE && grants->table.shared->items[i].expiry < (int64_t)cairn_wall_ns()) {
            close_grant(journal, i, false);
        }
        if (is_free(grants, i)) {
            return i;
        }
    }
    return CAIRN_GRANTS;
}

/* The last call of the thread has been finished, so a running one is this. */
static jn_running *find_write(cairn_journal *journal, const jn_call *call)
{
    jn_running *last = journal->running_count > 0 ? &journal->running[journal->running_count - 1] : NULL;
    const bool asks = call->arguments[0] >> 32U == CAIRN_MARK_ASK &&
                      (call->number == SYS_write || call->number == SYS_writev || call->number == SYS_pwrite64);

    return asks && last != NULL && last->thread == call->thread && !last->is_cancelled ? last : NULL;
}

static void publish(cairn_grant *grant, const jn_writer *writer, const jn_known *file, const jn_terms *terms)
{
    const double seconds = writer->checked_at + JN_FENCE_SECONDS - cairn_monotonic();
    jn_record first = {.entry = file->last};

    CAIRN_ASSERT(terms->kind != JN_GRANT_NONE);
    CAIRN_ASSERT(terms->bar_count <= CAIRN_GRANT_BARS);
    first.check = jn_record_check(&first, file->last_log_offset);
    grant->state = 0;
    memcpy(grant->record, &first, sizeof first);
    memcpy(grant->bars, terms->bars, terms->bar_count * sizeof *terms->bars);
    grant->bar_count = terms->bar_count;
    grant->appends = terms->kind == JN_GRANT_APPENDS;
    grant->goes_back = terms->kind == JN_GRANT_ANYWHERE;
    grant->newest[0] = (cairn_grant_run){.from = file->last.offset, .to = file->last.offset};
    grant->seals[0] = cairn_grant_seal(file->last.stamp, grant->newest[0]);
    grant->pending_from = file->last.offset;
    grant->time = (int64_t)cairn_wall_ns();
    grant->expiry = grant->time + (int64_t)(seconds * 1e9);
    grant->stamp = file->last.stamp;
    grant->log_offset = file->last_log_offset;
    grant->state = CAIRN_GRANT_OPEN;
}

/* Only its record tells an append from another job's, so that must not stay behind on a host. Nor
 * may an append pass that could repeat what a rollback has left in the file. */
static bool may_grant_appends(const cairn_journal *journal, const jn_known *file)
{
    const jn_ahead_node *ahead = jn_ahead_find(&journal->ahead, file->path, JN_ANY_RANK);

    return journal->grants.table.on_host[0] == '\0' && (ahead == NULL || jn_ahead_is_abandoned(ahead));
}

bool jn_open_grant(cairn_journal *journal, const jn_call *call)
{
    jn_grants *grants = &journal->grants;
    cairn_grants *table = grants->table.shared;
    const jn_running *write = find_write(journal, call);
    jn_terms terms;

    if (write == NULL || table == NULL || journal->writer->is_broken || jn_is_space_short(journal)) {
        return false;
    }
    const jn_known *file = &journal->recorder.known[write->file];

    jn_find_terms(&journal->recorder, write->file, &terms);
    if (terms.kind == JN_GRANT_NONE || (terms.kind == JN_GRANT_APPENDS && !may_grant_appends(journal, file))) {
        return false;
    }
    const unsigned index = choose(journal, file);

    if (index == CAIRN_GRANTS || !is_free(grants, index) || journal->writer->failure != 0 ||
        !jn_channel_is_waiting(&journal->channel, call)) {
        return false;
    }
    if (table->files[index].inode != file->inode || table->files[index].device != file->device) {
        table->files[index].inode = file->inode;
        table->files[index].device = file->device;
        advance(grants);
    }
    publish(&table->items[index], journal->writer, file, &terms);
    grants->items[index] = (jn_grant){.use = JN_GRANT_OPEN, .file = write->file, .seen_from = file->last.offset};
    journal->running_count--;
    (void)jn_channel_complete(&journal->channel, call, CAIRN_GRANT_OPENED);
    return true;
}
