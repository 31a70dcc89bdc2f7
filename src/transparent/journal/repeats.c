/* Answers the calls whose effect a rollback has left in place (core/ahead.h). */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#define SEARCH_BYTES ((size_t)256 << 10)

static cairn_status load_entry(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                               cairn_error *error)
{
    cairn_journal *journal = context;
    char path[CAIRN_PATH_BYTES];

    (void)place;
    if (entry->kind != JN_AHEAD || entry->mode % journal->options.ranks != journal->options.rank) {
        return CAIRN_OK;
    }
    (void)snprintf(path, sizeof path, "%.*s", (int)entry->payload_bytes, payload);
    jn_use_present_path(journal, path);
    return jn_ahead_add(&journal->ahead, path, journal->options.rank, entry->flags, jn_range_of(entry))
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
}

cairn_status jn_load_ahead(cairn_journal *journal, jn_name log, cairn_error *error)
{
    jn_header header;
    int64_t mtime = 0;
    const cairn_status status = jn_read_header(journal->directory, log, &header, &mtime, error);

    return status != CAIRN_OK ? status
                              : jn_read_entries(journal->directory, log, &header, false, load_entry, journal, error);
}

cairn_status jn_record_ahead(cairn_journal *journal, cairn_error *error)
{
    const jn_log *log = &journal->writer->log;
    const int failure = jn_ahead_put(&journal->ahead, log) ? log->commit(log->context, true) : 0;

    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, journal->directory, "write the journal");
}

static jn_ahead_node *find(const cairn_journal *journal, const char *path)
{
    return path != NULL ? jn_ahead_find(&journal->ahead, path, JN_ANY_RANK) : NULL;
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
    bool ok =
        all != NULL && (!data->is_vector || jn_peek(channel, thread, data->address, parts, count * sizeof *parts) == 0);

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

/* Many programs ignore a short write, so the journal appends what the file lacks of one. */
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
    failure = failure == 0 && !cairn_write_all(fd, data, bytes) ? errno : failure;
    jn_finish(&journal->recorder, file, failure == 0 ? JN_SUCCEEDED : JN_FELL_SHORT);
    return failure;
}

/* A signal may have ended the call's wait. It then comes again, and nothing has been taken. */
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
    failure = fd >= 0 && close(fd) != 0 && failure == 0 ? errno : failure;
    if (failure != 0) {
        (void)cairn_fail_errno(&cause, failure, node->path, "append");
        jn_halt_for_loss(journal, &cause, "`cairn resume` repeats the work since the last snapshot");
    }
}

bool jn_repeat_append(jn_request *request, const jn_target *target, const char *path, const jn_data *data,
                      size_t length)
{
    cairn_journal *journal = request->journal;
    const jn_files *files = &journal->disk.files;
    jn_ahead_node *node = find(journal, path);

    if (node == NULL || request->call->number == SYS_io_submit) {
        return false;
    }
    if (journal->is_holding) {
        return request->must_wait = true;
    }
    (void)jn_track(journal, path, JN_USAGE_CHANGES | JN_USAGE_APPENDS);
    char *all = fetch_all(request, data, length);
    char *buffer = malloc(SEARCH_BYTES);
    const jn_append append = {target->access, target->state.size, all, length, buffer, SEARCH_BYTES};

    node->flags = 0; /* the program has found the file there, and does not create it again */
    if (node->cursor == 0 && node->misses == 0 && node->bytes.count > 0) {
        files->uncache(files->context, target->access, (jn_range){node->bytes.items[0].from, target->state.size});
    }
    const jn_repeat repeat = all != NULL && buffer != NULL ? jn_ahead_match(node, files, &append) : (jn_repeat){0};

    if (repeat.length > 0) {
        answer_append(request, node, target, &append, repeat);
    }
    free(all);
    free(buffer);
    return request->is_answered;
}

bool jn_repeat_mkdir(jn_request *request, const jn_place *place)
{
    cairn_journal *journal = request->journal;
    jn_ahead_node *node = find(journal, place->path);

    if (node == NULL || node->flags != JN_CREATES) {
        return false;
    }
    if (journal->is_holding) {
        return request->must_wait = true;
    }
    (void)jn_track(journal, place->path, JN_USAGE_CHANGES);
    request->is_answered = S_ISDIR(place->state.mode);
    if (!request->is_answered || jn_channel_complete(&journal->channel, request->call, 0)) {
        node->flags = 0;
    }
    return request->is_answered;
}

bool jn_refuse_truncation(jn_request *request, const jn_place *place)
{
    cairn_journal *journal = request->journal;
    jn_ahead_node *node = find(journal, place->path);

    if (node == NULL || node->flags != JN_RESIZE) {
        return false;
    }
    if (place->state.size == 0) {
        node->flags = 0;
        node->bytes.count = 0;
        return false;
    }
    if (!atomic_load(&journal->is_halted)) {
        (void)cairn_fail(&journal->halt, CAIRN_E_CORRUPT, /* for its exit status */
                         "the job is about to create %.250s a second time, which would erase what other jobs have "
                         "appended since. Rename that file, and resume",
                         place->path);
        atomic_store(&journal->is_halted, true);
    }
    return request->is_answered = true; /* as with a full journal, the call waits for ever */
}

static void warn_of_node(const cairn_journal *journal, const jn_ahead_node *node)
{
    const jn_range *ranges = node->bytes.items;
    char text[600];
    uint64_t bytes = 0;
    jn_state state = {0};

    (void)jn_look(node->path, &state);
    for (size_t i = 0; i < node->bytes.count && ranges[i].from < state.size; i++) {
        bytes += ranges[i].to - ranges[i].from;
    }
    if (node->flags == JN_CREATES && S_ISDIR(state.mode)) {
        (void)snprintf(text, sizeof text,
                       "%.300s was not rolled back, since others use it too, and the job has not made it again; if "
                       "the job skips work when that directory exists, its results may be incomplete",
                       node->path);
    } else if (bytes > 0) {
        (void)snprintf(text, sizeof text,
                       "%.300s has %" PRIu64 " bytes, the first at offset %" PRIu64 ", that the job has not appended "
                       "again after a rollback; they stay, since others may append to that file too, so lines that "
                       "came out differently are doubled",
                       node->path, bytes, ranges[0].from);
    } else {
        return;
    }
    journal->options.warn(journal->options.context, text);
}

void cairn_journal_warn_of_leftovers(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    for (size_t i = 0; i < journal->ahead.count; i++) {
        jn_ahead_node *node = &journal->ahead.items[i];

        if (!node->is_reported) {
            warn_of_node(journal, node);
        }
        node->is_reported = true;
    }
    (void)pthread_mutex_unlock(&journal->lock);
}
