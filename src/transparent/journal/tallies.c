/* The journal's side of the writes that pass its filter (image/tallies.h). A tally belongs to the
 * entry of the write that has asked for it. To the recorder that write is unfinished while the
 * tally is open, and it has the length of all counted writes afterwards. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define ARRIVALS_MIN 16 /* of them are listed before /proc is asked */

_Static_assert(CAIRN_TALLY_BYTES <= JN_PAYLOAD_BYTES, "one digest covers a tally");

/* ---------------------------------------------------------------- the epoch */

/* It changes before a call is resumed, and again when that is known to have returned. */
static void advance(jn_tallies *tallies)
{
    const bool is_stable = tallies->arrival_count == 0 && !tallies->has_unlisted;

    if (tallies->table != NULL) {
        tallies->table->epoch = (tallies->table->epoch | 1U) + 1 + is_stable;
    }
}

static void remove_arrival(jn_tallies *tallies, size_t index)
{
    tallies->arrivals[index] = tallies->arrivals[--tallies->arrival_count];
    advance(tallies);
}

static void review_arrivals(jn_tallies *tallies, bool needs_all)
{
    for (size_t i = tallies->arrival_count; i-- > 0;) {
        if (jn_has_left(tallies->arrivals[i].thread, tallies->arrivals[i].number)) {
            remove_arrival(tallies, i);
        } else if (needs_all) {
            return;
        }
    }
}

void jn_add_arrival(cairn_journal *journal, const jn_call *call)
{
    jn_tallies *tallies = &journal->tallies;

    if (tallies->arrival_count >= ARRIVALS_MIN + (2 * tallies->arrivals_left)) {
        review_arrivals(tallies, false);
        tallies->arrivals_left = tallies->arrival_count;
    }
    jn_arrival *added = CAIRN_APPEND(tallies->arrivals, tallies->arrival_count, tallies->arrival_capacity);

    if (added != NULL) {
        *added = (jn_arrival){call->thread, call->number};
    }
    tallies->has_unlisted |= added == NULL;
    advance(tallies);
}

void jn_end_arrival(cairn_journal *journal, pid_t thread)
{
    jn_tallies *tallies = &journal->tallies;

    for (size_t i = tallies->arrival_count; i-- > 0;) {
        if (tallies->arrivals[i].thread == thread) {
            remove_arrival(tallies, i);
        }
    }
}

/* ---------------------------------------------------------------- closing */

/* `is_over`: the program is stopped or gone. */
static void finish_pending(cairn_journal *journal, unsigned index, bool is_over)
{
    jn_tally *own = &journal->tallies.items[index];
    const uint64_t state = journal->tallies.table->items[index].state;

    if (own->use != JN_TALLY_PENDING || ((state & CAIRN_TALLY_BUSY) != 0 && !is_over)) {
        return;
    }
    if ((state & (CAIRN_TALLY_BUSY | CAIRN_TALLY_SHORT)) != 0) {
        jn_check_short_write(journal, &journal->recorder.known[own->file]);
    }
    jn_finish(&journal->recorder, own->file, JN_UNKNOWN);
    own->use = JN_TALLY_FREE;
}

static void close_tally(cairn_journal *journal, unsigned index, bool is_over)
{
    jn_tally *own = &journal->tallies.items[index];
    cairn_tally *tally = &journal->tallies.table->items[index];

    if (own->use == JN_TALLY_OPEN) {
        const uint64_t state = atomic_fetch_and(&tally->state, ~(uint64_t)CAIRN_TALLY_OPEN);
        const jn_run run = jn_run_of(tally, state);

        jn_finish_run(&journal->recorder, own->file, &run);
        /* The entry may be unwritten yet. The table repeats it meanwhile, but not a pending
         * write. */
        if (run.pending > 0) {
            jn_writer_flush(journal->writer);
            tally->place = 0;
        }
        own->use = run.pending > 0 ? JN_TALLY_PENDING : JN_TALLY_FREE;
    }
    finish_pending(journal, index, is_over);
}

void jn_close_tallies(cairn_journal *journal, const jn_known *file)
{
    const jn_tallies *tallies = &journal->tallies;

    for (unsigned i = 0; tallies->table != NULL && i < CAIRN_TALLIES; i++) {
        if (tallies->items[i].use != JN_TALLY_FREE &&
            (file == NULL || file == &journal->recorder.known[tallies->items[i].file])) {
            close_tally(journal, i, false);
        }
    }
}

bool jn_close_idle_tallies(cairn_journal *journal)
{
    jn_tallies *tallies = &journal->tallies;
    bool is_any_used = false;

    for (unsigned i = 0; tallies->table != NULL && i < CAIRN_TALLIES; i++) {
        jn_tally *own = &tallies->items[i];
        const cairn_tally *tally = &tallies->table->items[i];
        const uint64_t state = tally->state;
        const uint64_t to = tally->runs[cairn_tally_side(state)].to;

        /* A write that is pending at the close would pass for another thread's. */
        if (own->use == JN_TALLY_OPEN && (to != own->seen || (state & CAIRN_TALLY_BUSY) != 0)) {
            is_any_used |= to != own->seen;
            own->seen = to;
        } else {
            close_tally(journal, i, false);
        }
    }
    return is_any_used;
}

static const char *path_of(const cairn_journal *journal, char path[static CAIRN_PATH_BYTES])
{
    return jn_tallies_path(path, journal->directory, journal->writer->name);
}

void jn_end_tallies(cairn_journal *journal)
{
    jn_tallies *tallies = &journal->tallies;
    char path[CAIRN_PATH_BYTES];

    if (tallies->table != NULL) {
        for (unsigned i = 0; i < CAIRN_TALLIES; i++) {
            close_tally(journal, i, true);
        }
        tallies->has_unlisted = true; /* for a process that has outlived the journal */
        advance(tallies);
        (void)munmap(tallies->table, sizeof *tallies->table);
        (void)unlink(path_of(journal, path));
    }
    free(tallies->arrivals);
    *tallies = (jn_tallies){0};
}

/* ---------------------------------------------------------------- opening */

/* A store into a mapped file raises SIGBUS if it needs space that is not there, as on a file system
 * that copies on write. And another host would not see what a killed process has stored last. */
static void create_table(cairn_journal *journal)
{
    static const cairn_tallies empty = {.version = CAIRN_TALLIES_VERSION};
    char path[CAIRN_PATH_BYTES];
    int fd = cairn_fs_overwrites_in_place(cairn_fs_type_at(journal->directory))
                 ? open(path_of(journal, path), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600)
                 : -1;

    if (fd < 0) {
        return;
    }
    void *table = cairn_write_all(fd, &empty, sizeof empty)
                      ? mmap(NULL, sizeof empty, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)
                      : MAP_FAILED;

    cairn_close(&fd);
    if (table == MAP_FAILED) {
        (void)unlink(path);
    } else {
        journal->tallies.table = table;
        advance(&journal->tallies);
    }
}

bool jn_answer_tallies(cairn_journal *journal, const jn_call *call)
{
    const jn_name *name = &journal->writer->name;
    const unsigned bits = CAIRN_TALLIES_NAME_BITS;

    if (call->number != SYS_fchmod || (int)call->arguments[0] != CAIRN_TALLIES_REQUEST ||
        journal->channel.listener < 0) {
        return false;
    }
    const bool is_possible = call->arguments[1] == CAIRN_TALLIES_VERSION && !journal->options.watches_itself &&
                             (name->generation | name->attempt | name->rank) >> bits == 0;

    if (is_possible && journal->tallies.table == NULL) {
        create_table(journal);
    }
    review_arrivals(&journal->tallies, true);
    (void)jn_channel_complete(&journal->channel, call,
                              is_possible && journal->tallies.table != NULL
                                  ? (int64_t)((((name->generation << bits) | name->attempt) << bits) | name->rank)
                                  : -ENOTSUP);
    return true;
}

/* A file keeps its tally as long as it can, since agents remember that. Returns CAIRN_TALLIES if
 * none is free. */
static unsigned choose(cairn_journal *journal, const jn_known *file)
{
    jn_tallies *tallies = &journal->tallies;

    for (unsigned i = 0; i < CAIRN_TALLIES; i++) {
        if (tallies->table->items[i].inode == file->inode && tallies->table->items[i].device == file->device) {
            return i;
        }
    }
    for (unsigned tries = 0; tries < CAIRN_TALLIES; tries++) {
        const unsigned i = tallies->next++ % CAIRN_TALLIES;

        if (tallies->items[i].use != JN_TALLY_FREE && tallies->table->items[i].expiry < (int64_t)cairn_wall_ns()) {
            close_tally(journal, i, false);
            jn_writer_flush(journal->writer); /* before the table forgets that run */
        }
        if (tallies->items[i].use == JN_TALLY_FREE) {
            return i;
        }
    }
    return CAIRN_TALLIES;
}

/* The last call of the thread has been finished, so a running one is this. */
static jn_running *find_write(cairn_journal *journal, const jn_call *call)
{
    jn_running *last = journal->running_count > 0 ? &journal->running[journal->running_count - 1] : NULL;
    const bool asks = call->arguments[0] >> 32U == CAIRN_MARK_ASK &&
                      (call->number == SYS_write || call->number == SYS_writev || call->number == SYS_pwrite64);

    return asks && last != NULL && last->thread == call->thread && last->path == NULL ? last : NULL;
}

bool jn_open_tally(cairn_journal *journal, const jn_call *call)
{
    jn_tallies *tallies = &journal->tallies;
    const jn_writer *writer = journal->writer;
    const jn_running *write = find_write(journal, call);
    const jn_known *file = write != NULL ? &journal->recorder.known[write->file] : NULL;
    const unsigned index = file != NULL && tallies->table != NULL && !writer->is_broken && jn_may_run(file)
                               ? choose(journal, file)
                               : CAIRN_TALLIES;

    if (index == CAIRN_TALLIES || tallies->items[index].use != JN_TALLY_FREE) {
        return false;
    }
    cairn_tally *tally = &tallies->table->items[index];
    const double seconds = writer->checked_at + JN_FENCE_SECONDS - cairn_monotonic();

    if (tally->inode != file->inode || tally->device != file->device) {
        tally->inode = file->inode;
        tally->device = file->device;
        advance(tallies);
    }
    tally->place = 0;
    tally->state = 0;
    tally->from = file->last.offset;
    tally->runs[0].to = tally->from;
    tally->appends = (file->last.flags & JN_APPEND) != 0;
    tally->time = (int64_t)cairn_wall_ns();
    tally->expiry = tally->time + (int64_t)(seconds * 1e9);
    tally->stamp = file->last.stamp;
    tally->place = file->last_place;
    tally->state = CAIRN_TALLY_OPEN;
    tallies->items[index] = (jn_tally){.use = JN_TALLY_OPEN, .file = write->file, .seen = tally->from + write->bytes};
    journal->running_count--;
    (void)jn_channel_complete(&journal->channel, call, CAIRN_TALLY_OPENED);
    return true;
}
