/* Saves the program when its rank records a snapshot. To the snapshot protocol, the companion is a
 * rank like any other, whose state happens to be a program. It registers these states:
 *
 *   "image"    the program's processes unless it has ended, then its slices of shared MPI windows
 *   "program"  whether the program still runs, and for how long it has run
 *   "journal"  the position in the journal to which the program's files must roll back
 *
 * relay/state.c adds the messages in flight, and streams.c the standard streams. In each attempt
 * the runtime calls the following functions (rank/snapshot/captured.h):
 *
 *   prepare       calls the user's hook, if there is one (hook.c)
 *   begin         stops the program, and marks that instant in its messages and files
 *   capture       describes its processes, and copies as much of their memory as fits
 *   end           lets it continue, unless hold.c has a reason to keep it stopped
 *   all_recorded  lets it change files again, since all ranks have now recorded
 *   sync_files    makes its files durable, before the rank's part of the snapshot counts
 *
 * Loading a snapshot only fills in the companion's fields. begin.c makes processes of them. */
#include "transparent/companion/companion.h"

#include "foundation/base/invariant.h"
#include "foundation/base/pack.h"
#include "foundation/os/detour.h"
#include "foundation/rundir/steps/provisional.h"
#include "rank/snapshot/captured.h"
#include "transparent/companion/awaited.h"
#include "transparent/companion/build_tool.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/given/given.h"
#include "transparent/companion/hook.h"
#include "transparent/companion/native.h"
#include "transparent/companion/part.h"
#include "transparent/image/host/files.h"

#include <stdlib.h>
#include <string.h>

/* An image has the code of its release's preloaded libraries, which share memory with the
 * companion. So only a snapshot with an equal number loads. It changes with any state of this
 * directory; the relay and the image have numbers of their own for the memory. */
#ifndef LAYOUT_VERSION /* a test builds another */
#define LAYOUT_VERSION 1
#endif
#define STATE_GONE 3 /* is stored in place of PROGRAM_RUNS if a wait status follows the age */

/* ---------------------------------------------------------------- the state "program" */

static cairn_status save_program(void *context, cairn_sink *sink)
{
    const companion *const c = context;
    cairn_pack pack = {0};

    cairn_pack_u32(&pack, LAYOUT_VERSION);
    cairn_pack_text(&pack, c->process->run, strlen(c->process->run));
    cairn_pack_u8(&pack, (c->saved.is_gone ? STATE_GONE : (uint8_t)c->saved.state) | c->saved.hook);
    cairn_pack_u64(&pack, c->saved.age_ms);
    if (c->saved.is_gone) {
        cairn_pack_u32(&pack, (uint32_t)c->saved.wait_status);
    }
    const bool ok = cairn_journal_save_inodes(c->journal, &pack);
    const cairn_status status = ok ? cairn_sink_write(sink, pack.data, pack.bytes) : CAIRN_E_NOMEM;
    free(pack.data);
    return status;
}

/* Refuses a snapshot of another layout or run, and leaves the reason in c->refusal for main.c. */
static cairn_status load_program(void *context, const void *data, size_t bytes, uint32_t old_rank, uint32_t old_count)
{
    companion *const c = context;
    cairn_unpack unpack = {.data = data, .bytes = bytes};
    const uint32_t version = cairn_unpack_u32(&unpack);
    size_t run_bytes = 0;

    (void)old_rank;
    (void)old_count;
    if (!unpack.bad && version != LAYOUT_VERSION) {
        return cairn_fail(&c->refusal, CAIRN_E_VERSION,
                          "it was taken by another release of Cairn, with layout %u instead of %u; resume with that "
                          "release",
                          version, LAYOUT_VERSION);
    }
    const uint8_t *const run = cairn_unpack_text(&unpack, &run_bytes);
    const uint8_t byte = cairn_unpack_u8(&unpack);
    const uint8_t hook = byte & (HOOK_CALLED | HOOK_AT_RISK);
    const uint8_t state = byte ^ hook;
    saved_program saved = {.is_gone = state == STATE_GONE, .hook = hook, .age_ms = cairn_unpack_u64(&unpack)};

    saved.state = saved.is_gone ? PROGRAM_RUNS : (program_state)state;
    saved.wait_status = saved.is_gone ? (int)cairn_unpack_u32(&unpack) : 0;
    saved.position = c->saved.position; /* the state "journal" */
    if (unpack.bad || state > STATE_GONE) {
        return cairn_fail(&c->refusal, CAIRN_E_CORRUPT, "its state \"program\" is damaged");
    }
    if (run_bytes != strlen(c->process->run) || memcmp(run, c->process->run, run_bytes) != 0) {
        return cairn_fail(&c->refusal, CAIRN_E_MISMATCH,
                          "it is of another run, whose files cannot be rolled back any more");
    }
    c->saved = saved;
    c->inodes.bytes = 0;
    cairn_pack_bytes(&c->inodes, unpack.data + unpack.at, cairn_unpack_left(&unpack));
    return cairn_pack_ok(&c->inodes) ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* ---------------------------------------------------------------- an attempt */

/* Gives this attempt up, and keeps the cause for a warning. CAIRN_E_PEER means that the program has
 * just ended or died. That needs no warning, since the event loop deals with it next. */
static cairn_status refuse(companion *c, const cairn_error *cause)
{
    if (cause->status == CAIRN_E_PEER) {
        return CAIRN_E_AGAIN;
    }
    c->obstacle = *cause;
    return cause->status;
}

static const cairn_error *obstacle(void *context)
{
    const companion *const c = context;

    return c->obstacle.status != CAIRN_OK ? &c->obstacle : NULL;
}

/* Stops every thread of the program, wherever it is. A program that has ended needs no stop. */
static cairn_status stop_program(companion *c, uint64_t attempt, cairn_error *error)
{
    if (c->is_ending) {
        return cairn_fail(error, CAIRN_E_PEER, "the run ends");
    }
    if (c->rank == 0 ? cairn_detour_check(NULL) : cairn_detour_poll()) { /* one refusal ends the attempt */
        return cairn_fail(error, CAIRN_E_STATE, "the run has lost its directory");
    }
    if (native_is_on()) { /* its MPI would be disturbed for nothing */
        return part_check_ties(c, 0, error);
    }
    if (program_observe(c) != PROGRAM_RUNS) {
        return CAIRN_OK;
    }
    if (hook_admit(c, attempt, error) != CAIRN_OK) {
        return error->status;
    }
    connections_before_stop(c);
    const cairn_status stopped = cairn_tree_stop(c->program.tree, error);
    const cairn_tree_attempt facts = {cairn_captured_newest(c->process), cairn_captured_is_last(c->process)};
    const cairn_status status = cairn_tree_note_attempt(c->program.tree, facts, stopped, error);

    c->is_stopped_for_it = status == CAIRN_OK;
    if (status == CAIRN_OK) {
        cairn_journal_note_stop(c->journal);
    }
    return status;
}

/* Checks that no failure would be saved. This must follow the stop: otherwise a snapshot could hold
 * a script that has just seen its program die, and every restore would repeat that failure. */
static cairn_status check_program(companion *c, cairn_error *error)
{
    switch (program_observe(c)) {
    case PROGRAM_RUNS:
        if (cairn_relay_get_report(c->relay).has_erred) { /* a resume would end without the report of the error */
            return cairn_fail(error, CAIRN_E_PEER, "the program is about to abort");
        }
        return c->program.missed_at <= 0 ? CAIRN_OK : cairn_fail(error, CAIRN_E_PEER, "the program has died");
    case PROGRAM_DONE:
    case PROGRAM_DONE_WITHOUT_MPI:
        return c->program.tree == NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_PEER, "the program has just ended");
    case PROGRAM_LINGERS:
        return cairn_fail(error, CAIRN_E_AGAIN, "the program has ended, but a process that it started still runs");
    default:
        return cairn_fail(error, CAIRN_E_PEER, "the program has failed");
    }
}

/* Marks the cut in the shared windows and in the journal, if the stopped program may be saved. */
static cairn_status mark_cut(companion *c, uint64_t attempt, cairn_journal_position *position, cairn_error *error)
{
    cairn_status status = cairn_windows_cut(c->windows, attempt, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = check_program(c, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = part_check_ties(c, attempt, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_journal_cut(c->journal, attempt, position, error);
}

/* A repeated `3>file` empties that file even if the program has closed it. It is filled again then, and so
 * must not count as a finished output that has changed. */
static void keep_marked(void *outputs, const char *path)
{
    cairn_outputs_mark(outputs, path, CAIRN_CHANGE_WRITES, 0);
}

/* The rank records. Memory, messages and files are all marked while the program is stopped, so they
 * show the same instant. */
static cairn_status begin(void *context, uint64_t attempt)
{
    companion *const c = context;
    saved_program now = {0};
    cairn_error error;

    hold_release(c); /* the last attempt is over */
    c->obstacle.status = CAIRN_OK;
    const cairn_status stopped = c->debugging.is_on
                                     ? cairn_fail(&error, CAIRN_E_STATE, "the debugger's copy takes no snapshots")
                                     : stop_program(c, attempt, &error);

    /* Even a failed attempt stamps the lanes. They would stay shut if only the other rank did. */
    cairn_relay_cut(c->relay, attempt);
    if (stopped != CAIRN_OK || mark_cut(c, attempt, &now.position, &error) != CAIRN_OK) {
        return refuse(c, &error);
    }
    CAIRN_ASSERT(c->program.state <= PROGRAM_DONE_WITHOUT_MPI); /* load_program accepts no other */
    native_note_cut(c, attempt);
    build_tool_after_cut(c);
    cairn_streams_cut_terminal(c->streams, attempt);
    connections_cut(attempt);
    cairn_inputs_cut(c->inputs, attempt);
    cairn_outputs_cut(c->outputs, c->journal, attempt);
    given_each_output(cairn_streams_given(c->streams), keep_marked, c->outputs);
    now.state = c->program.state;
    now.hook = now.state == PROGRAM_RUNS ? hook_flags() : 0;
    now.is_gone = c->program.tree != NULL && cairn_tree_is_program_gone(c->program.tree, &now.wait_status);
    now.age_ms = (uint64_t)(1e3 * (cairn_monotonic() - c->program.born_at));
    c->saved = now;
    return CAIRN_OK;
}

/* Reads a range of the state "image" into the buffer: the process image, followed by the slices of
 * windows. Any thread may call this. */
static const void *view_state(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    const companion *const c = context;
    const uint64_t border = c->hold.image_bytes;
    const uint64_t image_left = offset < border ? border - offset : 0;
    const size_t first = image_left < bytes ? (size_t)image_left : bytes; /* come from the image */

    if (first > 0) {
        const cairn_byte_source image = cairn_tree_image_source(c->hold.image);

        if (image.view(image.context, offset, first, buffer, error) == NULL) {
            return NULL;
        }
    }
    if (first == bytes) {
        return buffer;
    }
    const cairn_status status =
        cairn_windows_read(c->windows, offset + first - border, bytes - first, (char *)buffer + first, error);

    return status == CAIRN_OK ? buffer : NULL;
}

/* Replaces the list of mapped files that have yet to be copied, and returns the previous list. */
static cairn_tree_files *exchange_files(companion *c, cairn_tree_files *files)
{
    (void)pthread_mutex_lock(&c->files_mutex);
    cairn_tree_files *const before = c->files;
    c->files = files;
    (void)pthread_mutex_unlock(&c->files_mutex);
    return before;
}

/* Hands the image to the snapshot. What does not fit into free memory is lent: the writer reads it
 * straight from the program, which stays stopped until `returned` is called. */
static cairn_status capture(void *context, cairn_capture *into)
{
    companion *const c = context;
    hold *const own = &c->hold;
    uint64_t lent_bytes = 0;
    cairn_error error;

    CAIRN_ASSERT(c->program.tree == NULL || c->is_stopped_for_it);
    if (c->program.tree != NULL && program_capture(c, &own->image, &error) != CAIRN_OK) {
        hook_note_obstacle(&error);
        return refuse(c, &error);
    }
    cairn_inputs_adopt_open(c->inputs);
    own->image_bytes = own->image != NULL ? cairn_tree_image_bytes(own->image) : 0;
    own->is_lent = true;
    const size_t slice_bytes = cairn_windows_slice_bytes(c->windows);
    const cairn_captured_state state = {.source = {.view = view_state, .context = c},
                                        .bytes = own->image_bytes + slice_bytes,
                                        .late_bytes = slice_bytes};

    if (cairn_capture_give(into, &state, &lent_bytes, &error) != CAIRN_OK) {
        hold_returned(c);
        return refuse(c, &error);
    }
    own->has_image = true;
    own->are_slices_lent = lent_bytes > own->image_bytes;
    if (c->program.tree != NULL) {
        cairn_tree_files_free(exchange_files(c, cairn_tree_take_files(c->program.tree)));
    }
    return CAIRN_OK;
}

static void returned(void *context)
{
    hold_returned(context);
}

static void end(void *context)
{
    hook_after_cut();
    hold_after_cut(context);
}

/* Files carry information between ranks as messages do, but without markers. So the journal has
 * held back the program's changes to files until now. */
static void all_recorded(void *context)
{
    cairn_journal_release(((companion *)context)->journal);
    hold_all_recorded(context);
}

/* ---------------------------------------------------------------- in the writer's thread */

/* Copies the executable and the libraries that the image maps into DIR, so that a restore does not
 * depend on the originals. A late writer may find the list of the next attempt here. So after a
 * failure it puts the list back, unless a newer one has come. */
static cairn_status keep_files(companion *c, cairn_error *error)
{
    cairn_tree_files *files = exchange_files(c, NULL);
    const cairn_status status = files == NULL ? CAIRN_OK : cairn_tree_files_keep(files, error);

    if (status == CAIRN_E_FULL && c->count == 1) { /* a quota may show only when it is met */
        cairn_mapped_files_take_back(files);
    }
    (void)pthread_mutex_lock(&c->files_mutex);
    if (status != CAIRN_OK && c->files == NULL) {
        c->files = files;
        files = NULL;
    }
    (void)pthread_mutex_unlock(&c->files_mutex);
    cairn_tree_files_free(files);
    return status;
}

/* The journal can undo later changes, but cannot repeat earlier ones. So all that the program has
 * written before the cut must be durable before the snapshot is committed. */
static cairn_status sync_files(void *context, cairn_error *error)
{
    companion *const c = context;
    cairn_status status = cairn_outputs_sync(c->outputs, c->journal, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_journal_confirm(c->journal, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_streams_sync(c->streams, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_inputs_sync(c->inputs, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return keep_files(c, error);
}

/* Drops the journal's entries that no remaining snapshot needs. A provisional step of a job script
 * keeps them all, since it may have to roll back to its start. So may ranks that need their own MPI. */
static void pruned(void *context, uint64_t oldest_snapshot)
{
    const companion *const c = context;

    if ((!c->is_step || cairn_provisional_attempt(c->process->dir) == 0) && !native_keeps_start(c)) {
        cairn_journal_prune(c->journal, oldest_snapshot);
    }
}

/* ---------------------------------------------------------------- loading and registering */

static void load_image(void *context, const cairn_byte_source *source, size_t bytes)
{
    companion *const c = context;

    c->image = source;
    c->image_bytes = bytes;
}

static size_t estimate(void *context)
{
    return ((companion *)context)->program.memory;
}

static void measure(void *context)
{
    program_measure(context);
}

static cairn_status protect_small_states(companion *c)
{
    const uint64_t words = sizeof c->saved.position / sizeof(uint64_t);
    cairn_status status = cairn_protect_callbacks(c->process, "program", save_program, load_program, c, 0, NULL);

    if (status != CAIRN_OK) {
        return status;
    }
    /* The position is a plain array, because `cairn verify` reads it too. */
    _Static_assert(sizeof c->saved.position % sizeof(uint64_t) == 0, "the array holds the whole position");
    status = cairn_protect_array(c->process, "journal", CAIRN_U64, 1, &words, &c->saved.position, NULL);
    if (status == CAIRN_OK && c->is_step) {
        status = cairn_protect_array(c->process, "signals", CAIRN_U64, 1, &(uint64_t){1}, &c->signals_delivered, NULL);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return c->is_script ? awaited_protect(c) : CAIRN_OK;
}

cairn_status capture_protect(companion *c)
{
    static cairn_capturer capturer = {.begin = begin,
                                      .capture = capture,
                                      .end = end,
                                      .all_recorded = all_recorded,
                                      .returned = returned,
                                      .sync = sync_files,
                                      .pruned = pruned,
                                      .load = load_image,
                                      .estimate = estimate,
                                      .measure = measure,
                                      .cause = obstacle,
                                      .refused = obstacles_add,
                                      .keeps_failing = obstacles_add_failure};
    const cairn_status status = protect_small_states(c);

    capturer.prepare = hook_is_on() ? hook_prepare : NULL;
    return status == CAIRN_OK ? cairn_protect_captured(c->process, "image", &capturer, c) : status;
}
