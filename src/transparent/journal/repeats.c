/* After a rollback the program repeats its calls, but the effects of some are still there, because
 * other jobs use them too. They are *ahead* of the program (core/ahead.h). This file answers such
 * calls, so that the program sees what it saw the first time, and nothing is doubled:
 *
 *   - An append whose bytes are ahead succeeds without being made.
 *   - An open for reading gets a copy of the file that lacks those bytes.
 *   - A mkdir of a directory that is ahead succeeds.
 *   - An open that would empty the file again halts the run, if others have appended to it.
 *   - So does an append of other bytes than those that are ahead, unless the user gives --force.
 *
 * For example, a job appends "7 done" to a summary, another job appends "8 done", and the first
 * rolls back. Both lines stay, and its second `echo 7 done >>summary` writes nothing.
 *
 * Each rank loads its list from the log of the undo, and stores the rest of it again at each cut.
 * What is still ahead when the run ends makes it inexact (rundir/inexact.h).
 *
 * A node of the list has the `bytes` that are ahead at its path, and says in `left` what else is: a
 * directory, a hidden file, or a file that the job has created by a call that would empty it now
 * (JN_LEFT_CREATED). After jn_ahead_catch_up only the bytes are still ahead. They are *abandoned*
 * once too many appends in a row have not matched them. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/audit.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#define COPY_BYTES   ((uint64_t)64 << 20) /* at most, of a file that is copied for a reader */
#define SEARCH_BYTES ((size_t)256 << 10)

/* The `mode` of a JN_AHEAD entry is a rank. Each rank takes its own entries. It also takes the
 * hidden files of the others, and lists those under JN_ANY_RANK. */
static cairn_status load_entry(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                               cairn_error *error)
{
    cairn_journal *journal = context;
    char path[CAIRN_PATH_BYTES];
    const bool is_own = entry->mode % journal->options.ranks == journal->options.rank;

    (void)log_offset;
    if (entry->kind != JN_AHEAD || (!is_own && !jn_ahead_entry_is_hidden(entry))) {
        return CAIRN_OK;
    }
    (void)snprintf(path, sizeof path, "%.*s", (int)entry->payload_bytes, payload);
    jn_use_present_path(journal, path);
    if (!jn_ahead_load(&journal->ahead, path, is_own ? journal->options.rank : JN_ANY_RANK, entry)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
    }
    return CAIRN_OK;
}

cairn_status jn_load_ahead(cairn_journal *journal, jn_name log, cairn_error *error)
{
    jn_header header;
    int64_t mtime = 0;
    cairn_status status = jn_read_header(journal->directory, log, &header, &mtime, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_read_entries(journal->directory, log, &header, false, load_entry, journal, error);
    jn_review_hidden(journal);
    return status;
}

cairn_status jn_record_ahead(cairn_journal *journal, cairn_error *error)
{
    const jn_log *log = &journal->writer->log;

    jn_review_hidden(journal);
    const int failure = jn_ahead_put(&journal->ahead, log) ? log->commit(log->context, true) : 0;

    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, journal->directory, "write the journal");
}

static jn_ahead_node *find(const cairn_journal *journal, const char *path)
{
    return path != NULL ? jn_ahead_find(&journal->ahead, path, JN_ANY_RANK) : NULL;
}

void jn_refuse(jn_request *request, const char *format, ...)
{
    cairn_journal *journal = request->journal;
    va_list arguments;

    if (!atomic_load(&journal->is_halted)) {
        journal->halt.status = CAIRN_E_CORRUPT; /* for its exit status */
        va_start(arguments, format);
        (void)vsnprintf(journal->halt.text, sizeof journal->halt.text, format, arguments);
        va_end(arguments);
        atomic_store(&journal->is_halted, true);
    }
    request->is_answered = true;
}

/* ---------------------------------------------------------------- appends */

int jn_peek_vectors(const jn_request *request, uint64_t address, struct iovec *parts, size_t count)
{
    jn_channel *channel = &request->journal->channel;
    uint32_t narrow[IOV_MAX][2]; /* the iovecs of a 32-bit program */

    if (request->call->architecture == CAIRN_ARCH_AUDIT) {
        return jn_peek(channel, request->call->thread, address, parts, count * sizeof *parts);
    }
    const int failure = jn_peek(channel, request->call->thread, address, narrow, count * sizeof *narrow);

    for (size_t i = 0; failure == 0 && i < count; i++) {
        parts[i] = (struct iovec){(void *)(uintptr_t)narrow[i][0], narrow[i][1]};
    }
    return failure;
}

/* Returns all the data of a write, to be freed, or NULL. */
static char *fetch_all(jn_request *request, const jn_data *data, size_t length)
{
    jn_channel *channel = &request->journal->channel;
    const pid_t thread = request->call->thread;
    struct iovec parts[IOV_MAX];
    const size_t count = data->is_vector ? jn_min(data->count, IOV_MAX) : 1;
    char *all = malloc(length);
    size_t used = 0;

    parts[0] = (struct iovec){(void *)data->address, data->count};
    bool ok = all != NULL && (!data->is_vector || jn_peek_vectors(request, data->address, parts, count) == 0);

    for (size_t i = 0; ok && i < count; i++) {
        const size_t bytes = jn_min(parts[i].iov_len, length - used);

        ok = bytes == 0 || jn_peek(channel, thread, (uint64_t)parts[i].iov_base, all + used, bytes) == 0;
        used += bytes;
    }
    if (!ok || used != length) {
        free(all);
        return NULL;
    }
    return all;
}

/* Records and makes an append for the program. If only the start of its write is ahead, the journal
 * writes the rest, since many programs ignore a short write. Returns 0 or an errno. */
static int append_rest(cairn_journal *journal, int fd, const jn_target *target, const char *data, size_t bytes)
{
    const jn_entry change = {.flags = JN_WRITE | JN_APPEND | JN_DIGEST,
                             .length = bytes,
                             .digest = journal->disk.files.digest(data, jn_min(bytes, JN_PAYLOAD_BYTES))};
    uint32_t file = 0;
    int failure = jn_note_change(&journal->recorder, target, change, &file);

    if (failure != 0) {
        return failure;
    }
    journal->has_new_calls = true;
    failure = jn_commit(&journal->recorder);
    if (failure == 0 && !cairn_write_all(fd, data, bytes)) {
        failure = errno;
    }
    jn_finish(&journal->recorder, file, failure == 0 ? JN_SUCCEEDED : JN_FELL_SHORT);
    return failure;
}

/* Tells the program that its append has succeeded, and only then notes that. If a signal has ended
 * the call's wait, the call comes again, and must find its bytes still ahead. */
static void answer_append(jn_request *request, jn_ahead_node *node, const jn_target *target, const jn_append *append,
                          jn_repeat repeat)
{
    cairn_journal *journal = request->journal;
    const size_t rest = append->length - repeat.length;
    int fd = rest > 0 ? jn_open(target->access, O_WRONLY | O_APPEND) : -1;
    int failure = 0;
    cairn_error cause;

    request->is_answered = rest == 0 || fd >= 0;
    if (request->is_answered && jn_channel_complete(&journal->channel, request->call, (int64_t)append->length)) {
        const jn_target own = {target->path, node->path, target->state};

        failure = rest > 0 ? append_rest(journal, fd, &own, append->data + repeat.length, rest) : 0;
        failure = jn_ahead_take(node, repeat) ? failure : ENOMEM;
    }
    if (fd >= 0 && close(fd) != 0 && failure == 0) {
        failure = errno;
    }
    if (failure != 0) {
        (void)cairn_fail_errno(&cause, failure, node->path, "append");
        jn_halt_for_loss(journal, &cause, "`cairn resume` repeats the work since the last snapshot");
    }
}

/* The program writes a line in pieces. The first ones were ahead, and so were not written
 * (node->line), but the present one differs. The new line needs its beginning too, so this appends
 * those pieces. Their old copy counts as ahead again. */
static void repeat_line(jn_request *request, jn_ahead_node *node, jn_target *target, char *buffer)
{
    cairn_journal *journal = request->journal;
    const jn_files *files = &journal->disk.files;
    const jn_range line = node->line;
    const jn_target own = {target->path, node->path, target->state};
    int fd = jn_open(target->access, O_WRONLY | O_APPEND);
    size_t got = 0;

    node->line = (jn_range){0};
    if (fd >= 0 && files->read(files->context, target->access, line.from, buffer, line.to - line.from, &got) == 0 &&
        append_rest(journal, fd, &own, buffer, got) == 0) {
        node->cursor = line.from;
        /* Without memory, fewer bytes count as ahead. */
        (void)jn_ranges_add(&node->bytes, line);
        target->state.size += got;
    }
    cairn_close(&fd);
}

/* An append matches nothing that is ahead. The old lines cannot be taken out of the file, so it would
 * have both versions. Returns whether the append may be made. It may in a run that is inexact already,
 * as after a rollback that could not tell whether the old lines are the job's at all. */
static bool allow_other_bytes(jn_request *request, jn_ahead_node *node)
{
    const char *const dir = request->journal->options.run_dir;

    node->is_accepted = request->journal->is_forced;
    node->may_differ = node->may_differ || (dir != NULL && cairn_inexact_list(dir, false, NULL, NULL) > 0);
    if (node->is_accepted || node->may_differ) {
        return true;
    }
    jn_refuse(request,
              "%.200s has lines that the job appended before a rollback, from byte %" PRIu64
              " on. They stay, since others "
              "append there too, and now the job is about to append different ones. To keep both, resume with --force; "
              "or rename that file, and resume",
              node->path, jn_ranges_hull(&node->bytes).from);
    return false;
}

bool jn_repeat_append(jn_request *request, jn_target *target, const char *path, const jn_data *data, size_t length)
{
    cairn_journal *journal = request->journal;
    const jn_files *files = &journal->disk.files;
    jn_ahead_node *node = find(journal, path);

    if (node == NULL || request->call->number == SYS_io_submit) {
        return false;
    }
    if (journal->is_holding) {
        request->must_wait = true;
        return true;
    }
    (void)jn_track(journal, path, JN_USAGE_CHANGES | JN_USAGE_APPENDS);
    char *all = fetch_all(request, data, length);
    char *buffer = malloc(SEARCH_BYTES);
    const jn_append append = {target->access, target->state.size, all, length, buffer, SEARCH_BYTES};

    /* The program has found the file there, and does not create it again. */
    jn_ahead_catch_up(node);
    if (target->state.size == 0) { /* the lines have gone with the file that had this name */
        node->bytes.count = 0;
    }
    /* `cursor` is the end of the last repeated bytes, and `misses` counts the appends since. */
    const bool is_first_append = node->cursor == 0 && node->misses == 0;

    if (is_first_append && node->bytes.count > 0) { /* this host may have cached an older state */
        files->uncache(files->context, target->access,
                       (jn_range){jn_ranges_hull(&node->bytes).from, target->state.size});
    }
    const jn_repeat repeat = all != NULL && buffer != NULL ? jn_ahead_match(node, files, &append) : (jn_repeat){0};
    const bool differs = repeat.length == 0 && all != NULL && length > 0 && node->bytes.count > 0;

    if (repeat.length > 0) {
        answer_append(request, node, target, &append, repeat);
    } else if ((!differs || allow_other_bytes(request, node)) && buffer != NULL && node->line.from < node->line.to) {
        repeat_line(request, node, target, buffer);
    }
    free(all);
    free(buffer);
    return request->is_answered;
}

/* ---------------------------------------------------------------- reads */

/* Copies the file into memory, without the bytes that are ahead. Returns a descriptor for reading,
 * or -1. */
static int copy_without(cairn_journal *journal, const jn_ahead_node *node, uint64_t size)
{
    const jn_files *files = &journal->disk.files;
    char link[JN_LINK_BYTES];
    int copy = size <= COPY_BYTES ? memfd_create(jn_base(node->path), MFD_CLOEXEC) : -1;
    jn_range rest = {0, size};
    jn_range gap;
    size_t got = 1;
    bool ok = copy >= 0;

    while (ok && got > 0 && jn_ranges_gap(&node->bytes, rest, &gap)) {
        const size_t wanted = jn_min(gap.to - gap.from, JN_PAYLOAD_BYTES);

        ok = files->read(files->context, node->path, gap.from, journal->data, wanted, &got) == 0 &&
             cairn_write_all(copy, journal->data, got);
        rest.from = gap.from + got;
    }
    (void)snprintf(link, sizeof link, JN_PROC "/thread-self/fd/%d", copy);
    const int fd = ok ? jn_open(link, O_RDONLY) : -1;

    cairn_close(&copy);
    return fd;
}

static bool has_bytes_ahead(const jn_ahead *ahead)
{
    for (size_t i = 0; i < ahead->count; i++) {
        if (ahead->items[i].bytes.count > 0 && !jn_ahead_is_abandoned(&ahead->items[i])) {
            return true;
        }
    }
    return false;
}

/* A job that finds its own "done" in a summary would skip work whose results were rolled back. */
void jn_hide_ahead(jn_request *request, const jn_given_path *given, uint64_t flags)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES];
    jn_location location = {0};
    jn_state state = {0};

    if (request->must_wait || request->failure != 0 || !has_bytes_ahead(&journal->ahead)) {
        return;
    }
    if (jn_peek_string(&journal->channel, thread, given->address, text) != 0) {
        return;
    }
    const int failure =
        jn_resolve(&journal->disk, thread, given->directory, text, (flags & O_NOFOLLOW) == 0, &location);
    jn_ahead_node *node = failure == 0 && S_ISREG(location.state.mode) ? find(journal, location.path) : NULL;

    jn_location_free(&location);
    if (node == NULL || node->bytes.count == 0 || jn_ahead_is_abandoned(node)) {
        return;
    }
    if (journal->disk.files.look(&journal->disk, node->path, true, &state) != 0) {
        return;
    }
    int fd = copy_without(journal, node, state.size);

    request->is_answered = fd >= 0 && jn_channel_give(&journal->channel, request->call, fd, flags);
    cairn_close(&fd);
    if (!request->is_answered && !node->was_seen) {
        (void)snprintf(text, sizeof text,
                       "the job reads %.300s, which has lines that it appended before a rollback; if it skips work "
                       "for that reason, its results are incomplete",
                       node->path);
        jn_record_inexact(&journal->options, node->path, text);
        node->was_seen = true;
    }
}

/* ---------------------------------------------------------------- creations */

bool jn_repeat_mkdir(jn_request *request, const jn_location *location)
{
    cairn_journal *journal = request->journal;
    jn_ahead_node *node = find(journal, location->path);

    if (node == NULL || node->left != JN_LEFT_DIRECTORY) {
        return false;
    }
    if (journal->is_holding) {
        request->must_wait = true;
        return true;
    }
    (void)jn_track(journal, location->path, JN_USAGE_CHANGES);
    request->is_answered = S_ISDIR(location->state.mode);
    if (!request->is_answered || jn_channel_complete(&journal->channel, request->call, 0)) {
        jn_ahead_catch_up(node);
    }
    return request->is_answered;
}

bool jn_refuse_truncation(jn_request *request, const jn_location *location)
{
    cairn_journal *journal = request->journal;
    jn_ahead_node *node = find(journal, location->path);

    if (node == NULL || node->left != JN_LEFT_CREATED) {
        return false;
    }
    if (location->state.size <= node->size) { /* all bytes are the job's, so it may erase them */
        jn_ahead_catch_up(node);
        node->bytes.count = 0;
        return false;
    }
    jn_refuse(request,
              "the job is about to create %.250s a second time, which would erase what other jobs have appended since. "
              "Rename that file, and resume",
              location->path);
    return true;
}

/* ---------------------------------------------------------------- the end of the run */

static void report_node(const cairn_journal *journal, const jn_ahead_node *node, bool is_final)
{
    char text[600];
    const bool is_whole_file = jn_ahead_is_hidden(node) || (node->left == JN_LEFT_CREATED && node->size > 0);
    uint64_t bytes = 0;
    jn_state state = {0};

    (void)jn_look(node->path, &state);
    for (jn_range range = {0}; jn_ranges_next(&node->bytes, range.to, &range) && range.from < state.size;) {
        bytes += range.to - range.from;
    }
    if (node->left == JN_LEFT_DIRECTORY && S_ISDIR(state.mode)) {
        (void)snprintf(text, sizeof text,
                       "%.300s was not rolled back, since others use it too, and the job has not made it again; if "
                       "the job skips work when that directory exists, its results may be incomplete",
                       node->path);
    } else if (is_whole_file && node->rank != JN_ANY_RANK) {
        (void)snprintf(text, sizeof text,
                       "%.300s was not rolled back, since others use it too, and the job has not made it again; it "
                       "is left over from before the rollback",
                       node->path);
    } else if (bytes > 0 && !node->is_accepted) {
        (void)snprintf(text, sizeof text,
                       "%.300s has %" PRIu64 " bytes, the first at offset %" PRIu64 ", that the job has not appended "
                       "again after a rollback; they stay, since others may append to that file too. If those lines "
                       "came out differently, they are doubled; if the job has skipped their work, that is missing",
                       node->path, bytes, jn_ranges_hull(&node->bytes).from);
    } else {
        return;
    }
    if (is_final && !journal->is_forced) {
        jn_record_inexact(&journal->options, node->path, text);
    } else {
        journal->options.warn(journal->options.context, text);
    }
}

void cairn_journal_end_leftovers(cairn_journal *journal, bool is_final)
{
    (void)pthread_mutex_lock(&journal->lock);
    jn_review_hidden(journal);
    jn_end_lingering(journal, "/");
    for (size_t i = 0; i < journal->ahead.count; i++) {
        jn_ahead_node *node = &journal->ahead.items[i];

        if (!node->is_reported && !jn_is_cache(node->path)) {
            report_node(journal, node, is_final);
        }
        node->is_reported = true;
    }
    (void)pthread_mutex_unlock(&journal->lock);
}
