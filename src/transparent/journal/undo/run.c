/* Leads an undo on all ranks together. Begin reading at cairn_journal_undo and at `run`.
 *
 * Rank 0 undoes the shared file systems and the disks of its own host. The own disks of any other
 * host are undone by that host's lowest rank, its *leader*. The order is this:
 *
 *   1. Rank 0 makes a fence, which stops the writers of earlier launches (hosts.c).
 *   2. Each of those ranks makes a plan, and checks it against the files (check.c).
 *   3. When all checks have passed, they apply their plans (apply.c).
 *   4. All hosts wait until they see the result on network file systems (coherence.c).
 *   5. Rank 0 marks the undo as finished, and removes the entries.
 *   6. The temporary files that a host has lost are restored from their copies.
 *   7. Each leader takes away what the run has left on its host in an earlier stay (absent.c).
 *
 * So a refusal touches no file, and an undo that is killed before step 5 is simply made again. If
 * no other host is involved, rank 0 takes steps 1 to 5 alone, in `lead`.
 *
 * jn_agree is the ranks' only means of communication. All call it together, and each gets the
 * maximum of every value and any rank's failure. A rank keeps its own failure in u->status until
 * then, since it must still make the same calls as the others. */
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Marks the undo as finished, and removes the segments that it has undone. */
static cairn_status finish(jn_undo *u)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    const uint64_t attempt = u->sources.position.attempt;
    const cairn_status status = jn_log_failure(u, jn_writer_mark(u->log, JN_FINISHED));

    if (status != CAIRN_OK) {
        return status;
    }
    jn_remove_sources(directory, false, u->sources.generation, (jn_range){attempt, UINT64_MAX});
    if (u->force) { /* it holds for one undo */
        (void)unlink(cairn_path_join(path, directory, "force"));
        (void)jn_set_pruning(directory, attempt); /* the older entries may no longer fit */
    }
    if (u->is_discarded) { /* a damaged or missing log would stop every later undo */
        jn_remove_sources(directory, true, u->sources.generation, (jn_range){0, UINT64_MAX});
    }
    return CAIRN_OK;
}

/* Each rank enters the new generation, and begins the segment for the program's next changes. In a
 * job script it fails if another part has made the rollback impossible. */
static cairn_status begin_generation(jn_undo *u, uint64_t generation)
{
    const cairn_status status = jn_sharing_undo(u->journal->sharing, u->sources.position.attempt, u->force, u->error);

    u->sources.generation = generation;
    u->journal->is_forced = u->force;
    if (status != CAIRN_OK) {
        return status;
    }
    jn_review_marks(u->journal, u->sources.position.attempt, u->force);
    if (!jn_begin_segment(u->journal, generation, u->sources.position.attempt)) {
        return jn_log_failure(u, ENOMEM);
    }
    return jn_temporary_begin(u->journal, u->sources.position, generation, u->hosts, u->error);
}

/* The leaders restore the temporary files, and all ranks then track theirs again. This must wait
 * until the entries are removed, since a new file may get an inode that they name. A job script has
 * its own way (scratch.c). */
static cairn_status restore_temporary_files(jn_undo *u)
{
    uint64_t value = 0;

    if (u->status == CAIRN_OK && jn_leader_of(u, u->hosts[u->rank]) == u->rank) {
        u->status = jn_catalog_restore(u->journal, u->force, u->error);
    }
    const cairn_status status = jn_agree(u, &value, 1);

    if (status != CAIRN_OK) {
        return status;
    }
    u->status = jn_temporary_resume(u->journal, u->error);
    return jn_agree(u, &value, 1);
}

/* The indexes of the values that rank 0 tells the others after its check. NEEDS_OTHERS means that
 * other hosts have files of their own to undo, HAS_REMOTE that they must see restored files on a
 * network file system, and HAS_COPIES that temporary files may have to be restored. IS_COPY means
 * that the run was copied (copied.c). VALUES is their number. */
enum { STATUS, GENERATION, NEEDS_OTHERS, HAS_REMOTE, FORCE, IS_COPY, HAS_COPIES, VALUES };

/* Whether other hosts have files of their own to check, or caches to refresh. */
static bool involves_others(const jn_undo *u, const uint64_t *values)
{
    return values[NEEDS_OTHERS] != 0 || values[HAS_REMOTE] != 0 ||
           (values[HAS_COPIES] != 0 && jn_second_leader(u) < u->ranks);
}

/* The ranks for which `acts` is true take a step, and all agree on its result. */
static cairn_status take_step(jn_undo *u, bool acts, cairn_status (*step)(jn_undo *u))
{
    uint64_t value = 0;

    if (acts && u->status == CAIRN_OK) {
        u->status = step(u);
    }
    return jn_agree(u, &value, 1);
}

/* Steps 2 to 5, if other hosts are involved. Rank 0 has made its checks already. */
static cairn_status run_together(jn_undo *u, const uint64_t *values)
{
    const bool is_leader = jn_leader_of(u, u->hosts[u->rank]) == u->rank;
    const bool takes_part = u->rank == 0 || (is_leader && values[NEEDS_OTHERS] != 0);

    if (u->status == CAIRN_OK && takes_part && u->rank != 0) {
        u->status = jn_check_undo(u);
    }
    cairn_status status = take_step(u, is_leader && u->rank != 0 && values[HAS_COPIES] != 0, jn_check_copies);

    if (status == CAIRN_OK) {
        status = take_step(u, takes_part, jn_apply_undo);
    }
    if (status == CAIRN_OK && values[HAS_REMOTE] != 0) {
        status = jn_await_hosts(u, is_leader);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return take_step(u, u->rank == 0, finish);
}

/* What rank 0 does before it needs the others. It fills `values` for them. */
static cairn_status lead(jn_undo *u, uint64_t *values)
{
    const jn_temporary *temporary = &u->journal->temporary;
    cairn_status status = jn_fence(u, &values[GENERATION]);

    if (status == CAIRN_OK) {
        status = begin_generation(u, values[GENERATION]);
    }
    if (status == CAIRN_OK) {
        status = jn_check_undo(u);
    }
    if (status == CAIRN_OK) {
        status = jn_check_copies(u);
    }
    values[NEEDS_OTHERS] = u->needs_others;
    values[HAS_REMOTE] = u->has_remote && jn_second_leader(u) < u->ranks;
    values[FORCE] = u->force;
    values[IS_COPY] = u->is_copy;
    values[HAS_COPIES] = temporary->catalog.count > 0 || temporary->scratch.has_moved;
    if (status != CAIRN_OK || involves_others(u, values)) {
        return status;
    }
    status = jn_apply_undo(u);
    if (status != CAIRN_OK) {
        return status;
    }
    return finish(u);
}

/* The client of a network file system may still hold writes of the rank's last program, which must
 * not reach the server after the undo. */
static void flush_remote_files(const jn_named_list *files)
{
    uint64_t local = UINT64_MAX; /* the device that was last found to be local */

    for (size_t i = 0; i < files->count; i++) {
        const jn_named *file = &files->items[i];

        if (file->device != local && cairn_fs_kind_of(cairn_fs_type_at(file->path)) == CAIRN_FS_LOCAL) {
            local = file->device;
        }
        if (file->device != local) {
            (void)jn_sync_path(file->path);
        }
    }
}

/* Each rank learns what the undo has left in place for other jobs (core/ahead.h). That is in the
 * log of rank 0, and in that of its host's leader. */
static cairn_status load_ahead(jn_undo *u, bool has_own_disks)
{
    const uint32_t leader = jn_leader_of(u, u->hosts[u->rank]);
    jn_name log = {"undo", u->sources.generation, u->sources.position.attempt, 0};
    const cairn_status status = jn_load_ahead(u->journal, log, u->error);

    if (status != CAIRN_OK || !has_own_disks || leader == 0) {
        return status;
    }
    log.rank = leader;
    return jn_load_ahead(u->journal, log, u->error);
}

static cairn_status run(jn_undo *u)
{
    uint64_t values[VALUES] = {0};

    if (u->rank == 0) {
        u->status = lead(u, values);
    }
    cairn_status status = jn_agree(u, values, VALUES);

    if (status == CAIRN_OK && u->rank != 0) {
        u->force = values[FORCE] != 0;
        u->journal->is_copy = values[IS_COPY] != 0;
        u->status = begin_generation(u, values[GENERATION]);
    }
    if (status == CAIRN_OK && involves_others(u, values)) {
        status = run_together(u, values);
    }
    uint64_t is_any_ahead[] = {0, u->plan.ahead.count > 0};

    if (status == CAIRN_OK) {
        status = jn_agree(u, is_any_ahead, 2);
    }
    jn_ahead_free(&u->journal->ahead);
    if (status == CAIRN_OK && is_any_ahead[1] != 0) {
        u->status = load_ahead(u, values[NEEDS_OTHERS] != 0);
        status = jn_agree(u, is_any_ahead, 1);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return values[HAS_COPIES] != 0 && !u->journal->temporary.scratch.is_on ? restore_temporary_files(u) : u->status;
}

/* For a job script or a step, whose temporary files need work before and after (scratch.c). */
static cairn_status run_in_script(jn_undo *u)
{
    cairn_status status = jn_scratch_before(u);

    if (status != CAIRN_OK) {
        return status;
    }
    status = run(u);
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_scratch_after(u);
}

/* The ranks of a host share a table of the files that they map (mappers.h). Each offers one, and
 * all adopt that of their leader. `ids` has two words for each rank. */
static void offer_mappers_table(const jn_undo *u, uint64_t *ids)
{
    jn_mappers *mappers = &u->journal->mappers;

    if (u->ranks > 1 && u->journal->options.saves_temporary) {
        jn_mappers_create(mappers);
        memcpy(ids + (2 * (size_t)u->rank), &mappers->id, sizeof mappers->id);
    }
}

static void adopt_mappers_table(const jn_undo *u, const uint64_t *ids)
{
    cairn_shared_id id;

    _Static_assert(sizeof id == 2 * sizeof *ids, "an id has two words");
    memcpy(&id, ids + (2 * (size_t)jn_leader_of(u, u->hosts[u->rank])), sizeof id);
    jn_mappers_adopt(&u->journal->mappers, id);
}

/* Moves the tables of grants that killed ranks have left in /dev/shm into the journal
 * (store/table.c). The ranks that see the same /dev/shm divide that work. */
static cairn_status collect_grants(jn_undo *u)
{
    uint32_t share = 0;
    uint32_t shares = 0;

    for (uint32_t rank = 0; rank < u->ranks; rank++) {
        if (u->memories[rank] == u->memories[u->rank]) {
            share += rank < u->rank;
            shares++;
        }
    }
    CAIRN_ASSERT(share < shares); /* this rank has counted itself */
    jn_collect_grants(u->journal->directory, share, shares);
    return CAIRN_OK;
}

cairn_status cairn_journal_undo(cairn_journal *journal, cairn_journal_position position, cairn_error *error)
{
    const cairn_journal_options *options = &journal->options;
    /* The first agreement exchanges the status and six words for each rank: its element of the four
     * arrays in jn_undo, and the id of its table of mapped files. */
    const size_t count = (6 * (size_t)options->ranks) + 1;
    uint64_t *values = calloc(count, sizeof *values);
    char path[CAIRN_PATH_BYTES];
    cairn_error own;
    jn_undo u = {.journal = journal,
                 .rank = options->rank,
                 .ranks = options->ranks,
                 .sources = {.directory = journal->directory, .position = position},
                 .error = error != NULL ? error : &own};

    if (values == NULL) {
        return jn_log_failure(&u, ENOMEM);
    }
    cairn_journal_unwatch(journal);
    (void)pthread_mutex_lock(&journal->syncing);
    flush_remote_files(&journal->unsynced);
    (void)pthread_mutex_unlock(&journal->syncing);
    u.hosts = values + 1;
    u.boots = u.hosts + u.ranks;
    u.mounts = u.boots + u.ranks;
    u.memories = u.mounts + u.ranks;
    u.memories[u.rank] = jn_grants_domain();
    u.mounts[u.rank] = cairn_fs_mount_id(journal->directory);
    u.hosts[u.rank] = journal->disk.files.host;
    u.boots[u.rank] = cairn_place_host();
    if (u.rank == 0) {
        u.force = access(cairn_path_join(path, journal->directory, "force"), F_OK) == 0;
        u.status = jn_check_identity(&u);
        CAIRN_DEBUG(DEBUG_JOURNAL, "files roll back to snapshot %" PRIu64 "%s%s%s", position.attempt,
                    position.attempt == 0 ? ", the start of the run" : "", u.force ? ", with --force" : "",
                    u.is_copy ? ", in a copy of the run" : "");
    }
    journal->is_copy = u.is_copy;
    offer_mappers_table(&u, u.memories + u.ranks);
    cairn_status status = jn_agree(&u, values, count);

    if (status == CAIRN_OK) {
        adopt_mappers_table(&u, u.memories + u.ranks);
        status = take_step(&u, true, collect_grants);
    }
    (void)pthread_mutex_lock(&journal->syncing);
    /* These files need no sync any more. What the snapshot has of them was synced before its
     * commit. */
    jn_free_named(&journal->unsynced);
    if (status == CAIRN_OK) {
        status = journal->temporary.scratch.is_on ? run_in_script(&u) : run(&u);
    }
    if (status == CAIRN_OK) {
        status = take_step(&u, jn_leader_of(&u, u.hosts[u.rank]) == u.rank, jn_clear_left_files);
    }
    journal->has_undone = true;
    jn_trust_caches(&journal->disk);
    jn_return_permissions(&journal->disk);
    jn_writer_end(u.log);
    if (status == CAIRN_OK && position.attempt > 0) {
        status = jn_share_alias_logs(&u);
    }
    jn_disk_forget(&journal->disk);
    (void)pthread_mutex_unlock(&journal->syncing);
    if (status == CAIRN_OK) {
        jn_forget_unsaved(journal);
    } else {
        cairn_journal_unwatch(journal);
    }
    if (status != CAIRN_OK && u.status != CAIRN_OK) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "the rollback has failed: %s", u.error->text);
    } else if (u.rank == 0) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "the rollback %s", status == CAIRN_OK ? "is complete" : "has failed elsewhere");
    }
    jn_free_rebuild(&u.rebuild);
    jn_free_undo(&u);
    if (options->progress != NULL) {
        options->progress(position.attempt, 0, 0);
    }
    free(u.scratch_words);
    free(values);
    return status;
}
