/* Chooses the files of the journal that an undo needs, reads them, and removes those that no undo
 * will need again. A source is a file of entries: a rank's segment, or the log in which an earlier
 * undo has announced its own steps. Each name has a generation, which counts the undos, and the
 * attempt of a snapshot (store/segment.h).
 *
 * An undo to snapshot 3, for example, reads the segments of attempt 3 and later, except those that
 * a finished undo has rolled back already. It also reads the earlier undos' logs: all of one that
 * was interrupted (JN_USE_ALL), and of a finished one only which nodes it gave new inodes
 * (JN_USE_ALIASES). jn_use_of in core/sources.c has that rule.
 *
 * Undoing only some of the changes would give wrong files. So the undo is refused if a source that
 * it needs has been pruned, is marked as broken, or is missing although the index lists it. The
 * index is a second directory, with an empty file for each source that was ever synced. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/rundir/spool.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---------------------------------------------------------------- choosing and reading */

const char *jn_source_directory(const jn_sources *sources, size_t index)
{
    return sources->origins[index].directory != NULL ? sources->origins[index].directory : sources->directory;
}

static jn_source source_of(jn_name name)
{
    return (jn_source){
        .generation = name.generation, .attempt = name.attempt, .rank = name.rank, .is_undo = jn_is(name, "undo")};
}

static cairn_status grow_arrays(jn_sources *sources, size_t more, cairn_error *error)
{
    const size_t capacity = sources->capacity + more;

    if (!CAIRN_RESIZE(sources->items, capacity) || !CAIRN_RESIZE(sources->headers, capacity) ||
        !CAIRN_RESIZE(sources->uses, capacity) || !CAIRN_RESIZE(sources->origins, capacity)) {
        return cairn_fail_errno(error, ENOMEM, sources->directory, "read");
    }
    memset(sources->origins + sources->capacity, 0, more * sizeof *sources->origins);
    sources->capacity = capacity;
    return CAIRN_OK;
}

/* Appends a source, for which the arrays have the capacity. It counts as distant, which means that
 * its host may have lost what it had not synced, until the undo knows better. */
static cairn_status add_source(jn_sources *sources, jn_name name, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    jn_source *source = &sources->items[sources->count];
    jn_header *header = &sources->headers[sources->count];
    const char *const directory = jn_source_directory(sources, sources->count);

    *source = source_of(name);
    sources->origins[sources->count].name = name;
    const cairn_status status = jn_read_header(directory, name, header, &source->mtime, error);
    if (status != CAIRN_OK) {
        return status;
    }
    source->is_started = (header->flags & JN_STARTED) != 0;
    source->is_done = (header->flags & JN_FINISHED) != 0;
    source->is_ended = (header->flags & JN_ENDED) != 0;
    source->is_distant = true;
    name.kind = "kept";
    source->kept = jn_copy(jn_path(path, directory, name));
    sources->count++;
    return source->kept != NULL ? CAIRN_OK : cairn_fail_errno(error, ENOMEM, sources->directory, "read");
}

/* Adds the segments of a revoked step (adopt.c). They are undone together with the script's, as if
 * the step's ranks were further ranks of the script. Their entries are ordered by the hosts'
 * clocks. */
static cairn_status add_step(jn_sources *sources, jn_name step, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    const uint32_t first_rank = sources->last_rank + 1;
    jn_listing listing;
    cairn_status status = jn_list(jn_path(directory, sources->directory, step), &listing, error);

    if (status == CAIRN_OK) {
        status = grow_arrays(sources, listing.count, error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < listing.count; i++) {
        const size_t index = sources->count;

        if (!jn_is(listing.names[i], "segment")) {
            continue;
        }
        sources->origins[index].directory = jn_copy(directory);
        status = sources->origins[index].directory != NULL ? add_source(sources, listing.names[i], error)
                                                           : cairn_fail_errno(error, ENOMEM, directory, "read");
        sources->items[index].generation = step.generation;
        sources->items[index].attempt = step.attempt;
        sources->items[index].rank += first_rank;
        sources->last_rank = (uint32_t)jn_max(sources->last_rank, sources->items[index].rank);
    }
    free(listing.names);
    return status;
}

/* Reads the oldest attempt that the journal reaches back to, which is 0 before any pruning. */
cairn_status jn_read_pruned(const char *directory, uint64_t *oldest, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[32];

    *oldest = 0;
    if (!cairn_file_read_line(cairn_path_join(path, directory, "pruned"), line, sizeof line)) {
        return errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, path, "read");
    }
    if (!cairn_parse_u64(line, 0, UINT64_MAX, oldest)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: damaged", path);
    }
    return CAIRN_OK;
}

const char *cairn_journal_gap_path(const cairn_journal *journal, char path[static CAIRN_PATH_BYTES])
{
    jn_name name = journal->writer->name;

    name.kind = "broken";
    return jn_path(path, journal->directory, name);
}

/* Whether this journal has recorded the changes since the position. A finished undo must have begun
 * the position's generation, or have returned to its snapshot later. Here and below, the first
 * `undos` sources are the logs. */
static bool has_begun_at(const jn_sources *sources, size_t undos)
{
    const cairn_journal_position position = sources->position;

    for (size_t i = 0; i < undos; i++) {
        const jn_source *log = &sources->items[i];
        const bool returns_to_it = log->generation > position.generation && log->attempt == position.attempt;

        if (log->is_done && (log->generation == position.generation || returns_to_it)) {
            return true;
        }
    }
    return position.generation == 0;
}

/* Fails unless the journal has all changes since the position. */
static cairn_status check_reach(const jn_sources *sources, const jn_listing *listing, size_t undos, cairn_error *error)
{
    const cairn_journal_position position = sources->position;
    char path[CAIRN_PATH_BYTES];
    uint64_t oldest;
    const cairn_status status = jn_read_pruned(sources->directory, &oldest, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (!has_begun_at(sources, undos) || position.attempt < oldest) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "the journal of the program's files no longer reaches back that far");
    }
    if (jn_is_abandoned(position.generation, position.attempt, sources->items, undos)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "the program's files were rolled back to an older snapshot before");
    }
    for (size_t i = 0; i < listing->count; i++) {
        const jn_source source = source_of(listing->names[i]);
        char reason[300];

        if (jn_is(listing->names[i], "broken") &&
            jn_use_of(&source, position.attempt, sources->items, undos) != JN_USE_NOTHING) {
            (void)cairn_file_read_line(jn_path(path, sources->directory, listing->names[i]), reason, sizeof reason);
            return cairn_fail(error, CAIRN_E_MISMATCH, "rank %" PRIu32 " has changed files without a record (%s)",
                              source.rank, reason[0] != '\0' ? reason : "the journal could not be written");
        }
    }
    return CAIRN_OK;
}

/* Every file in the index that the undo would read must be there. The lists of temporary files are
 * checked when they are read. */
static cairn_status check_index(const jn_sources *sources, const jn_listing *index, size_t undos, cairn_error *error)
{
    for (size_t i = 0; i < index->count; i++) {
        jn_name name = index->names[i];
        const jn_source source = source_of(name);
        const bool is_needed =
            source.is_undo ? source.generation >= sources->position.generation
                           : jn_use_of(&source, sources->position.attempt, sources->items, undos) != JN_USE_NOTHING;
        char path[CAIRN_PATH_BYTES];
        jn_header header;
        int64_t mtime;

        if (!is_needed || source.generation >= sources->generation || jn_is(name, "temporary")) {
            continue;
        }
        const cairn_status status = jn_read_header(sources->directory, name, &header, &mtime, error);

        if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
            return status;
        }
        /* A segment that was given up is not lost, and check_reach reports it. */
        name.kind = "broken";
        if (header.version == 0 && access(jn_path(path, sources->directory, name), F_OK) != 0) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing or empty",
                              jn_path(path, sources->directory, index->names[i]));
        }
    }
    return CAIRN_OK;
}

/* The logs are added first, since they decide which segments are still needed. */
static cairn_status choose(jn_sources *sources, const jn_listing *index, const jn_listing *listing, cairn_error *error)
{
    cairn_status status = grow_arrays(sources, listing->count + 1, error);

    for (size_t i = 0; status == CAIRN_OK && i < listing->count; i++) {
        if (jn_is(listing->names[i], "undo") && listing->names[i].generation < sources->generation) {
            status = add_source(sources, listing->names[i], error);
        }
    }
    const size_t undos = sources->count;

    for (size_t i = 0; status == CAIRN_OK && i < listing->count; i++) {
        const jn_source source = source_of(listing->names[i]);

        if (source.generation >= sources->generation ||
            jn_use_of(&source, sources->position.attempt, sources->items, undos) == JN_USE_NOTHING) {
            continue;
        }
        if (jn_is(listing->names[i], "segment")) {
            status = add_source(sources, listing->names[i], error);
        } else if (jn_is(listing->names[i], "step")) {
            status = add_step(sources, listing->names[i], error);
        }
    }
    for (size_t i = 0; i < sources->count; i++) {
        sources->uses[i] = jn_use_of(&sources->items[i], sources->position.attempt, sources->items, undos);
        if ((sources->headers[i].flags & JN_HOST_FINISHED) != 0) {
            /* That undo has finished with its host's own disks. */
            sources->uses[i] = JN_USE_ALIASES;
        }
    }

    if (status != CAIRN_OK) {
        return status;
    }
    status = check_index(sources, index, undos, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return check_reach(sources, listing, undos, error);
}

cairn_status jn_find_sources(jn_sources *sources, cairn_error *error)
{
    jn_listing index;
    jn_listing listing;
    /* The job may be running. If the index were read second, a new segment might seem to be
     * lost. */
    cairn_status status = jn_list_index(sources->directory, &index, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_list(sources->directory, &listing, error);
    if (status == CAIRN_OK) {
        status = choose(sources, &index, &listing, error);
    }
    free(index.names);
    free(listing.names);
    return status;
}

cairn_status jn_read_source(const jn_sources *sources, size_t index, jn_each each, void *context, cairn_error *error)
{
    const jn_source *source = &sources->items[index];

    if (sources->uses[index] == JN_USE_NOTHING) {
        return CAIRN_OK;
    }
    const bool may_be_torn = source->is_distant && !source->is_ended;

    return jn_read_completed(jn_source_directory(sources, index), sources->origins[index].name,
                             &sources->headers[index], may_be_torn, each, context, error);
}

void jn_free_sources(jn_sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        free(sources->items[i].kept);
    }
    for (size_t i = 0; i < sources->capacity; i++) {
        free(sources->origins[i].directory);
    }
    free(sources->origins);
    free(sources->items);
    free(sources->headers);
    free(sources->uses);
    *sources =
        (jn_sources){.directory = sources->directory, .position = sources->position, .generation = sources->generation};
}

/* ---------------------------------------------------------------- removing */

/* Removes either the logs or all other numbered files, if they are of these attempts and of a
 * generation before the given one. */
static void remove_from(const char *directory, bool logs, uint64_t generation, jn_range attempts)
{
    char path[CAIRN_PATH_BYTES];
    jn_listing listing;

    (void)jn_list(directory, &listing, NULL);
    for (size_t i = 0; i < listing.count; i++) {
        const jn_name name = listing.names[i];
        const bool is_in_range = name.attempt >= attempts.from && name.attempt < attempts.to;

        /* The snapshot that an undo has gone back to may be restored again, and needs its
         * copies. */
        if (jn_is(name, "temporary") && name.attempt == attempts.from) {
            continue;
        }
        if (jn_is(name, "undo") == logs && name.generation < generation && is_in_range) {
            (void)cairn_remove_tree(jn_path(path, directory, name), NULL);
        }
    }
    free(listing.names);
}

/* The index goes first, so that an interruption leaves no source that seems to be lost. */
void jn_remove_sources(const char *directory, bool logs, uint64_t generation, jn_range attempts)
{
    char index[CAIRN_PATH_BYTES];

    remove_from(jn_index_path(index, directory), logs, generation, attempts);
    remove_from(directory, logs, generation, attempts);
}

/* Lowers the position's attempt to the oldest one that a later undo has gone back to. */
cairn_journal_position jn_reachable(const char *directory, cairn_journal_position position)
{
    jn_listing listing = {0};

    (void)jn_list(directory, &listing, NULL); /* the undo reports a failure */
    for (size_t i = 0; i < listing.count; i++) {
        if (jn_is(listing.names[i], "undo") && listing.names[i].generation > position.generation) {
            position.attempt = jn_min(position.attempt, listing.names[i].attempt);
        }
    }
    free(listing.names);
    return position;
}

cairn_journal_position cairn_journal_reachable(const cairn_journal *journal, cairn_journal_position position)
{
    return jn_reachable(journal->directory, position);
}

bool jn_set_pruning(const char *directory, uint64_t oldest)
{
    char path[CAIRN_PATH_BYTES];
    char line[32];
    const int bytes = snprintf(line, sizeof line, "%" PRIu64 "\n", oldest);

    return cairn_replace_file(cairn_path_join(path, directory, "pruned"), line, (size_t)bytes, NULL) == CAIRN_OK;
}

static bool is_finished_log(const char *directory, jn_name log)
{
    jn_header header;

    return jn_read_header(directory, log, &header, &(int64_t){0}, NULL) == CAIRN_OK &&
           (header.flags & JN_FINISHED) != 0;
}

/* Returns a generation in which, or after which, all snapshots from `oldest` on were taken. It is
 * that of the newest finished undo to an earlier snapshot, since that undo has made the later
 * snapshots of older generations useless. */
static uint64_t first_needed_generation(const char *directory, const jn_listing *listing, uint64_t oldest)
{
    uint64_t first = 0;

    for (size_t i = 0; i < listing->count; i++) {
        const jn_name name = listing->names[i];
        const bool returns_to_earlier = jn_is(name, "undo") && name.attempt < oldest;

        if (returns_to_earlier && name.generation > first && is_finished_log(directory, name)) {
            first = name.generation;
        }
    }
    return first;
}

/* Removes the logs, fences and lists of hosts of the generations before `first`. A fence is the
 * file that tells the writers of earlier generations to stop. A host that was cut off may still
 * have such a writer, so one mark replaces the fences before they are removed. */
static void remove_generations(const char *directory, uint64_t first)
{
    char fences[CAIRN_PATH_BYTES];

    if (first <= 1 || cairn_dropped_get(cairn_path_join(fences, directory, JN_FENCES)) >= (int64_t)first) {
        return;
    }
    jn_remove_sources(directory, true, first, (jn_range){0, UINT64_MAX});
    if (!cairn_dropped_set(fences, first)) {
        return;
    }
    CAIRN_DIR_EACH(entry, directory) {
        const char *at = entry.name;
        uint64_t generation = 0;

        if ((cairn_take_text(&at, "fence-") || cairn_take_text(&at, "hosts-")) && cairn_take_u64(&at, &generation) &&
            generation < first) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
}

/* The file "pruned" is raised before anything is removed, so that no undo relies on what is about
 * to go. What fails here is tried again after the next snapshot. */
void cairn_journal_prune(cairn_journal *journal, uint64_t oldest_snapshot)
{
    jn_listing listing = {0};
    uint64_t oldest = 0;
    uint64_t end = 0; /* the attempts before this one are removed */

    if (journal->options.rank != 0) {
        return;
    }
    (void)pthread_mutex_lock(&journal->syncing);
    if (jn_read_pruned(journal->directory, &oldest, NULL) == CAIRN_OK) {
        (void)jn_list(journal->directory, &listing, NULL);
    }
    for (size_t i = 0; i < listing.count; i++) {
        if (!jn_is(listing.names[i], "undo") && listing.names[i].attempt < oldest_snapshot) {
            end = jn_max(end, listing.names[i].attempt + 1);
        }
    }
    if (end > oldest && !jn_set_pruning(journal->directory, end)) {
        end = oldest;
    }
    if (listing.count > 0) {
        jn_remove_sources(journal->directory, false, UINT64_MAX, (jn_range){0, end});
    }
    remove_generations(journal->directory, first_needed_generation(journal->directory, &listing, oldest_snapshot));
    jn_sharing_prune(journal->sharing, oldest_snapshot);
    (void)pthread_mutex_unlock(&journal->syncing);
    free(listing.names);
}
