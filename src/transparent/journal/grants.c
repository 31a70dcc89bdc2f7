/* Stopping a write costs ten times as much as making it. So the journal records one write to a
 * file, and answers it with a *grant*: the agent may make that write and the following ones by
 * itself, and notes them in a table that both have mapped (image/grants.h). When the journal closes
 * the grant, it turns those notes into entries. For example, a thousand short writes in a row cost
 * one stop and one entry.
 *
 * To the recorder, the write that has asked for the grant is unfinished while the grant is open.
 * core/grants.h decides what a grant admits, and docs/internals/writes.md explains the whole.
 *
 * The agent notes writes without a gap between them as one *run*, and one that has begun and not
 * ended as *pending*. A shared grant's `state` has these bits: OPEN, a write may begin; BUSY, a
 * thread holds the grant; SHORT, a write has failed or fallen short. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>

#define ARRIVALS_MIN 16 /* so many may be listed before /proc is asked which have returned */

_Static_assert(CAIRN_GRANT_BARS == JN_GRANT_BARS, "the table takes all bars");

/* ---------------------------------------------------------------- the epoch
 *
 * An agent remembers which file a descriptor has, for as long as the table's epoch stays the same
 * and is odd. An *arrival* is a call that may change that, such as `open` or `dup2`. The epoch
 * rises to an even number before an arrival is resumed, and to an odd one once all are known to
 * have returned. */

static void raise_epoch(jn_grants *grants)
{
    const bool is_stable = grants->arrival_count == 0 && !grants->has_unlisted;

    if (grants->table.shared != NULL) {
        grants->table.shared->epoch = (grants->table.shared->epoch | 1U) + 1 + is_stable;
    }
}

static void remove_arrival(jn_grants *grants, size_t index)
{
    grants->arrivals[index] = grants->arrivals[--grants->arrival_count];
    raise_epoch(grants);
}

/* Removes the arrivals that have returned. With `needs_all` it gives up at the first that has
 * not. */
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
    raise_epoch(grants);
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

/* Frees a grant that was closed during a write, once that write has ended. With `is_over` the
 * program is stopped or gone, so the write will get no further. */
static void finish_pending(cairn_journal *journal, unsigned index, bool is_over)
{
    jn_grant *own = &journal->grants.items[index];
    const uint64_t state = journal->grants.table.shared->items[index].state;
    const bool is_still_writing = (state & CAIRN_GRANT_BUSY) != 0 && !is_over;

    if (own->use != JN_GRANT_PENDING || is_still_writing) {
        return;
    }
    if ((state & (CAIRN_GRANT_BUSY | CAIRN_GRANT_SHORT)) != 0) {
        jn_check_short_write(journal, &journal->recorder.known[own->file]);
    }
    jn_finish(&journal->recorder, own->file, JN_UNKNOWN);
    own->use = JN_GRANT_FREE;
}

/* Tells the journal's owner where the grant's appends have ended, since the manifest describes a
 * file up to there. */
static void announce_appends(const cairn_journal *journal, const jn_known *file, const jn_granted *granted)
{
    const cairn_journal_options *options = &journal->options;

    if (options->before_change != NULL && (file->last.flags & JN_APPEND) != 0) {
        options->before_change(options->context, file->path, CAIRN_CHANGE_APPENDS, granted->runs[0].range.to);
    }
}

/* Lets no further write begin, and records those that were made. `is_over` is as above. */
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

        /* A grant is not closed during a write, which would then pass for another thread's. */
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

/* Frees the grants of threads that a snapshot has stopped in a write. Such a thread has lost the
 * table, and so can never give its grant back. */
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

/* After a failure of the segment the table's file stays, since an undo needs its writes. */
void jn_end_grants(cairn_journal *journal)
{
    jn_grants *grants = &journal->grants;

    if (grants->table.shared != NULL) {
        for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
            close_grant(journal, i, true);
        }
        grants->has_unlisted = true; /* the epoch stays even, for a process that lives on */
        grants->table.shared->admits_reads = CAIRN_ADMITS_NO_READS;
        grants->table.shared->admits_listings = 0;
        raise_epoch(grants);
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

/* Whether the last rollback has left anything in place. That counts even if the program has made it
 * again. Only lingering files that are gone (JN_LEFT_LINGERED) do not. */
static bool has_anything_ahead(const jn_ahead *ahead)
{
    for (size_t i = 0; i < ahead->count; i++) {
        if (ahead->items[i].left != JN_LEFT_LINGERED) {
            return true;
        }
    }
    return false;
}

/* Leaves table.shared NULL after a failure. `watched` has the base names of the files whose opens
 * the agents must not let pass. */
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
    raise_epoch(&journal->grants);
    /* An open for reading may pass if it needs no claim, as in a run without parts or a script
     * without running steps (`is_alone`), and if nothing is hidden from it, given to it or in doubt.
     * None of these conditions can end before the segment does. */
    const bool admits_reads = (journal->sharing == NULL || journal->sharing->is_alone) &&
                              !has_anything_ahead(&journal->ahead) && !journal->gives_inputs &&
                              journal->doubts.count == 0;

    journal->grants.stopped_reads = 0;
    table->admits_reads = admits_reads ? CAIRN_ADMITS_SOME_READS : CAIRN_ADMITS_NO_READS;
}

/* The answer has the three numbers in the name of the table's file, which the agent then maps. */
bool jn_answer_grants(cairn_journal *journal, const jn_call *call)
{
    const jn_name *name = &journal->writer->name;
    const unsigned bits = CAIRN_GRANTS_NAME_BITS;

    if (!jn_is_request(call, CAIRN_GRANTS_REQUEST) || journal->channel.listener < 0) {
        return false;
    }
    const bool name_fits = (name->generation | name->attempt | name->rank) >> bits == 0;
    const bool is_possible =
        call->arguments[1] == CAIRN_GRANTS_VERSION && !journal->options.watches_itself && name_fits;
    int64_t answer = -ENOTSUP;

    if (is_possible && journal->grants.table.shared == NULL) {
        create_table(journal);
    }
    review_arrivals(&journal->grants, true);
    if (is_possible && journal->grants.table.shared != NULL) {
        answer = (int64_t)((((name->generation << bits) | name->attempt) << bits) | name->rank);
    }
    (void)jn_channel_complete(&journal->channel, call, answer);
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
static unsigned choose_grant(cairn_journal *journal, const jn_known *file)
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

/* Returns the record of the call, if that is a write which asks for a grant, and otherwise NULL.
 * The thread's previous call has been finished, so a running one of that thread is this call. */
static jn_running *find_write(cairn_journal *journal, const jn_call *call)
{
    const bool is_write = call->number == SYS_write || call->number == SYS_writev || call->number == SYS_pwrite64;

    if (!is_write || call->arguments[0] >> 32U != CAIRN_MARK_ASK || journal->running_count == 0) {
        return NULL;
    }
    jn_running *last = &journal->running[journal->running_count - 1];

    return last->thread == call->thread && !last->is_cancelled ? last : NULL;
}

/* Fills in the shared grant, and opens it by the last store. It expires when the journal must next
 * check that no undo has taken over, so a program cannot write on while its companion is frozen.
 * The *bars* are the ranges that the agent must not write without asking again. */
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

/* Only its record tells an append from another job's. So appends get no grant if the table is in a
 * host's memory, and would be lost with that host. Nor may an append pass that could repeat what a
 * rollback has left in the file. Such bytes are *abandoned* once the program has taken another
 * course. */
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

    if (write == NULL || table == NULL) {
        return false;
    }
    if (journal->writer->is_broken || jn_is_space_short(journal)) {
        return false;
    }
    const jn_known *file = &journal->recorder.known[write->file];

    jn_find_terms(&journal->recorder, write->file, &terms);
    if (terms.kind == JN_GRANT_NONE || (terms.kind == JN_GRANT_APPENDS && !may_grant_appends(journal, file))) {
        return false;
    }
    const unsigned index = choose_grant(journal, file);

    if (index == CAIRN_GRANTS || !is_free(grants, index)) {
        return false;
    }
    if (journal->writer->failure != 0 || !jn_channel_is_waiting(&journal->channel, call)) {
        return false;
    }
    if (table->files[index].inode != file->inode || table->files[index].device != file->device) {
        table->files[index].inode = file->inode;
        table->files[index].device = file->device;
        raise_epoch(grants);
    }
    publish(&table->items[index], journal->writer, file, &terms);
    grants->items[index] = (jn_grant){.use = JN_GRANT_OPEN, .file = write->file, .seen_from = file->last.offset};
    journal->running_count--; /* the agent makes this write too, under the grant */
    (void)jn_channel_complete(&journal->channel, call, CAIRN_GRANT_OPENED);
    return true;
}
