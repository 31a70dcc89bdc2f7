/* Keeps the journal from filling the disk that the program needs. The journal saves overwritten
 * bytes and keeps removed files, so a job that fits on its disk without Cairn might not fit with
 * it.
 *
 * Cairn tries to leave a reserve free on DIR's file system (foundation/os/host/reserve.h). Before a
 * write by the program or the journal would take from that reserve, the rank gives up its segments,
 * the oldest first, and warns. No undo can pass such a segment. So the job first loses its older
 * snapshots. If the present segment has to go too, it has none until the next one.
 *
 * Asking for the free space before each write would be slow. So each look gives the rank an
 * allowance, its share of half the space above the reserve. It looks again when that is spent, or
 * when others could have filled the disk. */
#include "transparent/journal/space.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/originals.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define TRIFLE_BYTES     ((uint64_t)256 << 10) /* a smaller journal costs no look at the disk */
#define GRANTED_BYTES    ((uint64_t)512 << 20) /* may be written under grants between two looks */
#define BYTES_PER_SECOND 1e10                  /* no job is expected to fill a disk faster */
#define REASON           "the disk was nearly full, and the program needed the space"

/* The space that this rank could free by giving up all its segments. The present one is *broken* if
 * it has been given up already. */
static uint64_t held_bytes(const cairn_journal *journal)
{
    return journal->space.earlier_bytes + (journal->writer->is_broken ? 0 : journal->writer->held);
}

/* Whether so many bytes are worth the snapshots that freeing them would cost. */
static bool is_large(const jn_space *space, uint64_t bytes)
{
    return space->reserve > 0 && bytes >= jn_max(TRIFLE_BYTES, space->reserve / 2);
}

/* The free space above the reserve, at the last look. */
static uint64_t spare_bytes(const jn_space *space)
{
    return space->free - jn_min(space->free, space->reserve);
}

static void read_space(cairn_journal *journal)
{
    const cairn_reserve reserve = {.setting = cairn_config_number(CONFIG_DISK_RESERVE, CAIRN_RESERVE_DEFAULT)};
    jn_space *space = &journal->space;
    cairn_disk_space disk;

    (void)cairn_space_read(journal->directory, &disk);
    space->reserve = cairn_reserve_bytes(&reserve, &disk);
    space->free = cairn_reserve_is_on(&reserve) ? disk.bytes.free : CAIRN_SPACE_UNLIMITED;
    space->allowance = spare_bytes(space) / 2 / journal->options.ranks;
    space->due = cairn_monotonic() + ((double)spare_bytes(space) / BYTES_PER_SECOND);
}

bool jn_has_space(cairn_journal *journal, uint64_t bytes)
{
    jn_space *space = &journal->space;

    if (bytes > space->allowance || cairn_monotonic() >= space->due) {
        read_space(journal);
    }
    space->allowance -= jn_min(bytes, space->allowance);
    return bytes <= spare_bytes(space);
}

bool jn_is_space_short(const cairn_journal *journal)
{
    return is_large(&journal->space, held_bytes(journal)) && spare_bytes(&journal->space) < GRANTED_BYTES;
}

/* Drops the earlier segments that no longer exist from the list. A pruning or an undo removes them,
 * and another rank may have done that. */
static void forget_removed(cairn_journal *journal)
{
    jn_space *space = &journal->space;
    char path[CAIRN_PATH_BYTES];
    size_t left = 0;

    space->earlier_bytes = 0;
    for (size_t i = 0; i < space->count; i++) {
        if (access(jn_path(path, journal->directory, space->earlier[i].segment), F_OK) == 0) {
            space->earlier_bytes += space->earlier[i].bytes;
            space->earlier[left++] = space->earlier[i];
        }
    }
    space->count = left;
}

/* Whether segments may be given up at all. A rehearsal and the debugger's copy must see every
 * change. A run that is stopping keeps its snapshots, and a rank that was taken for dead must not
 * touch the journal any more. */
static bool may_give_way(const cairn_journal *journal)
{
    const cairn_journal_options *options = &journal->options;

    if (!journal->is_watching || atomic_load(&journal->is_halted)) {
        return false;
    }
    if (cairn_is_rehearsed(journal->directory) || journal->debugging.is_on) {
        return false;
    }
    if (options->is_stopping != NULL && options->is_stopping(options->context)) {
        return false;
    }
    return jn_writer_check_fence(journal->writer) == 0;
}

/* Gives up the oldest earlier segment, or the present one if there is no other. Returns the bytes
 * that this frees, or 0 after a failure. */
static uint64_t give_up_oldest(cairn_journal *journal)
{
    jn_space *space = &journal->space;
    const bool is_earlier = space->count > 0;
    const jn_share oldest = is_earlier ? space->earlier[0] : (jn_share){journal->writer->name, journal->writer->held};
    const int failure = is_earlier ? jn_break_segment(journal->directory, oldest.segment, REASON)
                                   : jn_writer_break(journal->writer, REASON);

    CAIRN_DEBUG(DEBUG_JOURNAL,
                "the %" PRIu64 " bytes after snapshot %" PRIu64 " give way: expected %" PRIu64
                " free bytes after the next write, found %" PRIu64 " before it (%s)",
                oldest.bytes, oldest.segment.attempt, space->reserve, space->free, strerror(failure));
    if (failure != 0) {
        return 0;
    }
    if (is_earlier) {
        CAIRN_ASSERT(space->earlier_bytes >= oldest.bytes);
        space->earlier_bytes -= oldest.bytes;
        space->count--;
        memmove(space->earlier, space->earlier + 1, space->count * sizeof *space->earlier);
    }
    return oldest.bytes;
}

static void warn(const cairn_journal *journal)
{
    char text[300];

    (void)snprintf(text, sizeof text,
                   "the disk of the snapshots is nearly full, so the earlier contents of changed files were dropped; "
                   "the program continues, but %s",
                   journal->writer->is_broken ? "it cannot be resumed until the next snapshot: a failure before then "
                                                "needs --force or --start-over. Free some space"
                                              : "older snapshots cannot be resumed. Free some space");
    journal->options.warn(journal->options.context, text);
}

/* Gives segments up until a write of `bytes` fits above the reserve. The freed bytes are added up
 * here, since a file system may report them late. A write that would not fit even without the
 * journal is left to fail, so that the run can be resumed. */
static void make_space(cairn_journal *journal, uint64_t bytes)
{
    jn_space *space = &journal->space;

    if (held_bytes(journal) < TRIFLE_BYTES || jn_has_space(journal, bytes)) {
        return;
    }
    forget_removed(journal);
    const uint64_t held = held_bytes(journal);

    if (!is_large(space, held) || bytes > space->free + held || !may_give_way(journal)) {
        return;
    }
    for (uint64_t freed = 1; freed > 0 && bytes > spare_bytes(space) && is_large(space, held_bytes(journal));) {
        freed = give_up_oldest(journal);
        space->free += freed;
    }
    if (held_bytes(journal) < held) {
        warn(journal);
    }
}

/* Only what a write adds behind the file's end counts. One into a hole of a sparse file is taken to
 * need no space. */
void jn_make_space(cairn_journal *journal, const jn_state *file, uint64_t offset, uint64_t bytes)
{
    const uint64_t overwritten = file->size - jn_min(offset, file->size);

    if (file->device == journal->disk.shared_device && bytes > overwritten) {
        make_space(journal, bytes - overwritten);
    }
}

static void before_saving(void *context, uint64_t bytes)
{
    make_space(context, bytes);
}

/* The journal's own write has failed for lack of space, as a quota may show only when it is met.
 * The present segment has lost records. So the program can go on only if all segments are given up,
 * and otherwise the journal halts (serve.c). */
static void after_overflow(void *context)
{
    cairn_journal *journal = context;
    const jn_writer *writer = journal->writer;

    CAIRN_ASSERT(writer->failure == ENOSPC || writer->failure == EDQUOT);
    read_space(journal);
    forget_removed(journal);
    const uint64_t held = held_bytes(journal);

    if (held < TRIFLE_BYTES || !is_large(&journal->space, jn_max(held, writer->end)) || !may_give_way(journal)) {
        return;
    }
    for (uint64_t freed = 1; freed > 0 && !writer->is_broken;) {
        freed = give_up_oldest(journal);
    }
    if (writer->is_broken) {
        warn(journal);
    }
}

/* The segment that ends joins the list of earlier ones. If there is no memory for that, it stays on
 * the disk until it is pruned. */
void jn_watch_space(cairn_journal *journal, jn_writer *next)
{
    jn_space *space = &journal->space;
    jn_writer *last = journal->writer;

    next->owner = (jn_space_owner){journal, before_saving, after_overflow};
    if (last == NULL) {
        return;
    }
    last->owner = (jn_space_owner){0};
    if (last->held >= TRIFLE_BYTES && CAIRN_RESERVE(space->earlier, space->capacity, space->count + 1)) {
        space->earlier[space->count++] = (jn_share){last->name, last->held};
    }
    forget_removed(journal);
}
