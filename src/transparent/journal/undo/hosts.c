/* What the ranks and hosts of an undo do to stay in step.
 *
 * The only means of communication is a reduction to the maximum, in jn_agree. It serves as a
 * barrier, spreads a failure to all ranks, and also broadcasts: rank 0 gives its values, and all
 * others give zeros. Every rank must therefore make the same calls, even after a failure of its
 * own, which it keeps in u->status until the next agreement.
 *
 * The ranks of earlier launches cannot be reached, and may still run on a host that was cut off.
 * They are stopped by a *fence*: the file `fence-G`, by which an undo begins generation G. A writer
 * of the journal looks for the next fence before it lets a file change, unless it has looked within
 * the last JN_FENCE_SECONDS (store/writer.c). */
#include "foundation/base/array.h"
#include "transparent/journal/undo/coherence.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WORDS_PER_ROUND 4096 /* of a description that is sent to the ranks */

uint32_t jn_leader_of(const jn_undo *u, uint64_t host)
{
    uint32_t rank = 0;

    while (rank < u->ranks && u->hosts[rank] != host) {
        rank++;
    }
    return rank;
}

uint32_t jn_second_leader(const jn_undo *u)
{
    uint32_t rank = 0;

    while (rank < u->ranks && u->hosts[rank] == u->hosts[0]) {
        rank++;
    }
    return rank;
}

cairn_status jn_agree(jn_undo *u, uint64_t *values, size_t count)
{
    const cairn_journal_options *options = &u->journal->options;
    cairn_error error;

    values[0] = u->status;
    const cairn_status status = options->maximum(options->context, values, count, &error);
    if (status != CAIRN_OK) {
        *u->error = error;
        return status;
    }
    if (u->status == CAIRN_OK) { /* only a rank that has failed has a message */
        u->error->text[0] = '\0';
    }
    return u->error->status = (cairn_status)values[0];
}

/* Finds a generation above all that have been used. The snapshot and the journal's index (a second
 * directory with the names of its files) count too, since they may have outlived those files. */
static cairn_status find_next_generation(const jn_undo *u, uint64_t *generation)
{
    cairn_status status = CAIRN_OK;

    *generation = jn_min(u->sources.position.generation, JN_END - 2) + 1;
    for (int round = 0; round < 2 && status == CAIRN_OK; round++) {
        jn_listing listing;

        status = (round == 0 ? jn_list : jn_list_index)(u->journal->directory, &listing, u->error);
        *generation = jn_max(*generation, listing.generation + 1);
        for (size_t i = 0; i < listing.count; i++) {
            *generation = jn_max(*generation, listing.names[i].generation + 1);
        }
        free(listing.names);
    }
    return status;
}

cairn_status jn_fence(jn_undo *u, uint64_t *generation)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = find_next_generation(u, generation);

    if (status != CAIRN_OK) {
        return status;
    }
    /* On a network file system the cached listing may lack the newest fences, so O_EXCL decides.
     * The creation also makes the client read the listing anew. */
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    int fd = -1;

    for (;; ++*generation) {
        /* With this scope, a host rolls a step back before the step's ranks do (steps.c). They
         * remove the step's target (target.h) before they make their own fence. So as long as the
         * target exists, this fence stops no running step. */
        if (u->scope == JN_UNDO_PRIVATE && !jn_read_target(directory, &(cairn_journal_target){0})) {
            return CAIRN_E_STOPPED;
        }
        fd = open(jn_fence_path(path, directory, *generation), flags, 0600);
        if (fd >= 0 || errno != EEXIST) {
            break;
        }
    }
    u->is_fenced = fd >= 0;
    return jn_log_failure(u, fd < 0 || close(fd) != 0 ? errno : 0);
}

/* Tells all ranks the names of the logs of undos that have given files new inodes. As a rule there
 * is none, so each is sent in a round of its own. Generation 0 ends the list. */
cairn_status jn_share_alias_logs(jn_undo *u)
{
    jn_listing *logs = &u->journal->alias_logs;
    jn_listing found = {0};
    cairn_status status = jn_agree(u, &(uint64_t){0}, 1);

    if (status == CAIRN_OK && u->rank == 0) {
        u->status = jn_find_alias_logs(u->journal->directory, u->sources.position, &found, u->error);
    }
    logs->count = 0;
    for (size_t i = 0; status == CAIRN_OK; i++) {
        const jn_name own = i < found.count ? found.names[i] : (jn_name){0};
        uint64_t values[] = {0, own.generation, own.attempt, own.rank};

        status = jn_agree(u, values, CAIRN_COUNT_OF(values));
        if (status != CAIRN_OK || values[1] == 0) {
            break;
        }
        if (CAIRN_RESERVE(logs->names, logs->capacity, logs->count + 1)) {
            logs->names[logs->count++] = (jn_name){"undo", values[1], values[2], (uint32_t)values[3]};
        } else {
            u->status = jn_log_failure(u, ENOMEM);
        }
    }
    free(found.names);
    return status;
}

/* Gives rank 0's description of the restored files to the ranks for which `keeps` is true. The
 * others take part in the rounds, and are left with an empty one. */
static cairn_status send_description(jn_undo *u, jn_description *description, bool keeps)
{
    uint64_t *round = calloc(1 + WORDS_PER_ROUND, sizeof *round);
    uint64_t size[] = {0, description->count};

    if (round == NULL) {
        u->status = jn_log_failure(u, ENOMEM);
    }
    cairn_status status = jn_agree(u, size, 2);

    if (status == CAIRN_OK && keeps && u->rank != 0) {
        description->words = calloc(size[1] + 1, sizeof *description->words);
        description->count = description->words != NULL ? size[1] : 0;
        u->status = jn_log_failure(u, description->words == NULL ? ENOMEM : 0);
    }
    for (size_t at = 0; status == CAIRN_OK && round != NULL && at < size[1]; at += WORDS_PER_ROUND) {
        const size_t count = jn_min(size[1] - at, WORDS_PER_ROUND);

        for (size_t i = 0; i < count; i++) {
            round[1 + i] = u->rank == 0 && description->words != NULL ? description->words[at + i] : 0;
        }
        status = jn_agree(u, round, 1 + count);
        if (description->words != NULL) {
            memcpy(description->words + at, round + 1, count * sizeof *round);
        }
    }
    free(round);
    return status;
}

/* Waits until all hosts agree with the description, and then clears the names that this has left in
 * their caches (coherence.h). */
static cairn_status compare_description(jn_undo *u, jn_description *description)
{
    const uint32_t touching[] = {0, jn_second_leader(u)};
    uint64_t value = 0;

    if (u->status == CAIRN_OK) {
        u->status = jn_await_coherence(description, &u->journal->disk, u->error);
    }
    cairn_status status = jn_agree(u, &value, 1);

    for (size_t i = 0; status == CAIRN_OK && i < 2; i++) {
        if (u->rank == touching[i]) {
            jn_touch_directories(description);
        }
        status = jn_agree(u, &value, 1);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    jn_forget_cached_names(description, &u->journal->disk);
    return CAIRN_OK;
}

cairn_status jn_await_hosts(jn_undo *u, bool is_leader)
{
    jn_disk *disk = &u->journal->disk;
    jn_description description = {0};

    if (u->rank == 0 && !jn_describe_undo(&description, &u->plan, &u->sources, disk)) {
        u->status = jn_log_failure(u, ENOMEM);
    }
    cairn_status status = send_description(u, &description, is_leader);

    if (status == CAIRN_OK) {
        status = compare_description(u, &description);
    }
    free(description.words);
    return status;
}
