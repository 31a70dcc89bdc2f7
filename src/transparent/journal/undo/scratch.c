/* The temporary files of a job script and its steps, before and after the undo of a part. The file
 * `places` of the part's journal describes its last launch, as u64: the session, the attempt at
 * which files have last moved with ranks, and the place of each rank. */
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "transparent/journal/undo/undo.h"

#include <unistd.h>

enum { STATUS, FORCE, SESSION, MOVED_AT, OLD_HOSTS }; /* the present places follow the old ones */

static void read_last_launch(const jn_undo *u, uint64_t *words)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;

    words[FORCE] = access(cairn_path_join(path, u->journal->directory, "force"), F_OK) == 0;
    if (cairn_file_read(cairn_path_join(path, u->journal->directory, "places"), SIZE_MAX, &data, &bytes, NULL) ==
            CAIRN_OK &&
        bytes == (OLD_HOSTS - SESSION + (size_t)u->ranks) * sizeof *words) {
        memcpy(words + SESSION, data, bytes);
    }
    free(data);
}

static cairn_status write_launch(const jn_undo *u, uint64_t *words)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    char path[CAIRN_PATH_BYTES];

    if (words[SESSION] == scratch->session && !scratch->has_moved) {
        return CAIRN_OK;
    }
    words[SESSION] = scratch->session;
    memcpy(words + OLD_HOSTS, scratch->logical_hosts, u->ranks * sizeof *words);
    return cairn_replace_file(cairn_path_join(path, u->journal->directory, "places"), words + SESSION,
                              (OLD_HOSTS - SESSION + (size_t)u->ranks) * sizeof *words, u->error);
}

/* The lowest rank with this place, or `ranks`. */
static uint32_t first_at(const jn_undo *u, const uint64_t *logical_hosts, uint64_t logical_host)
{
    uint32_t rank = 0;

    while (rank < u->ranks && logical_hosts[rank] != logical_host) {
        rank++;
    }
    return rank;
}

/* Each place is served by its lowest rank, and one that the step has left by rank 0. */
static cairn_status for_each_place(jn_undo *u, cairn_status (*serve)(const jn_undo *u, uint64_t logical_host))
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    const uint64_t *old = u->scratch_words + OLD_HOSTS;
    uint64_t value = 0;

    if (u->status == CAIRN_OK && scratch->is_leader) {
        u->status = serve(u, scratch->logical_host);
    }
    for (uint32_t rank = 0; u->status == CAIRN_OK && u->rank == 0 && scratch->has_moved && rank < u->ranks; rank++) {
        if (first_at(u, old, old[rank]) == rank && first_at(u, scratch->logical_hosts, old[rank]) == u->ranks) {
            u->status = serve(u, old[rank]);
        }
    }
    return jn_agree(u, &value, 1);
}

static cairn_status check_departure(const jn_undo *u, uint64_t logical_host)
{
    return jn_scratch_check_departure(u->journal, logical_host, u->error);
}

/* Whether this rank brings the files of the old place of `rank` here. */
static bool takes_over(const jn_undo *u, uint32_t rank)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    const uint64_t *old = u->scratch_words + OLD_HOSTS;

    if (!scratch->is_leader || scratch->logical_hosts[rank] != scratch->logical_host ||
        old[rank] == scratch->logical_host) {
        return false;
    }
    const bool is_first =
        rank == 0 || old[rank] != old[rank - 1] || scratch->logical_hosts[rank - 1] != scratch->logical_host;

    return is_first && jn_log_exists(scratch, old[rank]);
}

cairn_status jn_check_copies(jn_undo *u)
{
    jn_scratch *scratch = &u->journal->temporary.scratch;
    cairn_status status = jn_check_debugged(u);

    if (status != CAIRN_OK) {
        return status;
    }
    if (!scratch->is_on) {
        return jn_catalog_check(u->journal, &u->plan, u->force, u->error);
    }
    if (scratch->part == 0) {
        return jn_check_rebuild(&u->rebuild, u->journal, &u->plan, u->force, u->error);
    }
    if (u->force || !scratch->has_moved) { /* with `force` the restoration itself warns */
        return CAIRN_OK;
    }
    for (uint32_t rank = 0; status == CAIRN_OK && rank < u->ranks; rank++) {
        if (takes_over(u, rank)) {
            status = jn_scratch_check_arrival(u->journal, u->scratch_words[OLD_HOSTS + rank], &u->plan, u->error);
        }
    }
    jn_scratch_forget(scratch);
    return status;
}

static cairn_status prepare_host(const jn_undo *u, bool force)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    const cairn_status status = jn_rebuild_host(u->journal, &u->sources.position, force, u->error);

    if (status != CAIRN_OK || !scratch->is_stale || !jn_log_exists(scratch, scratch->logical_host)) {
        return status;
    }
    return jn_scratch_remove_surplus(u->journal, u->error);
}

cairn_status jn_scratch_before(jn_undo *u)
{
    jn_scratch *scratch = &u->journal->temporary.scratch;
    const size_t count = OLD_HOSTS + (2 * (size_t)u->ranks);
    uint64_t *words = u->scratch_words = calloc(count, sizeof *words);

    if (words == NULL) {
        return jn_scratch_no_memory(u->error);
    }
    jn_scratch_forget(scratch);
    jn_forget_facts(&u->journal->temporary.facts);
    scratch->has_undone = false;
    scratch->attempt = u->sources.position.attempt;
    scratch->logical_hosts = words + OLD_HOSTS + u->ranks;
    u->status = jn_scratch_locate(u->journal, u->error);
    if (u->status == CAIRN_OK && scratch->part == 0) {
        u->status = jn_scratch_inherit_facts(u->journal, jn_scratch_last_host(scratch), u->error);
    }
    scratch->logical_hosts[u->rank] = scratch->logical_host;
    if (u->rank == 0) {
        read_last_launch(u, words);
    }
    if (u->rank == 0 && u->status == CAIRN_OK) {
        jn_scratch_pass_on_warnings(u->journal);
    }
    cairn_status status = jn_agree(u, words, count);

    if (status != CAIRN_OK) {
        return status;
    }
    scratch->is_leader = first_at(u, scratch->logical_hosts, scratch->logical_host) == u->rank;
    scratch->is_stale = words[SESSION] != 0 && words[SESSION] != scratch->session;
    scratch->has_moved =
        words[SESSION] != 0 && memcmp(words + OLD_HOSTS, scratch->logical_hosts, u->ranks * sizeof *words) != 0;
    if (u->rank == 0 && scratch->attempt < words[MOVED_AT]) {
        u->status = jn_scratch_object(u->journal, words[FORCE] != 0, u->error,
                                      "temporary files have moved to other hosts after this snapshot, and cannot roll "
                                      "back to it. Start the run over");
    } else if (scratch->is_leader && scratch->part != 0) {
        u->status = prepare_host(u, words[FORCE] != 0);
    }
    status = for_each_place(u, check_departure);
    if (status == CAIRN_OK && u->rank == 0 && scratch->part != 0) {
        jn_take_over_undo(u->journal);
    }
    return status;
}

/* Gives up the part's lists that are newer than its snapshot. */
static cairn_status roll_back(const jn_undo *u, uint64_t logical_host)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    jn_scratch_log log;

    if (!jn_log_exists(scratch, logical_host)) {
        return CAIRN_OK;
    }
    cairn_status status = jn_log_open(&log, u->journal, logical_host, u->error);

    if (status == CAIRN_OK && scratch->is_stale && logical_host == scratch->logical_host) {
        status = jn_scratch_correct(&log, u->force, u->error);
    }
    if (status == CAIRN_OK) {
        status = jn_log_drop(&log, u->error);
    }
    jn_log_close(&log);
    return status;
}

static cairn_status hand_over(const jn_undo *u, uint64_t logical_host)
{
    return jn_log_exists(&u->journal->temporary.scratch, logical_host)
               ? jn_scratch_hand_over(u->journal, logical_host, u->error)
               : CAIRN_OK;
}

static cairn_status move_files(jn_undo *u)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    const uint64_t *old = u->scratch_words + OLD_HOSTS;
    enum { HAS_FILES = 1, VALUES };
    uint64_t values[VALUES] = {0};

    for (uint32_t rank = 0; u->status == CAIRN_OK && rank < u->ranks; rank++) {
        if (takes_over(u, rank)) {
            u->status = jn_scratch_take_over(u->journal, old[rank], u->force, u->error);
            values[HAS_FILES] = 1;
        }
    }
    const cairn_status status = jn_agree(u, values, VALUES);

    u->scratch_words[MOVED_AT] = values[HAS_FILES] != 0 ? scratch->attempt : u->scratch_words[MOVED_AT];
    if (status != CAIRN_OK) {
        return status;
    }
    return for_each_place(u, hand_over);
}

static cairn_status restore_places(jn_undo *u)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    uint64_t value = 0;

    u->status = scratch->part == 0 ? jn_apply_rebuild(&u->rebuild, u->force, u->error) : CAIRN_OK;
    cairn_status status = for_each_place(u, roll_back);

    if (status != CAIRN_OK) {
        return status;
    }
    status = scratch->has_moved ? move_files(u) : CAIRN_OK;
    if (status != CAIRN_OK) {
        return status;
    }
    if (u->rank == 0) {
        u->status = write_launch(u, u->scratch_words);
    }
    return jn_agree(u, &value, 1);
}

cairn_status jn_scratch_after(jn_undo *u)
{
    jn_scratch *scratch = &u->journal->temporary.scratch;
    const cairn_status status = restore_places(u);

    if (status == CAIRN_OK && scratch->is_leader && jn_log_exists(scratch, scratch->logical_host)) {
        jn_add_launch(u->journal);
    }
    jn_scratch_forget(scratch);
    jn_forget_facts(&u->journal->temporary.facts);
    scratch->has_undone = status == CAIRN_OK;
    return status;
}
