/* Looks after the temporary files of a job script, before and after the undo of one of its parts.
 *
 * Those files are saved for each *logical host*: a host as the script knows it, whatever its name
 * is (temporary/scratch/scratch.h). A *session* lasts from a start or resume of the script until
 * its supervisor ends. Two things may have happened since the part was last launched:
 *
 *   - A new session has begun, perhaps on hosts with empty disks. These are rebuilt (steps.c).
 *   - Ranks run on other logical hosts. If rank 3 was on host 2 and is now on host 4, its files
 *     move there too (temporary/scratch/move.c).
 *
 * To notice both, the file `places` in the part's journal describes the last launch, in 64-bit
 * words: the session, the attempt at which files have last moved, and the logical host of each
 * rank.
 *
 * In jn_scratch, `is_stale` notes the first case and `has_moved` the second. Its `part` is 0 for
 * the script itself, and otherwise the number of a step. `is_leader` marks the part's lowest rank
 * on a logical host. The saved files of a logical host are described by the lists in its *log*.
 *
 * jn_agree is a collective call. It gives all ranks the maximum of each word, and the failure that
 * any of them has in u->status. */
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "transparent/journal/undo/undo.h"

#include <unistd.h>

/* The indexes in u->scratch_words. STATUS belongs to jn_agree, and FORCE says that the user has
 * given --force. From SESSION on, the words are those of the file `places`. The present logical
 * host of each rank follows the old ones. */
enum { STATUS, FORCE, SESSION, MOVED_AT, OLD_HOSTS };

static size_t launch_bytes(const jn_undo *u)
{
    return (OLD_HOSTS - SESSION + (size_t)u->ranks) * sizeof(uint64_t);
}

/* Leaves the session 0 if the part has never been launched with this number of ranks. */
static void read_last_launch(const jn_undo *u, uint64_t *words)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;

    words[FORCE] = access(cairn_path_join(path, u->journal->directory, "force"), F_OK) == 0;
    (void)cairn_path_join(path, u->journal->directory, "places");
    if (cairn_file_read(path, SIZE_MAX, &data, &bytes, NULL) == CAIRN_OK && bytes == launch_bytes(u)) {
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
    return cairn_replace_file(cairn_path_join(path, u->journal->directory, "places"), words + SESSION, launch_bytes(u),
                              u->error);
}

/* Returns the lowest rank that has this logical host in the array, or `ranks`. */
static uint32_t first_rank_on(const jn_undo *u, const uint64_t *logical_hosts, uint64_t logical_host)
{
    uint32_t rank = 0;

    while (rank < u->ranks && logical_hosts[rank] != logical_host) {
        rank++;
    }
    return rank;
}

/* Calls `serve` once for each logical host of the part, on its lowest rank. Rank 0 also calls it
 * for those on which the part no longer has a rank. All ranks then agree on the result. */
static cairn_status for_each_logical_host(jn_undo *u, cairn_status (*serve)(const jn_undo *u, uint64_t logical_host))
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    const uint64_t *old = u->scratch_words + OLD_HOSTS;
    uint64_t value = 0;

    if (u->status == CAIRN_OK && scratch->is_leader) {
        u->status = serve(u, scratch->logical_host);
    }
    const bool stands_in = u->rank == 0 && scratch->has_moved;

    for (uint32_t rank = 0; stands_in && u->status == CAIRN_OK && rank < u->ranks; rank++) {
        const bool was_first = first_rank_on(u, old, old[rank]) == rank;

        if (was_first && first_rank_on(u, scratch->logical_hosts, old[rank]) == u->ranks) {
            u->status = serve(u, old[rank]);
        }
    }
    return jn_agree(u, &value, 1);
}

/* Refuses if a step has left files on the script's host, and has no rank there any more. */
static cairn_status check_departure(const jn_undo *u, uint64_t logical_host)
{
    return jn_scratch_check_departure(u->journal, logical_host, u->error);
}

/* Whether the calling rank fetches the files of the logical host on which `rank` ran before. The
 * leader of the new host does so, once for neighbouring ranks that have moved together. */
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

/* Checks that this host's temporary files can be restored once the plan is applied, and changes no
 * file. Every run comes here. Outside a job script (`is_on` is false) the snapshot's lists decide.
 * The script checks the rebuild of its host. A step's host was rebuilt in jn_scratch_before, so it
 * checks only the files that will arrive with moved ranks. */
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

/* Rebuilds the host of a step. An earlier rebuild may have assumed a newer snapshot than the step
 * has chosen, so the restored files that this one lacks are removed. */
static cairn_status prepare_host(const jn_undo *u, bool force)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    const cairn_status status = jn_rebuild_host(u->journal, &u->sources.position, force, u->error);

    if (status != CAIRN_OK || !scratch->is_stale || !jn_log_exists(scratch, scratch->logical_host)) {
        return status;
    }
    return jn_scratch_remove_surplus(u->journal, u->error);
}

/* Precedes the undo. The ranks find their logical hosts, and compare them and the session with the
 * last launch. A step then rebuilds its hosts if that is due. It refuses if the files cannot follow
 * their ranks. Otherwise its own ranks are from now on the only ones to roll it back. */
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
    /* The script may have its old disk under a new host name, and then needs the old host's
     * facts. */
    if (u->status == CAIRN_OK && scratch->part == 0) {
        u->status = jn_scratch_inherit_facts(u->journal, jn_scratch_last_host(scratch), u->error);
    }
    scratch->logical_hosts[u->rank] = scratch->logical_host;
    /* Only rank 0 fills in the last launch. The others have zeros, and get it by jn_agree. */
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
    scratch->is_leader = first_rank_on(u, scratch->logical_hosts, scratch->logical_host) == u->rank;
    scratch->is_stale = words[SESSION] != 0 && words[SESSION] != scratch->session;
    scratch->has_moved =
        words[SESSION] != 0 && memcmp(words + OLD_HOSTS, scratch->logical_hosts, u->ranks * sizeof *words) != 0;
    /* The lists of older snapshots belong to the hosts that the files have left. */
    if (u->rank == 0 && scratch->attempt < words[MOVED_AT]) {
        u->status = jn_scratch_object(u->journal, words[FORCE] != 0, u->error,
                                      "temporary files have moved to other hosts after this snapshot, and cannot roll "
                                      "back to it. Start the run over");
    } else if (scratch->is_leader && scratch->part != 0) {
        u->status = prepare_host(u, words[FORCE] != 0);
    }
    status = for_each_logical_host(u, check_departure);
    if (status == CAIRN_OK && u->rank == 0 && scratch->part != 0) {
        jn_take_over_undo(u->journal);
    }
    return status;
}

/* Drops the lists of temporary files that the part has made after its snapshot. In a new session it
 * first corrects the files that the rebuild has restored from such lists. */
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

/* Lists as removed the files that have left this logical host, and removes them if it is this
 * one. */
static cairn_status hand_over(const jn_undo *u, uint64_t logical_host)
{
    return jn_log_exists(&u->journal->temporary.scratch, logical_host)
               ? jn_scratch_hand_over(u->journal, logical_host, u->error)
               : CAIRN_OK;
}

/* Files are removed from their old hosts only when all new hosts have theirs. */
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

    if (values[HAS_FILES] != 0) {
        u->scratch_words[MOVED_AT] = scratch->attempt;
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return for_each_logical_host(u, hand_over);
}

/* Applies the rebuild of the script's host, rolls the logs back, moves files to their ranks' new
 * hosts, and records this launch in `places`. */
static cairn_status restore_logical_hosts(jn_undo *u)
{
    const jn_scratch *scratch = &u->journal->temporary.scratch;
    uint64_t value = 0;

    u->status = scratch->part == 0 ? jn_apply_rebuild(&u->rebuild, u->force, u->error) : CAIRN_OK;
    cairn_status status = for_each_logical_host(u, roll_back);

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

/* Follows the undo. jn_add_launch records that the part's next entries are newer than all nodes
 * that have been restored so far (temporary/proof.h). */
cairn_status jn_scratch_after(jn_undo *u)
{
    jn_scratch *scratch = &u->journal->temporary.scratch;
    const cairn_status status = restore_logical_hosts(u);

    if (status == CAIRN_OK && scratch->is_leader && jn_log_exists(scratch, scratch->logical_host)) {
        jn_add_launch(u->journal);
    }
    jn_scratch_forget(scratch);
    jn_forget_facts(&u->journal->temporary.facts);
    scratch->has_undone = status == CAIRN_OK;
    return status;
}
