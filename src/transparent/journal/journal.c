/* Opens and closes a rank's journal, starts and stops its thread, and cuts it for snapshots.
 * journal.h has the order of these calls, and a map of the journal.
 *
 * The ranks are cut at slightly different times, and may share files. A change that one rank makes
 * after its cut must not mix with those that another makes before its own. So a cut has two halves:
 *
 *   cairn_journal_cut      The program is stopped. The journal lists its open and mapped files
 *                          from /proc, refuses what a restore could not reproduce, and begins a
 *                          new segment. From now on, calls that would change a file wait.
 *   cairn_journal_release  All ranks have been cut, so no file is changing. The journal writes a
 *                          guard for each file that is open for writing, and lets the calls go on.
 *
 * A guard is an entry that describes a file although no change follows. An undo compares the file
 * with it, and so notices if something other than the job has changed the file since.
 *
 * With the option `watches_itself` (--undo-files), the journal runs in the program's own process.
 * The filter then outlasts each rollback, so the channel to it stays open (`keeps_channel`). */
#include "foundation/base/fail.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/intercept/host.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* ---------------------------------------------------------------- opening, watching and closing */

/* Makes the paths of the options absolute. Sets *about to the status of the journal's directory. */
static cairn_status resolve_directories(cairn_journal *journal, const cairn_journal_options *options,
                                        struct stat *about, cairn_error *error)
{
    if (realpath(options->directory, journal->directory) == NULL || stat(journal->directory, about) != 0) {
        return cairn_fail_errno(error, errno, options->directory, "open the journal");
    }
    const char *const unclaimed = options->unclaimed != NULL ? options->unclaimed : options->directory;
    const cairn_status status = cairn_path_absolute(journal->unclaimed, unclaimed, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_path_absolute(journal->tools, options->tools, error);
}

static cairn_status open_modules(cairn_journal *journal, cairn_error *error)
{
    const cairn_status status = jn_workdir_open(journal, error);

    memcpy(journal->disk.run_journal, journal->directory, sizeof journal->directory);
    jn_temporary_open(journal);
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_sharing_open(journal, error);
}

cairn_status cairn_journal_open(cairn_journal **out, const cairn_journal_options *options, cairn_error *error)
{
    cairn_status status = cairn_make_directories(options->directory, error);

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_journal *journal = calloc(1, sizeof *journal);
    char *data = malloc(JN_PAYLOAD_BYTES);
    char link[JN_LINK_BYTES];
    struct stat about = {0};

    if (journal == NULL || data == NULL) {
        free(journal);
        free(data);
        return cairn_fail_errno(error, ENOMEM, options->directory, "open the journal");
    }
    status = resolve_directories(journal, options, &about, error);
    if (status != CAIRN_OK) {
        free(journal);
        free(data);
        return status;
    }
    journal->options = *options;
    journal->data = data;
    journal->caller = JN_CALLER_CACHE;
    jn_disk_init(&journal->disk, about.st_dev);
    journal->recorder = (jn_recorder){.files = &journal->disk.files,
                                      .limits = jn_default_limits,
                                      .is_only_rank = options->ranks == 1,
                                      .forgets = jn_vouch_forgotten,
                                      .context = journal};
    for (int i = 0; i < 2; i++) {
        (void)jn_look_through(jn_link_of(link, getpid(), STDOUT_FILENO + i), false, &journal->streams[i]);
    }
    (void)pthread_mutex_init(&journal->syncing, NULL);
    (void)pthread_mutex_init(&journal->lock, NULL);
    status = open_modules(journal, error);
    if (status != CAIRN_OK) {
        cairn_journal_close(journal);
        return status;
    }
    jn_neighbours_open(journal);
    *out = journal;
    return CAIRN_OK;
}

const char *cairn_journal_of_run(const cairn_journal *journal)
{
    return journal->disk.run_journal;
}

/* Records how the program has left its files, and hands them and the segment over to the next sync.
 * While the writer *gathers*, it joins neighbouring records into one write. */
static void retire_segment(cairn_journal *journal)
{
    jn_recorder *recorder = &journal->recorder;

    jn_end_grants(journal);
    jn_writer_gather(journal->writer, true);
    jn_give_up_restarts(journal);
    jn_finish_calls(journal, true);
    jn_settle(recorder, true);
    jn_writer_gather(journal->writer, false);
    journal->cost.bytes += journal->writer != NULL ? journal->writer->end : 0;
    jn_report_cost(journal);
    jn_vouch_segment(journal); /* stores the facts about temporary files */
    jn_list_unsynced(journal);
    jn_recorder_reset(recorder);
    jn_forget_directories(&journal->disk);
    jn_forget_namings(&journal->namings);
    free(journal->writable.cells);
    free(journal->threads.cells);
    journal->writable = journal->threads = (jn_table){0};
    jn_writer_end(journal->retired);
    journal->retired = journal->writer;
    journal->writer = NULL;
}

bool jn_begin_segment(cairn_journal *journal, uint64_t generation, uint64_t attempt)
{
    const jn_name name = {"segment", generation, attempt, journal->options.rank};
    jn_writer *writer = jn_writer_new(journal->directory, name, journal->options.clock, &journal->disk.files);

    if (writer == NULL) {
        return false;
    }
    if (journal->writer == NULL) { /* only an undo begins a segment without one before it */
        jn_reset_turns(journal);
    }
    jn_watch_space(journal, writer);
    journal->listings.has_enough = false;
    retire_segment(journal);
    /* The segment may refer to the cut's copies of temporary files for old bytes
     * (store/loans.h). */
    writer->loans = journal->temporary.loans;
    journal->temporary.loans = NULL;
    journal->writer = writer;
    journal->recorder.log = &writer->log;
    return true;
}

void cairn_journal_give_inputs(cairn_journal *journal, bool gives)
{
    journal->gives_inputs = gives;
}

cairn_status cairn_journal_watch(cairn_journal *journal, cairn_error *error)
{
    if (journal->writer == NULL || journal->is_watching) {
        return cairn_fail(error, CAIRN_E_STATE, "the journal watches only once after each undo");
    }
    if (!journal->keeps_channel) {
        jn_warn_of_host(&journal->options, journal->tools);
        const cairn_status status = jn_channel_open(&journal->channel, journal->tools, error);

        if (status != CAIRN_OK) {
            return status;
        }
        /* Reading calls are stopped only if the owner wants to know them, if they need a claim, or
         * if they must not see what a rollback has left in place. */
        const bool stops_reads =
            journal->options.before_read != NULL || journal->sharing != NULL || journal->ahead.count > 0;

        journal->channel.reads = stops_reads ? JN_READS_OPENS : JN_READS_PASS;
        if (journal->options.before_listing != NULL) {
            journal->channel.reads = JN_READS_LISTINGS;
        }
        jn_load_doubts(journal);
        if (jn_has_hidden(journal) || journal->gives_inputs || journal->doubts.count > 0) {
            journal->channel.reads = JN_READS_LOOKUPS;
        }
        journal->cannot_record.status = CAIRN_OK;
    }
    journal->keeps_channel = journal->options.watches_itself;
    (void)pthread_mutex_lock(&journal->syncing);
    jn_forget_unsynced(journal); /* the undo has restored and synced those files */
    atomic_store(&journal->is_halted, false);
    (void)pthread_mutex_unlock(&journal->syncing);
    journal->is_closing = journal->has_unsaved_mapping = false;
    journal->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    const int failure = journal->wake < 0 ? errno : cairn_worker_start(&journal->worker, jn_serve, journal);
    if (failure != 0) {
        cairn_close(&journal->wake);
        jn_channel_close(&journal->channel);
        return cairn_fail_errno(error, failure, "the journal", "start its thread");
    }
    journal->is_watching = true;
    return CAIRN_OK;
}

int cairn_journal_attach(void *journal)
{
    return jn_channel_attach(&((const cairn_journal *)journal)->channel);
}

cairn_status cairn_journal_check(const cairn_journal *journal, cairn_error *error)
{
    jn_check_view(journal);
    if (journal->is_watching && atomic_load(&journal->is_halted) && !jn_has_lost_dir(journal)) {
        return cairn_fail(error, journal->halt.status, "%s", journal->halt.text);
    }
    return CAIRN_OK;
}

void cairn_journal_unwatch(cairn_journal *journal)
{
    jn_check_view(journal); /* the program may have ended for lack of its files */
    cairn_journal_release(journal);
    (void)pthread_mutex_lock(&journal->syncing);
    (void)pthread_mutex_lock(&journal->lock);
    if (journal->is_watching) {
        journal->is_closing = true;
        (void)eventfd_write(journal->wake, 1);
        (void)pthread_mutex_unlock(&journal->lock);
        cairn_worker_join(&journal->worker);
        (void)pthread_mutex_lock(&journal->lock);
        journal->is_watching = false;
        jn_guard_unmapped(journal);
        cairn_close(&journal->wake);
        if (!journal->keeps_channel) {
            journal->held_count = 0;
            jn_channel_close(&journal->channel);
        }
    }
    jn_scratch_track_written(journal);
    retire_segment(journal);
    jn_forget_turns(journal);
    jn_forget_listings(journal);
    jn_writer_end(journal->retired);
    journal->retired = NULL;
    jn_sharing_end_waits(journal->sharing);
    jn_caller_forget(&journal->caller);
    (void)jn_temporary_finish(journal->temporary.copies);
    journal->temporary.copies = NULL;
    jn_forget_mapped(journal);
    free(journal->names_left.cells);
    free(journal->aliased.cells);
    journal->names_left = journal->aliased = (jn_table){0};
    (void)pthread_mutex_unlock(&journal->lock);
    (void)pthread_mutex_unlock(&journal->syncing);
}

void cairn_journal_close(cairn_journal *journal)
{
    if (journal == NULL) {
        return;
    }
    cairn_journal_unwatch(journal);
    jn_disk_forget(&journal->disk);
    jn_forget_unsynced(journal);
    jn_free_named(&journal->open_files);
    jn_free_named(&journal->read_files);
    jn_free_named(&journal->directories);
    jn_free_named(&journal->long_paths);
    jn_mappers_close(&journal->mappers);
    jn_ahead_free(&journal->ahead);
    free(journal->doubts.cells);
    jn_neighbours_close(&journal->neighbours);
    jn_sharing_close(journal);
    (void)pthread_mutex_destroy(&journal->syncing);
    (void)pthread_mutex_destroy(&journal->lock);
    jn_track_compact(&journal->temporary, true);
    free(journal->temporary.layer.from_image.cells);
    jn_catalog_free(&journal->temporary.catalog);
    jn_items_free(&journal->numbered);
    jn_forget_facts(&journal->temporary.facts);
    jn_scratch_forget(&journal->temporary.scratch);
    cairn_strings_free(&journal->temporary.scratch.site_directories);
    cairn_workdir_free(&journal->workdir);
    jn_free_loans(journal->temporary.loans);
    free(journal->temporary.items);
    free(journal->temporary.hosts);
    free(journal->alias_logs.names);
    free(journal->space.earlier);
    free(journal->held);
    free(journal->restarts.items);
    free(journal->mapped);
    free(journal->deleted);
    free(journal->running);
    free(journal->data);
    free(journal);
}

/* ---------------------------------------------------------------- the program's open files */

/* The first recorded call of each thread adds it to `threads`. */
bool cairn_journal_has_changes(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    const bool has_changes = journal->threads.count > 0;
    (void)pthread_mutex_unlock(&journal->lock);
    return has_changes;
}

/* Finds the path of the node behind a link in /proc. Returns whether it has one that rolls back. */
static bool find_recorded_path(cairn_journal *journal, const char *link, jn_location *location)
{
    return jn_find_open_file(journal, link, location) == 0 && location->path != NULL &&
           jn_rolls_back(journal, location);
}

/* Whether a link in /proc leads to a regular file that has a name and rolls back. The caller frees
 * the location in any case. */
static bool find_recorded_file(cairn_journal *journal, const char *link, jn_location *location)
{
    return jn_look_through(link, false, &location->state) == 0 && S_ISREG(location->state.mode) &&
           find_recorded_path(journal, link, location);
}

bool cairn_journal_rolls_back(cairn_journal *journal, int fd, char path[static CAIRN_PATH_BYTES])
{
    char link[JN_LINK_BYTES];
    jn_location location = {0};

    (void)pthread_mutex_lock(&journal->lock);
    const bool rolls_back = find_recorded_file(journal, jn_link_of(link, getpid(), fd), &location);
    (void)pthread_mutex_unlock(&journal->lock);
    (void)snprintf(path, CAIRN_PATH_BYTES, "%s", rolls_back ? location.path : "");
    jn_location_free(&location);
    return rolls_back;
}

/* A job script and its steps must know which directories and FIFOs the others have open. If there
 * is no memory to list a directory, another part's removal of it counts as a foreign change. */
static void inspect_directory_or_fifo(cairn_journal *journal, const char *link)
{
    jn_location location = {0};

    if (journal->sharing == NULL || jn_look_through(link, false, &location.state) != 0) {
        return;
    }
    if (S_ISFIFO(location.state.mode)) {
        char path[CAIRN_PATH_BYTES] = "";

        (void)!readlink(link, path, sizeof path - 1);
        jn_note_open_fifo(journal, &(jn_location){.path = path, .state = location.state});
    } else if (S_ISDIR(location.state.mode) && find_recorded_path(journal, link, &location)) {
        (void)jn_add_named(&journal->directories, location.path, &location.state, false);
    }
    jn_location_free(&location);
}

static bool has_append_flag(cairn_journal *journal, pid_t process, const char *descriptor)
{
    uint64_t position = 0;
    uint64_t flags = 0;

    return jn_read_position(&journal->caller, process, (int)cairn_leading_i64(descriptor, -1), &position, &flags) ==
               0 &&
           (flags & O_APPEND) != 0;
}

/* Adds a file to the lists of the cut. One that is only read is listed if it needs a claim.
 * `descriptor` is its number, as text. */
static cairn_status list_open_file(cairn_journal *journal, pid_t process, const char *descriptor,
                                   const jn_location *location, bool writes, cairn_error *error)
{
    jn_named_list *const list = writes ? &journal->open_files : &journal->read_files;

    if (!writes && !jn_claims_read(journal->sharing, location->path)) {
        return CAIRN_OK;
    }
    if (!jn_add_named(list, location->path, &location->state, false)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
    }
    if (writes) {
        list->items[list->count - 1].appends = has_append_flag(journal, process, descriptor);
    }
    return CAIRN_OK;
}

/* Lists the mappings, the working directory and the descriptors of a stopped process. A file that
 * is only read matters in a job script and its steps, or if its name was removed. */
static cairn_status inspect(cairn_journal *journal, pid_t process, cairn_error *error)
{
    cairn_status status = jn_inspect_mappings(journal, process, error);
    char directory[JN_LINK_BYTES];
    char link[CAIRN_PATH_BYTES];

    inspect_directory_or_fifo(journal, jn_link_of(directory, process, AT_FDCWD));
    (void)snprintf(directory, sizeof directory, JN_PROC "/%d/fd", process);
    CAIRN_DIR_EACH(entry, directory) {
        jn_location location = {0};
        struct stat about;

        if (status != CAIRN_OK || fstatat(entry.fd, entry.name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        /* The mode of the link is that of the descriptor. */
        const bool writes = (about.st_mode & S_IWUSR) != 0;

        (void)cairn_path_join(link, directory, entry.name);
        if (journal->options.is_untouched != NULL && journal->options.is_untouched(journal->options.context, link)) {
            continue;
        }
        inspect_directory_or_fifo(journal, link);
        if ((writes || journal->sharing != NULL) && find_recorded_file(journal, link, &location)) {
            status = list_open_file(journal, process, entry.name, &location, writes, error);
        } else {
            status = jn_inspect_deleted(journal, link, writes, error);
        }
        jn_location_free(&location);
    }
    return status;
}

/* channel.first is the process that has installed the filter, from which all others descend. */
static cairn_status inspect_all(cairn_journal *journal, cairn_error *error)
{
    cairn_status status = inspect(journal, journal->channel.first, error);
    size_t count = 0;
    pid_t *pids = cairn_descendants(journal->channel.first, &count);

    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        status = inspect(journal, pids[i], error);
    }
    free(pids);
    return status;
}

/* ---------------------------------------------------------------- the cut and its release */

/* Once all ranks are released, one on another host may record the size and the bytes of a file that
 * this rank has written. So the writes must be at the server by then. NFS sends them when a file is
 * closed, and before it tells its time. */
static void flush_open_files(cairn_journal *journal)
{
    const jn_files *files = &journal->disk.files;

    for (size_t i = 0; i < journal->open_files.count; i++) {
        const jn_named *file = &journal->open_files.items[i];
        jn_state state = {.device = file->device, .inode = file->inode};
        const jn_known *known = jn_knows(&journal->recorder, &state);

        /* retire_segment flushes the files that still have the path under which they were written.
         * A look at the others does it here. */
        if (known != NULL && known->is_remote && strcmp(known->path, file->path) != 0) {
            (void)files->look(files->context, file->path, true, &state);
        }
    }
}

static cairn_status inspect_and_check(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    cairn_status status = journal->is_watching && journal->channel.first > 0 ? inspect_all(journal, error) : CAIRN_OK;

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_check_mapped(journal, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_check_deleted(journal, attempt, error);
}

/* Copies the temporary files, and begins the new segment with what carries over from the last
 * one. */
static cairn_status begin_attempt(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    cairn_status status = jn_temporary_save(journal, attempt, error);

    if (status != CAIRN_OK) {
        return status;
    }
    /* Otherwise the segment might replace an earlier one. */
    CAIRN_ASSERT(attempt > journal->writer->name.attempt);
    if (!jn_begin_segment(journal, journal->writer->name.generation, attempt)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
    }
    jn_sharing_cut(journal, attempt);
    status = jn_record_ahead(journal, error);
    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < journal->mapped_count; i++) {
        if (!jn_table_set(&journal->writable, journal->mapped[i].inode, 0, 1)) {
            (void)cairn_fail(&journal->cannot_record, CAIRN_E_STATE, "no memory for the journal");
        }
    }
    return CAIRN_OK;
}

static cairn_status cut(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    if (journal->writer == NULL || attempt <= journal->writer->name.attempt) {
        return cairn_fail(error, CAIRN_E_INVALID, "the journal cannot be cut for attempt %" PRIu64 " now", attempt);
    }
    if (journal->is_watching && journal->cannot_record.status != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_STATE, "%s", journal->cannot_record.text);
    }
    if (cairn_journal_check(journal, NULL) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_STATE, "%s", journal->halt.text);
    }
    jn_free_named(&journal->open_files);
    jn_free_named(&journal->read_files);
    jn_free_named(&journal->directories);
    jn_forget_mapped(journal);
    cairn_status status = inspect_and_check(journal, attempt, error);

    jn_forget_deleted(journal);
    flush_open_files(journal);
    if (status == CAIRN_OK) {
        status = begin_attempt(journal, attempt, error);
    }
    if (status != CAIRN_OK) { /* the last segment continues, and has the mapped files' old bytes */
        jn_forget_mapped(journal);
    }
    return status;
}

cairn_status cairn_journal_cut(cairn_journal *journal, uint64_t attempt, cairn_journal_position *position,
                               cairn_error *error)
{
    cairn_journal_release(journal);
    (void)pthread_mutex_lock(&journal->lock);
    jn_give_up_restarts(journal);
    jn_finish_turns(journal, true); /* other ranks may need them to reach their own cut */
    const cairn_status status = cut(journal, attempt, error);
    if (status == CAIRN_OK) {
        journal->is_holding = true;
        journal->keeps_open_files = false;
        *position = (cairn_journal_position){attempt, journal->writer->name.generation};
    }
    (void)pthread_mutex_unlock(&journal->lock);
    return status;
}

/* Notes for cairn_journal_confirm whether an open file has left its path since this rank's cut.
 * Only a rank that was cut later can have done that, so a job of one rank needs no check. */
static void check_open_paths(cairn_journal *journal)
{
    journal->overtaken.status = CAIRN_OK;
    for (size_t i = 0; journal->options.ranks > 1 && i < journal->open_files.count; i++) {
        const jn_named *file = &journal->open_files.items[i];
        jn_state now;

        if (jn_look(file->path, &now) == 0 && (now.mode == 0 || now.inode != file->inode)) {
            (void)cairn_fail(&journal->overtaken, CAIRN_E_AGAIN,
                             "%s, which the program has open, was removed or renamed meanwhile", file->path);
            return;
        }
    }
}

cairn_status cairn_journal_confirm(cairn_journal *journal, cairn_error *error)
{
    (void)pthread_mutex_lock(&journal->lock);
    const cairn_error found = journal->overtaken;
    (void)pthread_mutex_unlock(&journal->lock);

    return found.status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, found.status, "%s", found.text);
}

/* Writes a guard for each file that is open for writing. One that cannot be taken or written leaves
 * its file unchecked until the rank changes it. */
static void guard_open_files(cairn_journal *journal)
{
    const cairn_journal_options *options = &journal->options;

    for (size_t i = 0; i < journal->open_files.count; i++) {
        const jn_named *file = &journal->open_files.items[i];

        if (options->is_input != NULL && options->is_input(options->context, file->path)) {
            continue;
        }
        (void)jn_note_guard(&journal->recorder, file->path, file->appends ? JN_APPEND : 0);
        /* At a stop, a *spare* hard link lets the undo bring back a file that something else
         * removes before the resume. */
        if (journal->keeps_open_files) {
            (void)jn_note_kept(&journal->recorder, file->path, JN_SPARE);
        }
    }
}

/* The guards are taken only now, since other ranks may have written to the files until their
 * cuts. */
void cairn_journal_release(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    if (journal->is_holding) {
        check_open_paths(journal);
        jn_writer_gather(journal->writer, true);
        guard_open_files(journal);
        jn_writer_gather(journal->writer, false);
        if (jn_writer_start_over(journal->writer)) {
            /* The guards could not be written, and are dropped. The disk may have space by the next
             * change. */
            jn_recorder_reset(&journal->recorder);
        }
        jn_disk_forget(&journal->disk);
        journal->is_holding = false;
        if (journal->is_watching) {
            (void)eventfd_write(journal->wake, 1);
        }
    }
    (void)pthread_mutex_unlock(&journal->lock);
}
